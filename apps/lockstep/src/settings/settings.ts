import { FEATURE_LEVEL_FLOOR, LockstepError } from '@lockstep/model';
import { ETCD_NAMES, etcdVariableOf, ownName } from './etcd-flags.ts';
import { applyEtcdMeanings, DEPENDENT_NAMES } from './etcd-meanings.ts';
import {
  checkValue,
  formatAddress,
  parseAddress,
  parseDuration,
  parseList,
  preferredAddress,
} from './option-value.ts';
import {
  DEFAULT_CLIENT_PORTS,
  OPTIONS,
  type Option,
  type OptionName,
  variableOf,
} from './options.ts';
import { passwordWarning } from './password.ts';
import { readSecretLines } from './secret-file.ts';
import { suggestion } from './suggestion.ts';

/** Every option by name, as checked text. */
export type Settings = Readonly<Record<OptionName, string>>;

type Source = Readonly<Record<string, string | undefined>>;

/** The settings of one source by Lockstep's names, each with its text and where it was given. */
type Given = ReadonlyMap<string, readonly [text: string, origin: string]>;

/**
 * A flag takes precedence over a variable, a variable over the file, and the file over the default.
 * etcd's names work in each, and `ETCD_*` variables rank below `LOCKSTEP_*`. `say` receives
 * warnings. `lines` gives the line of each key in `file`. `origins` receives the source of each
 * setting that is not a default. Throws INVALID_OPTION.
 */
export function resolveSettings(
  flags: Source,
  environment: Source,
  file: Readonly<Record<string, string>>,
  say: (text: string) => void = () => {},
  lines: Source = {},
  origins: Map<string, string> = new Map(),
): Settings {
  const options: readonly Option[] = OPTIONS;
  const names = options.map(({ name }) => name);
  const inEtcd = [...names, ...ETCD_NAMES];
  const sources = [
    given(Object.keys(flags), (name) => [flags[name], `--${name}`], say),
    given(names, (name) => [environment[variableOf(name)], variableOf(name)], say),
    // As in etcd, an empty variable is unset.
    given(
      inEtcd,
      (name) => [environment[etcdVariableOf(name)] || undefined, etcdVariableOf(name)],
      say,
    ),
    given(
      Object.keys(file),
      (name) => [file[name], lines[name] ?? `configuration file: ${name}`],
      say,
    ),
  ];
  for (const [name, [, origin]] of sources.at(-1)!) {
    if (names.includes(name) || DEPENDENT_NAMES.includes(name)) continue;
    const meant = suggestion(name, inEtcd);
    const hint = meant === undefined ? 'see `lockstep serve --help`' : `did you mean ${meant}?`;
    throw new LockstepError('INVALID_OPTION', origin, 'the key', `no such option; ${hint}`);
  }
  const settings: Record<string, string> = {};
  const find = (name: string) => sources.find((one) => one.has(name))?.get(name);
  for (const option of options) {
    const source = find(option.name);
    const [text, origin] = source ?? [option.default, option.name];
    const value = checkValue(origin, option.type, text);
    settings[option.name] = value;
    if (source !== undefined) origins.set(option.name, origin);
    if (option.type.kind === 'path' && /^~\//.test(value)) {
      say(`${origin}: using the existing directory ./${value}, not the home directory.`);
    }
  }
  [settings['redis-password'], settings['redis-password-file']] = redisPassword(
    sources,
    say,
    origins,
  );
  for (const name of DEFAULT_CLIENT_PORTS.map((port) => `listen-${port}`)) {
    if (origins.has(name)) continue;
    const { port } = parseAddress(settings[name]!)!;
    settings[name] = formatAddress({ host: settings['default-host']!, port });
  }
  applyEtcdMeanings({ settings: settings as Record<OptionName, string>, origins, find, say });
  checkTiming(settings as Settings);
  checkHeldLevel(settings as Settings);
  checkSentinel(settings as Settings);
  return settings as Settings;
}

/** Uses the first source that gives a password or a password file. Other files are not read. */
function redisPassword(
  sources: readonly Given[],
  say: (text: string) => void,
  origins: Map<string, string>,
): [password: string, file: string] {
  origins.delete('redis-password-file');
  for (const source of sources) {
    const typed = source.get('redis-password');
    const [path = '', fileOrigin = ''] = source.get('redis-password-file') ?? [];
    if (typed === undefined && path === '') continue;
    if (typed?.[0] && path !== '') {
      const why = `${typed[1]} is set too; give only one of them`;
      throw new LockstepError('INVALID_OPTION', fileOrigin, `'${path}'`, why);
    }
    if (path !== '') {
      origins.set('redis-password', fileOrigin).set('redis-password-file', fileOrigin);
      const file = checkValue(fileOrigin, { kind: 'file' }, path);
      return [readSecretLines(fileOrigin, file)[0]!, file];
    }
    const [password, origin] = typed!;
    const warning = passwordWarning(origin, password);
    if (warning !== undefined) say(warning);
    origins.set('redis-password', origin);
    return [password, ''];
  }
  return ['', ''];
}

function given(
  names: readonly string[],
  look: (name: string) => readonly [text: string | undefined, origin: string],
  say: (text: string) => void,
): Given {
  const found = new Map<string, readonly [string, string]>();
  for (const name of names) {
    const [text, origin] = look(name);
    if (text === undefined) continue;
    const own = ownName(name, text, origin, say);
    if (own === undefined) continue;
    const earlier = found.get(own);
    // When both names are given, ours takes precedence.
    if (own === name || earlier === undefined) found.set(own, [text, origin]);
    if (earlier !== undefined && earlier[0] !== text) {
      const [unused, used] = own === name ? [earlier[1], origin] : [origin, earlier[1]];
      say(`${unused} has no effect: ${used} is set too`);
    }
  }
  return found;
}

/** The one of `--listen-peer` that stands for the member. */
export const ownPeerListener = (settings: Settings): string =>
  preferredAddress(parseList(settings['listen-peer']));

const HEARTBEATS_PER_ELECTION_MIN = 5;

/** With fewer heartbeats per election timeout, one late packet would start an election. */
function checkTiming(settings: Settings): void {
  const election = settings['election-timeout'];
  const heartbeat = settings['heartbeat-interval'];
  const leastMs = (parseDuration(heartbeat) ?? 0) * HEARTBEATS_PER_ELECTION_MIN;
  if ((parseDuration(election) ?? 0) >= leastMs) return;
  const why = `accepts at least ${leastMs}ms with --heartbeat-interval ${heartbeat}`;
  throw new LockstepError('INVALID_OPTION', '--election-timeout', `'${election}'`, why);
}

function checkHeldLevel({ 'max-feature-level': held }: Settings): void {
  if (Number(held) === 0 || Number(held) >= FEATURE_LEVEL_FLOOR) return;
  const why =
    `this release serves from level ${FEATURE_LEVEL_FLOOR} on; if the cluster is below that, ` +
    'stop all members and start them without the flag (docs/operations/upgrade.md)';
  throw new LockstepError('INVALID_OPTION', '--max-feature-level', `'${held}'`, why);
}

/** A Sentinel only directs clients to a Redis port, so one must be open. */
function checkSentinel(settings: Settings): void {
  const sentinel = settings['listen-redis-sentinel'];
  const masters = [settings['listen-redis'], settings['listen-redis-tls']];
  if (sentinel === 'none' || masters.some((address) => address !== 'none')) return;
  const why =
    "a Sentinel sends clients to --listen-redis, which is 'none', as is --listen-redis-tls";
  throw new LockstepError('INVALID_OPTION', '--listen-redis-sentinel', `'${sentinel}'`, why);
}
