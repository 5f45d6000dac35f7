import { readFileSync } from 'node:fs';
import { LockstepError } from '@lockstep/model';
import { parse } from 'yaml';
import { ETCD_NAMES, ownName } from './etcd-flags.ts';
import { checkValue, parseDuration } from './option-value.ts';
import { OPTIONS, type Option, type OptionName, variableOf } from './options.ts';

/** Every option by name, as checked text. */
export type Settings = Readonly<Record<OptionName, string>>;

type Source = Readonly<Record<string, string | undefined>>;

/** Settings of one source by our names: the text, and where it stood. */
type Given = ReadonlyMap<string, readonly [text: string, place: string]>;

/**
 * Flag over variable over file over default. etcd's names are understood in each, and `ETCD_*`
 * variables count below our own; `say` hears of what has no effect. Throws INVALID_OPTION with the
 * place it came from.
 */
export function resolveSettings(
  flags: Source,
  environment: Source,
  file: Readonly<Record<string, string>>,
  say: (text: string) => void = () => {},
): Settings {
  const options: readonly Option[] = OPTIONS;
  const names = options.map(({ name }) => name);
  const inEtcd = [...names, ...ETCD_NAMES];
  const sources = [
    given(Object.keys(flags), (name) => [flags[name], `--${name}`], say),
    given(names, (name) => [environment[variableOf(name)], variableOf(name)], say),
    // An empty one counts as none, there as here.
    given(
      inEtcd,
      (name) => [environment[etcdVariableOf(name)] || undefined, etcdVariableOf(name)],
      say,
    ),
    given(Object.keys(file), (name) => [file[name], `configuration file: ${name}`], say),
  ];
  for (const name of sources.at(-1)!.keys()) {
    if (names.includes(name)) continue;
    throw new LockstepError('INVALID_OPTION', 'configuration file', `'${name}'`, 'no such option');
  }
  const settings: Record<string, string> = {};
  for (const option of options) {
    const source = sources.find((one) => one.has(option.name));
    const [text, place] = source?.get(option.name) ?? [option.default, option.name];
    checkValue(place, option.type, text);
    settings[option.name] = text;
  }
  checkTiming(settings as Settings);
  checkSentinel(settings as Settings);
  return settings as Settings;
}

function given(
  names: readonly string[],
  look: (name: string) => readonly [text: string | undefined, place: string],
  say: (text: string) => void,
): Given {
  const found = new Map<string, readonly [string, string]>();
  for (const name of names) {
    const [text, place] = look(name);
    if (text === undefined) continue;
    const own = ownName(name, text, place, say);
    // Given under both names, ours counts.
    if (own !== undefined && (own === name || !found.has(own))) found.set(own, [text, place]);
  }
  return found;
}

const etcdVariableOf = (name: string): string => `ETCD_${name.toUpperCase().replaceAll('-', '_')}`;

const HEARTBEATS_PER_ELECTION_MIN = 5;

/** Fewer heartbeats than that, and one late packet is an election. */
function checkTiming(settings: Settings): void {
  const election = settings['election-timeout'];
  const heartbeat = settings['heartbeat-interval'];
  const leastMs = (parseDuration(heartbeat) ?? 0) * HEARTBEATS_PER_ELECTION_MIN;
  if ((parseDuration(election) ?? 0) >= leastMs) return;
  const why = `accepts at least ${leastMs}ms with --heartbeat-interval ${heartbeat}`;
  throw new LockstepError('INVALID_OPTION', '--election-timeout', `'${election}'`, why);
}

/** A Sentinel tells clients where the plain Redis port is, and has nothing else to tell. */
function checkSentinel(settings: Settings): void {
  const sentinel = settings['listen-redis-sentinel'];
  if (sentinel === 'none' || settings['listen-redis'] !== 'none') return;
  const why = "names the port of --listen-redis to clients, which is 'none'";
  throw new LockstepError('INVALID_OPTION', '--listen-redis-sentinel', `'${sentinel}'`, why);
}

/** Sections of etcd's file, and what the options in them are called as flags. */
const SECTIONS: Readonly<Record<string, (name: string) => string>> = {
  'client-transport-security': (name) => name.replace(/^allowed-/, 'client-cert-allowed-'),
  'peer-transport-security': (name) => `peer-${name.replace(/^allowed-/, 'cert-allowed-')}`,
  'socket-options': (name) => `socket-${name}`,
};

/** Reads the YAML file: option names with scalars or lists of them, and etcd's sections. */
export function readConfigFile(path: string): Record<string, string> {
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    throw new LockstepError('INVALID_OPTION', '--config', `'${path}'`, (error as Error).message);
  }
  const document = parseYaml(path, text) ?? {};
  if (typeof document !== 'object' || Array.isArray(document)) {
    throw new LockstepError('INVALID_OPTION', '--config', `'${path}'`, 'accepts a YAML mapping');
  }
  const values: Record<string, string> = {};
  const entries = Object.entries(document as object).flatMap(([key, value]) => {
    const flagOf = SECTIONS[key];
    if (flagOf === undefined || typeof value !== 'object') return [[key, value] as const];
    return Object.entries(value ?? {}).map(([name, one]) => [flagOf(name), one] as const);
  });
  for (const [key, value] of entries) {
    // A key without a value is left at its default, not set to the word 'null'.
    if (value === null) continue;
    const isList = Array.isArray(value) && value.every((one) => typeof one !== 'object');
    if (typeof value === 'object' && !isList) {
      const shown = `'${JSON.stringify(value)}'`;
      throw new LockstepError(
        'INVALID_OPTION',
        `${path}: ${key}`,
        shown,
        'accepts one line of text',
      );
    }
    values[key] = String(value);
  }
  return values;
}

function parseYaml(path: string, text: string): unknown {
  try {
    return parse(text);
  } catch (error) {
    const [why = ''] = (error as Error).message.split('\n');
    throw new LockstepError('INVALID_OPTION', '--config', `'${path}'`, why.replace(/:$/, ''));
  }
}
