import { consulAdapter, OrphanedSessions, sharedSessionsOf } from '@lockstep/adapter-consul';
import type { Alarm } from '@lockstep/admin/api';
import { RefusalLog } from '@lockstep/listener';
import { type ByteString, fromByteString, printable, utf8Text } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';
import { followTokenFile } from '../settings/admin-token.ts';
import { listenAddressesOf } from '../settings/security.ts';
import { consulHostsOf } from './host-names.ts';
import { httpPortOf } from './port.ts';
import { ADAPTER_PORTS, openWith, type Registration } from './registration.ts';

export const consul: Registration = {
  adapter: consulAdapter,
  ports: (settings) => [httpPortOf(settings, 'consul')],
  requiresAuthentication: (settings) => settings['consul-token-file'] !== '',
  prepare({ settings, meter, log }) {
    const path = settings['consul-token-file'];
    const token = path === '' ? undefined : followTokenFile('--consul-token-file', path, log);
    const refusals = new RefusalLog(
      (text) => log.warn(text),
      () => performance.now(),
    );
    return {
      startBackground({ replica, monitor }) {
        const orphans = new OrphanedSessions();
        monitor.addCheck(() => orphanAlarms(orphans, replica.state));
        monitor.addCheck(() => sharedSessionAlarms(replica));
        return { close: (done) => done() };
      },
      async open({ security, replica, startGate }) {
        const [listenAddress] = listenAddressesOf(settings, 'listen-consul', security);
        if (listenAddress === undefined) return undefined;
        return openWith(consulAdapter, {
          ...ADAPTER_PORTS,
          ...listenAddress,
          replica,
          meter,
          startGate,
          token,
          logRefusal: (line: string) => refusals.add(line),
          datacenter: settings['consul-datacenter'],
          corsOrigins: settings.cors.split(','),
          hosts: await consulHostsOf(settings),
        });
      },
    };
  },
};

const shown = (text: ByteString): string => printable(utf8Text(fromByteString(text)).slice(0, 200));

export function orphanAlarms(orphans: OrphanedSessions, state: StateView): Alarm[] {
  const [first, ...others] = orphans.holders(state);
  if (first === undefined) return [];
  return [
    {
      id: 'orphaned-session',
      level: 'warning',
      reason:
        `The Consul session ${first.id} holds ${shown(first.key)} and never expires: it has no ` +
        `TTL, and its member ${shown(first.node)} was removed.` +
        (others.length > 0 ? ` At least ${others.length} more such sessions hold keys.` : ''),
      remedy:
        `If its client is gone too, send PUT /v1/session/destroy/${first.id} to the Consul port. ` +
        'Give new sessions a TTL.',
      command: 'lockstep locks',
    },
  ];
}

export function sharedSessionAlarms(replica: Replica): Alarm[] {
  const [first] = sharedSessionsOf(replica).holds(replica.state);
  if (first === undefined) return [];
  const { host, other, session, key } = first;
  return [
    {
      id: 'shared-session',
      level: 'warning',
      reason:
        `${host} and ${other} seem to share the Consul session ${session}, which holds ` +
        `${shown(key)}. Both may act as the leader.`,
      remedy:
        'Finish any upgrade, and restart both programs, so that each reads its own node name. If ' +
        'this lasts, give each machine its own session name; see docs/compatibility/consul.md.',
      command: 'lockstep locks',
    },
  ];
}
