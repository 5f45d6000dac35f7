import { chmodSync, existsSync } from 'node:fs';
import { clusterMetrics, type MeasuredProtocol, protocolMetrics } from '@lockstep/admin';
import { endpointOf } from '@lockstep/listener';
import { openAdmin } from '../../../adapters/admin.ts';
import type { MemberContext } from '../../../adapters/registration.ts';
import { portsOf } from '../../../adapters/registry.ts';
import type { Server } from '../../../member/shutdown.ts';
import { addressesOf, isSocket } from '../../../settings/option-value.ts';
import type { Settings } from '../../../settings/settings.ts';
import type { Loaded } from './load.ts';
import type { Start } from './start.ts';

export interface OpenPorts {
  /** In the order of the adapters. */
  readonly protocols: readonly MeasuredProtocol[];
  readonly admin: Server | undefined;
}

/** Opens each adapter's ports, then the admin port. A default port that is taken stays closed. */
export async function openPorts(
  { settings, adapters, defaultPorts, umask, warn }: Start,
  { prepared, instruments, data }: Loaded,
  context: MemberContext,
): Promise<OpenPorts> {
  const { replica, metrics, monitor } = context;
  function withoutPort(error: unknown): undefined {
    if (!defaultPorts?.tolerates(error, warn)) throw error;
  }
  const protocols: MeasuredProtocol[] = [];
  for (const [i, { adapter }] of adapters.entries()) {
    const meter = instruments.meterOf(adapter.name);
    protocols.push({ adapter, meter, open: await prepared[i]!.open(context).catch(withoutPort) });
  }
  shareSockets(settings, umask);
  metrics.include([...protocolMetrics(replica, protocols), ...clusterMetrics(monitor, data.path)]);
  return { protocols, admin: await openAdmin(context, adapters, protocols).catch(withoutPort) };
}

/** As in etcd, the operator's umask says who may open a Unix socket. */
function shareSockets(settings: Settings, umask: number): void {
  for (const { listen } of portsOf(settings)) {
    for (const endpoint of addressesOf(listen).filter(isSocket).map(endpointOf)) {
      if ('path' in endpoint && existsSync(endpoint.path)) chmodSync(endpoint.path, 0o777 & ~umask);
    }
  }
}
