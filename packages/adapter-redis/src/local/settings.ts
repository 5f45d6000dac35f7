import type { ByteString } from '@lockstep/model';
import { keepAlive } from '../state/idle-timeout.ts';

/** Numeric directives that each member keeps for itself, with their defaults. */
export const NUMBERS: ReadonlyMap<string, string> = new Map([
  ['latency-monitor-threshold', '0'],
  ['slowlog-log-slower-than', '10000'],
  ['slowlog-max-len', '128'],
  ['list-compress-depth', '0'],
  ['tracking-table-max-keys', '1000000'],
]);

/** Directives that cannot change. Setting the current value succeeds, because tools do that. */
export const FIXED: ReadonlyMap<string, string> = new Map([
  ['aclfile', ''],
  ['appendfsync', 'always'],
  ['appendonly', 'yes'],
  ['databases', '16'],
  ['maxmemory', '0'],
  ['maxmemory-policy', 'noeviction'],
  ['save', ''],
  ['supervised', 'no'],
  ['unixsocket', ''],
]);

/** The directives that clients ask CONFIG GET for, with their initial values. */
export function initialSettings(port: number): Map<string, string> {
  return new Map([
    ['bind', '127.0.0.1'],
    ['busy-reply-threshold', '5000'],
    ['client-output-buffer-limit', 'normal 0 0 0 pubsub 268435456 8388608 60'],
    ['client-query-buffer-limit', '8388608'],
    ['dir', '.'],
    ['hash-max-listpack-entries', '128'],
    ['hash-max-listpack-value', '64'],
    ['hz', '10'],
    ['lazyfree-lazy-eviction', 'no'],
    ['lazyfree-lazy-expire', 'no'],
    ['list-max-listpack-size', '-2'],
    ['lua-time-limit', '5000'],
    ['maxclients', '10000'],
    ['port', String(port)],
    ['proto-max-bulk-len', '4194304'],
    ['replica-read-only', 'yes'],
    ['set-max-intset-entries', '512'],
    ['slave-read-only', 'yes'],
    ['tcp-keepalive', String(keepAlive.default)],
    ['zset-max-listpack-entries', '128'],
    ['zset-max-listpack-value', '64'],
    ['tcp-backlog', '511'],
    ...FIXED,
    ...NUMBERS,
  ]);
}

/** The replicated directive (`notification.ts`). */
export const NOTIFY_DIRECTIVE = 'notify-keyspace-events';

/**
 * Directives that tune Redis's internals. Tools set them and give up on an error, so they are
 * accepted and shown, but have no effect.
 */
const TUNING = /-max-(listpack|ziplist|intset)-|^lazyfree-/;
const TUNING_NAMES = ['hz', 'dynamic-hz', 'activerehashing'];

export function isTuning(directive: ByteString): boolean {
  if (TUNING_NAMES.includes(directive)) return true;
  return !/[\r\n]/.test(directive) && TUNING.test(directive);
}
