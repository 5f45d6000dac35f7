import { LockstepError } from '@lockstep/model';
import { expandHome } from './text-file.ts';

/** The type of an option's value. Each kind has a parser and a description for errors and help. */
export type Value =
  | { readonly kind: 'text' }
  | { readonly kind: 'name' }
  | { readonly kind: 'path'; readonly optional?: true }
  | { readonly kind: 'file' }
  | { readonly kind: 'list' }
  | { readonly kind: 'switch' }
  | { readonly kind: 'cluster' }
  | {
      readonly kind: 'address';
      readonly closable?: boolean;
      readonly optional?: boolean;
      /** Accepts a comma-separated list. */
      readonly several?: boolean;
      /** Takes `unix://PATH` too. */
      readonly sockets?: boolean;
    }
  | {
      readonly kind: 'duration';
      readonly min: number;
      readonly max: number;
      /** A bare number above `max` is in nanoseconds, as in etcd's configuration file. */
      readonly nanoseconds?: boolean;
    }
  | { readonly kind: 'integer'; readonly min: number; readonly max: number; readonly unit?: Unit }
  | {
      readonly kind: 'choice';
      readonly choices: readonly string[];
      /** Other spellings, in lower case, and the choice that each means. */
      readonly aliases?: Readonly<Record<string, string>>;
    };

/** The unit of an integer option, which allows values such as `2GiB` or `5m`. */
export type Unit = 'bytes' | 'seconds' | 'milliseconds';

export interface Address {
  readonly host: string;
  readonly port: number;
}

const DURATION_UNITS: readonly (readonly [spelling: RegExp, ms: number])[] = [
  [/^ns$/, 1e-6],
  [/^[uµμ]s$/, 1e-3],
  [/^(ms|msecs?|millis(econds?)?)$/, 1],
  [/^(s|secs?|seconds?)$/, 1000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/, 3_600_000],
  [/^(d|days?)$/, 86_400_000],
];

/** The accepted range in words, for errors and help. */
export function accepted(type: Value): string {
  switch (type.kind) {
    case 'text':
      return 'accepts any text';
    case 'name':
      return 'accepts 1 to 64 letters, digits, dots, dashes and underscores';
    case 'path':
      return 'accepts a directory';
    case 'file':
      return 'accepts a file';
    case 'list':
      return 'accepts names separated by commas';
    case 'switch':
      return 'accepts true or false; the flag alone means true';
    case 'cluster':
      return 'accepts name=host:port pairs separated by commas';
    case 'address':
      return (
        'accepts host:port with port 0 to 65535' +
        `${type.sockets ? ' or unix://PATH (without TLS, so not unixs://)' : ''}` +
        `${type.several ? ', several with commas' : ''}` +
        `${type.closable ? ", or 'none'" : ''}`
      );
    case 'duration':
      return `accepts ${formatDuration(type.min)} to ${formatDuration(type.max)}, as 100ms or 1s`;
    case 'integer':
      return type.unit === 'bytes'
        ? `accepts ${type.min} to ${type.max}, also as 4MB or 4MiB`
        : `accepts ${type.min} to ${type.max}`;
    case 'choice':
      return `accepts ${type.choices.join(' or ')}`;
  }
}

/**
 * Returns the canonical spelling of a value: `yes` becomes `true`, and `2GiB` a number. Throws
 * INVALID_OPTION with the source, the value and the accepted range.
 */
export function checkValue(origin: string, type: Value, text: string): string {
  const value = canonical(type, text);
  if (value !== undefined && isAccepted(type, value)) return value;
  throw new LockstepError('INVALID_OPTION', origin, `'${text}'`, accepted(type));
}

function canonical(type: Value, typed: string): string | undefined {
  const text = typed.trim();
  const lower = text.toLowerCase();
  switch (type.kind) {
    case 'text':
      return typed;
    case 'path':
    case 'file':
      return expandHome(typed);
    case 'name':
      return text;
    case 'list':
    case 'cluster':
      return parseList(text).join(',');
    case 'address':
      return lower === 'none' ? lower : parseList(text).join(',');
    case 'switch':
      return parseSwitch(text)?.toString();
    case 'integer':
      return parseWholeNumber(text, type.unit)?.toString();
    case 'duration': {
      const isNanoseconds = type.nanoseconds === true && Number(text) > type.max;
      return isNanoseconds ? `${Number(text) / 1e6}ms` : text;
    }
    case 'choice': {
      const choice = type.choices.find((one) => one.toLowerCase() === lower);
      return choice ?? type.aliases?.[lower];
    }
  }
}

/** The spellings of YAML 1.1, Go and Redis, in any case. */
export function parseSwitch(text: string): boolean | undefined {
  if (/^(true|t|yes|y|on|1)$/i.test(text.trim())) return true;
  return /^(false|f|no|n|off|0)$/i.test(text.trim()) ? false : undefined;
}

/** Also `1_000`, `0x10` and `8e+09`, which templates write, and a number with its `unit`. */
export function parseWholeNumber(typed: string, unit?: Unit): number | undefined {
  const text = typed.trim().replace(/(?<=\d)_(?=\d)/g, '');
  if (text === '') return undefined;
  const value = Number.isNaN(Number(text)) ? withUnit(text, unit) : Number(text);
  return Number.isSafeInteger(value) ? value : undefined;
}

function withUnit(text: string, unit: Unit | undefined): number | undefined {
  if (unit === undefined) return undefined;
  if (unit === 'bytes') return parseSize(text);
  const ms = parseDuration(text);
  return ms !== undefined && unit === 'seconds' ? ms / 1000 : ms;
}

/** `2GB` and `2G` are powers of 1000; `2GiB` and `2Gi` are powers of 1024. */
function parseSize(text: string): number | undefined {
  const [, count, prefix, binary] =
    /^(\d+(?:\.\d+)?)\s*(?:([kmgt])(i)?b?|b|bytes?)$/i.exec(text) ?? [];
  if (count === undefined) return undefined;
  const power = prefix === undefined ? 0 : 'kmgt'.indexOf(prefix.toLowerCase()) + 1;
  return Math.round(Number(count) * (binary === undefined ? 1000 : 1024) ** power);
}

function isAccepted(type: Value, text: string): boolean {
  switch (type.kind) {
    case 'text':
    case 'file':
    case 'list':
      return true;
    case 'switch':
      return text === 'true' || text === 'false';
    case 'name':
      return /^[A-Za-z0-9._-]{1,64}$/.test(text);
    case 'path':
      return text !== '' || type.optional === true;
    case 'cluster':
      return text === '' || parseCluster(text) !== undefined || isListOfUrls(text);
    case 'address':
      if (text === '') return type.optional === true;
      if (type.closable === true && text === 'none') return true;
      return (type.several ? parseList(text) : [text]).every(
        (one) => parseAddress(one) || (type.sockets && isSocket(one)),
      );
    case 'duration': {
      const ms = parseDuration(text);
      return ms !== undefined && ms >= type.min && ms <= type.max;
    }
    case 'integer':
      return /^-?\d+$/.test(text) && Number(text) >= type.min && Number(text) <= type.max;
    case 'choice':
      return type.choices.includes(text);
  }
}

/** etcd repeats the name of a member that has several peer URLs. */
const isListOfUrls = (text: string): boolean =>
  parseList(text).every((entry) => /=https?:\/\//.test(entry) && parseCluster(entry));

/** The words of a list, without the empty ones. */
export function parseList(text: string): string[] {
  return text
    .split(',')
    .map((word) => word.trim())
    .filter((word) => word !== '');
}

/** Parses `host:port` or `[v6]:port`, with an optional `http://` or `https://`. */
export function parseAddress(text: string): Address | undefined {
  const match = /^(?:https?:\/\/)?(\[[0-9a-fA-F:.]+\]|[^:/\s]+):(\d{1,5})\/?$/.exec(text);
  const port = Number(match?.[2]);
  if (match?.[1] === undefined || port > 65535) return undefined;
  return { host: match[1].replace(/^\[|\]$/g, ''), port };
}

export const isSocket = (text: string): boolean => /^unix:\/\/.+$/.test(text);

/** The addresses of a listener that may have several, as given; empty when it is closed. */
export const addressesOf = (text: string): string[] =>
  parseList(text).filter((one) => one !== 'none');

/** True for an address such as `0.0.0.0` or `::`. */
export const isWildcard = (text: string): boolean =>
  /^[0:.]+$/.test(parseAddress(text)?.host ?? '');

export const isLoopback = (text: string): boolean =>
  /^(localhost|127\.[\d.]+|::1)$/.test(parseAddress(text)?.host ?? '');

/**
 * The address that stands for a list: one with TLS, and then one that other machines can use. The
 * order of the list does not matter, so all members choose the same. '' for an empty list.
 */
export function preferredAddress(addresses: readonly string[]): string {
  const rank = (text: string): number =>
    (text.startsWith('https://') ? 0 : 3) + (isLoopback(text) ? 2 : Number(isWildcard(text)));
  return [...addresses].sort().sort((a, b) => rank(a) - rank(b))[0] ?? '';
}

export function formatAddress({ host, port }: Address): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

export interface ListedMember extends Address {
  readonly role?: 'participant' | 'observer';
}

/** `n1=127.0.0.1:2380,n2=…:observer`; undefined when malformed or a name comes twice. */
export function parseCluster(text: string): ReadonlyMap<string, ListedMember> | undefined {
  const members = new Map<string, ListedMember>();
  for (const pair of text.split(',')) {
    const at = pair.indexOf('=');
    const name = pair.slice(0, at).trim();
    const [hostAndPort = '', role] = pair
      .slice(at + 1)
      .trim()
      .split(/:(participant|observer)$/);
    const address = parseAddress(hostAndPort);
    if (at <= 0 || address === undefined || members.has(name)) return undefined;
    const hasRole = role === 'participant' || role === 'observer';
    members.set(name, hasRole ? { ...address, role } : address);
  }
  return members;
}

/** Milliseconds of `1h30m`, `1 s` or `2 days`. A bare number is milliseconds, as in etcd. */
export function parseDuration(typed: string): number | undefined {
  const text = typed.trim().toLowerCase();
  if (/^\d+(\.\d+)?(e\+?\d+)?$/.test(text)) return Number(text);
  if (!/^((\d+(\.\d+)?|\.\d+)\s*\p{L}+\s*)+$/u.test(text)) return undefined;
  let sum = 0;
  for (const [, count, unit = ''] of text.matchAll(/([\d.]+)\s*(\p{L}+)/gu)) {
    const ms = DURATION_UNITS.find(([spelling]) => spelling.test(unit))?.[1];
    if (ms === undefined) return undefined;
    sum += Number(count) * ms;
  }
  return sum;
}

function formatDuration(ms: number): string {
  return ms % 1000 === 0 ? `${ms / 1000}s` : `${ms}ms`;
}
