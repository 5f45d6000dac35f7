// Counts the clients that this process refuses or disconnects at a limit. Such a client often gets
// no error, so the member's log, alarms, metrics and INFO report them.
import { unmappedIp } from '@lockstep/model';

export const LIMIT_NAMES = [
  'open-files',
  'redis-max-clients',
  'zookeeper-max-connections',
  'zookeeper-connections-per-address',
  'zookeeper-connection-throttle',
  'zookeeper-request-size',
  'zookeeper-watches',
  'awaited-logins',
  'tls-handshakes',
  'peer-connections',
  'unread-replies',
  'buffer-memory',
  'open-requests',
  'redis-patterns',
  'tenant',
  'transaction-steps',
  'request-size',
  'lock-waiters',
] as const;

export type LimitName = (typeof LIMIT_NAMES)[number];

/** `client` completes the sentence "Refused …". */
type Observer = (limit: LimitName, client: string) => void;

const counts = new Map<LimitName, number>(LIMIT_NAMES.map((name) => [name, 0]));
const observers = new Set<Observer>();

/** Since the process started. */
export const limitRefusals: ReadonlyMap<LimitName, number> = counts;

/** Observers must bound what they log, and must not close connections. */
export function observeLimitRefusals(observer: Observer): void {
  observers.add(observer);
}

export function countRefusal(limit: LimitName, client = 'a client'): void {
  counts.set(limit, counts.get(limit)! + 1);
  for (const observer of observers) observer(limit, client);
}

/** Takes a host without a port, because the port differs with each attempt. */
export function clientOn(protocol: string, host?: string): string {
  const from = host ? ` from ${unmappedIp(host)}` : '';
  return `a client${from} on the ${protocol} port`;
}
