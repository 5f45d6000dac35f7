import type { Extension } from '@lockstep/state-machine';
import type { Settings } from '../settings/settings.ts';
import { adminPort } from './admin.ts';
import { consul } from './consul.ts';
import { etcd } from './etcd.ts';
import type { Port } from './port.ts';
import { redis } from './redis.ts';
import type { Registration } from './registration.ts';
import { zookeeper } from './zookeeper.ts';

/** Every protocol that a member serves. A new adapter is one more entry. */
export const ADAPTERS: readonly Registration[] = [etcd, zookeeper, redis, consul];

/** The adapters' state machine extensions. All code that creates or reads a state uses these. */
export const EXTENSIONS: readonly Extension[] = ADAPTERS.map(({ adapter }) => adapter.extension);

/** The client ports of a member, the admin port last. */
export function portsOf(settings: Settings, adapters = ADAPTERS): Port[] {
  return [...adapters.flatMap((one) => one.ports(settings)), adminPort(settings)];
}

/** The addresses in the member's record, by port name. */
export function publishedAddresses(
  settings: Settings,
  adapters = ADAPTERS,
): Record<string, string> {
  const addresses: Record<string, string> = {};
  for (const { name, published } of portsOf(settings, adapters)) {
    if (published !== undefined) addresses[name] = published;
  }
  return addresses;
}
