import type { ByteString } from '@lockstep/model';

/** Whole numbers that a member keeps for itself, with what they are at first. */
export const NUMBERS: ReadonlyMap<string, string> = new Map([
  ['latency-monitor-threshold', '0'],
  ['slowlog-log-slower-than', '10000'],
  ['slowlog-max-len', '128'],
  ['list-compress-depth', '0'],
  ['tracking-table-max-keys', '1000000'],
]);

/** What cannot be otherwise here. Setting it to what it is succeeds, since tools do that. */
export const FIXED: ReadonlyMap<string, string> = new Map([
  ['aclfile', ''],
  ['appendfsync', 'always'],
  ['appendonly', 'yes'],
  ['databases', '16'],
  ['maxmemory', '0'],
  ['maxmemory-policy', 'noeviction'],
  ['save', ''],
  ['supervised', 'no'],
  ['timeout', '0'],
  ['unixsocket', ''],
]);

/** What CONFIG GET shows of a fresh door: the directives clients ask for, with our fixed values. */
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
    ['tcp-keepalive', '300'],
    ['zset-max-listpack-entries', '128'],
    ['zset-max-listpack-value', '64'],
    ['tcp-backlog', '511'],
    ...FIXED,
    ...NUMBERS,
  ]);
}

/** The replicated directive (`notification.ts`). */
export const NOTIFY_DIRECTIVE = 'notify-keyspace-events';

/** Tuning of Redis' own inner life: tools set it and give up on an error, so that it is taken
 * and shown again, and changes nothing. */
const TUNING = /-max-(listpack|ziplist|intset)-|^lazyfree-/;
const TUNING_NAMES = ['hz', 'dynamic-hz', 'activerehashing'];

export function isTuning(directive: ByteString): boolean {
  if (TUNING_NAMES.includes(directive)) return true;
  return !/[\r\n]/.test(directive) && TUNING.test(directive);
}
