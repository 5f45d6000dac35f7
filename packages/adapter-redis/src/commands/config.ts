import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import {
  acceptedValues,
  acceptsOption,
  type ClusterOption,
  LOCK_BARGING_OPTION,
  type StateReader,
} from '@lockstep/state-machine';
import type { ClientSession, SessionCommand } from '../local/client-session.ts';
import { FIXED, isTuning, NOTIFY_DIRECTIVE, NUMBERS } from '../local/settings.ts';
import type { Execution, TenantRule } from '../state/command.ts';
import { idleTimeout, keepAlive } from '../state/idle-timeout.ts';
import { lockDelay, parseDelays, showDelays } from '../state/lock-delay.ts';
import { audit, normalizeNotifyFlags, notifyKeyspaceEvents } from '../state/notification.ts';
import { valueBytesMax } from '../state/request-limits.ts';
import { reportedVersion } from '../state/version.ts';
import { fenceKeySuffix } from '../state/virtual-token.ts';
import { writing } from '../values/access.ts';
import { wrongArity } from '../wire/errors.ts';
import { globFilter } from '../wire/glob.ts';
import { parseInteger } from '../wire/integer.ts';
import { type ErrorReply, error, isError, OK, type Reply } from '../wire/reply.ts';
import { trafficOf } from './info.ts';
import { container, noKeys } from './row.ts';

/** Bounds the work, since every directive is matched against every pattern. */
const PATTERNS_MAX = 1000;

function get(session: ClientSession, argv: readonly ByteString[]): Reply {
  if (argv.length - 2 > PATTERNS_MAX) return error(`ERR more than ${PATTERNS_MAX} patterns`);
  const { server } = session;
  const all = new Map(server.settings);
  const { state } = server.replica;
  for (const name of REPLICATED.keys()) {
    const option = optionOf(name, state);
    if (option !== undefined) all.set(name, String(state.option(option)));
  }
  all.set('proto-max-bulk-len', `${valueBytesMax(state)}`);
  // The rules of lock delays have other tenants' prefixes.
  if (session.tenant !== undefined) all.delete('lock-delay');
  const patterns = argv.slice(2).map((pattern) => pattern.toLowerCase());
  const items: Reply[] = [];
  for (const name of globFilter(patterns, [...all.keys()].sort())) {
    items.push(name, all.get(name)!);
  }
  return { kind: 'map', items };
}

const KEEP_ALIVE = 'tcp-keepalive';

/** The directives that are cluster options. The rest are local to a member. */
const REPLICATED: ReadonlyMap<string, ClusterOption> = new Map<string, ClusterOption>([
  [NOTIFY_DIRECTIVE, notifyKeyspaceEvents],
  ['fence-key-suffix', fenceKeySuffix],
  ['lock-delay', lockDelay],
  ['lock-barging', LOCK_BARGING_OPTION],
  ['reported-version', reportedVersion],
  ['timeout', idleTimeout],
  [KEEP_ALIVE, keepAlive],
]);

function optionOf(name: string, { featureLevel }: StateReader): ClusterOption | undefined {
  const isLocal = name === KEEP_ALIVE && featureLevel < SINCE.redisStoredKeepAlive;
  return isLocal ? undefined : REPLICATED.get(name);
}

interface Setting {
  readonly name: string;
  readonly value: ByteString;
}

const SECONDS_MAX: ReadonlyMap<string, number> = new Map([
  [KEEP_ALIVE, keepAlive.max!],
  ['timeout', idleTimeout.max!],
]);

const failed = (name: string, why: string): ErrorReply =>
  error(`ERR CONFIG SET failed (possibly related to argument '${name}') - ${why}`);

function isKnown(name: string, featureLevel: number): boolean {
  if (name === NOTIFY_DIRECTIVE || isTuning(name)) return true;
  if (name === KEEP_ALIVE) return featureLevel >= SINCE.redisKeepAlive;
  return (NUMBERS.has(name) || REPLICATED.has(name)) && featureLevel >= SINCE.redisOptions;
}

function fixedValue(name: string, featureLevel: number): string | undefined {
  if (featureLevel < SINCE.redisOptions) return undefined;
  return name === 'timeout' && featureLevel < SINCE.redisIdleTimeout ? '0' : FIXED.get(name);
}

function numberFault(name: string, text: ByteString): string | undefined {
  const max = SECONDS_MAX.get(name);
  if (!NUMBERS.has(name) && max === undefined) return undefined;
  const value = parseInteger(text);
  if (value === undefined) return "argument couldn't be parsed into an integer";
  if (max === undefined || (value >= 0 && value <= max)) return undefined;
  return `argument must be between 0 and ${max} inclusive`;
}

/** Returns the directives to set, or the error for the first invalid one. */
function parseSet(
  { featureLevel }: StateReader,
  argv: readonly ByteString[],
): readonly Setting[] | Reply {
  if (argv.length % 2 !== 0) return wrongArity('config|set');
  const settings: Setting[] = [];
  for (let i = 2; i < argv.length; i += 2) {
    const name = argv[i]!.toLowerCase();
    const fixed = fixedValue(name, featureLevel);
    if (fixed === argv[i + 1]!.toLowerCase()) continue;
    if (fixed !== undefined) return failed(name, `it is always '${fixed}' here`);
    if (!isKnown(name, featureLevel)) {
      const shown = argv[i]!;
      return error(`ERR Unknown option or number of arguments for CONFIG SET - '${shown}'`);
    }
    const fault = numberFault(name, argv[i + 1]!);
    if (fault !== undefined) return failed(name, fault);
    settings.push({ name, value: argv[i + 1]! });
  }
  return settings;
}

const isSettings = (parsed: readonly Setting[] | Reply): parsed is readonly Setting[] =>
  Array.isArray(parsed);

const ACCEPTED: Readonly<Record<string, string>> = {
  [NOTIFY_DIRECTIVE]: 'Invalid event class character. Use one of KEAgxzl$shtmdn',
  'lock-delay': `use ${lockDelay.form!.words}, or LOCK DELAY`,
};

/** The value as it is stored and shown, or undefined if it is invalid. */
function normalize(name: string, value: ByteString): string | number | undefined {
  if (SECONDS_MAX.has(name)) return Number(value);
  if (name === NOTIFY_DIRECTIVE) return normalizeNotifyFlags(value);
  if (name !== 'lock-delay') return value;
  const delays = parseDelays(value);
  return delays && showDelays(delays);
}

function set(execution: Execution, argv: readonly ByteString[]): Reply {
  const settings = parseSet(execution.reader, argv);
  if (!isSettings(settings)) return settings;
  const changes: [ClusterOption, string | number][] = [];
  for (const { name, value } of settings) {
    const option = optionOf(name, execution.reader);
    const text = normalize(name, value);
    if (text === undefined) {
      return failed(name, ACCEPTED[name]!);
    }
    if (option === undefined) continue;
    if (!acceptsOption(option, text)) return failed(name, `it ${acceptedValues(option)}`);
    changes.push([option, text]);
  }
  for (const [option, text] of changes) writing(execution).setOption(option, text);
  for (const { name, value } of settings) {
    audit(writing(execution), 'set Redis configuration', `${name}=${value}`);
  }
  return OK;
}

const TRACKED_KEYS = 'tracking-table-max-keys';

function setLocally(session: ClientSession, argv: readonly ByteString[], reply: Reply): Reply {
  const { state } = session.server.replica;
  const settings = parseSet(state, argv);
  if (isError(reply) || !isSettings(settings)) return reply;
  for (const { name, value } of settings) {
    if (optionOf(name, state) === undefined) session.server.settings.set(name, value);
  }
  session.server.log.configure(session.server.settings);
  const trackedKeys = settings.find(({ name }) => name === TRACKED_KEYS);
  if (trackedKeys !== undefined) session.server.tracking.limitKeys(Number(trackedKeys.value));
  return reply;
}

function resetStatistics(session: ClientSession): Reply {
  const { statistics } = session.server;
  statistics.commands = 0;
  statistics.errors = 0;
  statistics.expiredKeys = 0;
  statistics.hits = 0;
  statistics.misses = 0;
  statistics.connections = 0;
  statistics.rejectedConnections = 0;
  statistics.bytesIn -= trafficOf(session.server, 'bytesIn');
  statistics.bytesOut -= trafficOf(session.server, 'bytesOut');
  session.server.log.reset();
  return OK;
}

const FLAGS = ['admin', 'noscript', 'loading', 'stale'] as const;

function row(name: string, arity: number, tenants: TenantRule, summary: string): SessionCommand {
  const facts = { ...noKeys(tenants), categories: ['admin'], isDataless: true } as const;
  return { name: `config|${name}`, arity, flags: FLAGS, ...facts, summary };
}

const NO_FILE = error('ERR The server is running without a config file');

export const configCommands: readonly SessionCommand[] = [
  container('config', ['admin'], 'Looks at directives and changes them.', [
    { ...row('get', -3, 'filtered', 'Shows directives.'), local: get, exclusive: true },
    {
      ...row('resetstat', 2, 'closed', 'Sets counters to zero.'),
      local: resetStatistics,
      exclusive: true,
    },
    {
      ...row('rewrite', 2, 'closed', 'There is no file to rewrite.'),
      local: () => NO_FILE,
      exclusive: true,
    },
    {
      ...row('set', -4, 'closed', 'Changes directives.'),
      flags: [...FLAGS, 'write'],
      administers: true,
      run: set,
      completed: setLocally,
    },
  ]),
];
