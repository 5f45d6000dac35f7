import type { ByteString } from '@lockstep/model';
import { CommandError } from '../wire/errors.ts';

/** `~pattern`, `%R~pattern`, `%W~pattern`. */
export interface KeyPattern {
  readonly pattern: ByteString;
  readonly read: boolean;
  readonly write: boolean;
}

/** A set of permissions. One selector must allow a command with all its keys and channels. */
export interface Selector {
  /** The default for commands that no rule matches: +@all or -@all. */
  readonly allCommands: boolean;
  /** For example `+get`, `-@admin` or `+config|get`. The last match takes precedence. */
  readonly rules: readonly ByteString[];
  readonly keys: readonly KeyPattern[];
  readonly channels: readonly ByteString[];
}

/** An ACL user, as in Redis 7. */
export interface User {
  readonly enabled: boolean;
  /** Any password is accepted. */
  readonly nopass: boolean;
  /** `sanitize-payload`, `skip-sanitize-payload` or empty. It is shown, but has no effect. */
  readonly payload: ByteString;
  /** SHA-256 in lower-case hex. */
  readonly passwords: readonly ByteString[];
  /** The user's own permissions, then those in parentheses. */
  readonly selectors: readonly [Selector, ...Selector[]];
}

const NOTHING: Selector = { allCommands: false, rules: [], keys: [], channels: [] };

export const NEW_USER: User = {
  enabled: false,
  nopass: false,
  payload: '',
  passwords: [],
  selectors: [NOTHING],
};

const ALL = '*';
const EVERY_KEY: KeyPattern = { pattern: ALL, read: true, write: true };
const HASH = /^[0-9a-f]{64}$/;

const SYNTAX = 'Syntax error';
const BAD_HASH =
  'The password hash must be exactly 64 characters and contain only lowercase hexadecimal ' +
  'characters';
const NO_SUCH_PASSWORD = 'The password you are trying to remove from the user does not exist';

function superfluous(kind: 'key' | 'channel'): string {
  const [all, list] = kind === 'key' ? ['allkeys', 'patterns'] : ['allchannels', 'channels'];
  return (
    `Adding a pattern after the * pattern (or the '${all}' flag) is not valid and does not have ` +
    `any effect. Try 'reset${kind}s' to start with an empty list of ${list}`
  );
}

/** Matches NUL and ASCII whitespace only. Higher bytes may be part of a UTF-8 character. */
export function hasSpace(text: ByteString): boolean {
  return /[\0\t-\r ]/.test(text);
}

/** Applies one modifier of ACL SETUSER. The caller validates command names. */
export function modifyUser(user: User, word: ByteString): User {
  const [root, ...others] = user.selectors;
  switch (word.toLowerCase()) {
    case 'on':
      return { ...user, enabled: true };
    case 'off':
      return { ...user, enabled: false };
    case 'nopass':
      return { ...user, nopass: true, passwords: [] };
    case 'resetpass':
      return { ...user, nopass: false, passwords: [] };
    case 'reset':
      return { ...NEW_USER, payload: 'sanitize-payload' };
    case 'clearselectors':
      return { ...user, selectors: [root] };
    case 'sanitize-payload':
    case 'skip-sanitize-payload':
      return { ...user, payload: word.toLowerCase() };
  }
  const text = word.slice(1);
  if (word.startsWith('#')) return withPassword(user, word, text);
  if (word.startsWith('!')) {
    if (!HASH.test(text)) refuse(word, BAD_HASH);
    if (!user.passwords.includes(text)) refuse(word, NO_SUCH_PASSWORD);
    return { ...user, passwords: user.passwords.filter((one) => one !== text) };
  }
  if (!word.startsWith('(')) {
    return { ...user, selectors: [modifySelector(root, word), ...others] };
  }
  if (!word.endsWith(')')) refuse(word, SYNTAX);
  const words = word
    .slice(1, -1)
    .split(' ')
    .filter((one) => one !== '');
  try {
    const selector = words.reduce(modifySelector, NOTHING);
    return { ...user, selectors: [...user.selectors, selector] };
  } catch (failure) {
    if (!(failure instanceof ModifierError)) throw failure;
    // Redis names the whole selector.
    throw new ModifierError(word, failure.reason);
  }
}

function withPassword(user: User, word: ByteString, hash: ByteString): User {
  if (!HASH.test(hash)) refuse(word, BAD_HASH);
  const passwords = [...new Set([...user.passwords, hash])];
  return { ...user, nopass: false, passwords };
}

function modifySelector(selector: Selector, word: ByteString): Selector {
  const { channels } = selector;
  switch (word.toLowerCase()) {
    case 'allkeys':
    case '~*':
      return { ...selector, keys: [EVERY_KEY] };
    case 'resetkeys':
      return { ...selector, keys: [] };
    case 'allchannels':
    case '&*':
      return { ...selector, channels: [ALL] };
    case 'resetchannels':
      return { ...selector, channels: [] };
    case 'allcommands':
    case '+@all':
      return { ...selector, allCommands: true, rules: [] };
    case 'nocommands':
    case '-@all':
      return { ...selector, allCommands: false, rules: [] };
  }
  if (hasSpace(word)) refuse(word, SYNTAX);
  switch (word[0]) {
    case '~':
    case '%':
      if (hasAllKeys(selector)) refuse(word, superfluous('key'));
      return withPattern(selector, keyPattern(word));
    case '&':
      if (hasAllChannels(selector)) refuse(word, superfluous('channel'));
      return { ...selector, channels: [...new Set([...channels, word.slice(1)])] };
    case '+':
    case '-':
      return { ...selector, rules: withRule(selector.rules, word.toLowerCase()) };
    default:
      return refuse(word, SYNTAX);
  }
}

function keyPattern(word: ByteString): KeyPattern {
  if (word.startsWith('~')) return { pattern: word.slice(1), read: true, write: true };
  const [, letters, pattern = ''] = /^%([RW]{1,2})~(.*)$/is.exec(word) ?? [];
  if (letters === undefined) return refuse(word, SYNTAX);
  return { pattern, read: /r/i.test(letters), write: /w/i.test(letters) };
}

function withPattern(selector: Selector, { pattern, read, write }: KeyPattern): Selector {
  const at = selector.keys.findIndex((one) => one.pattern === pattern);
  const known = selector.keys[at];
  const joined = {
    pattern,
    read: read || known?.read === true,
    write: write || known?.write === true,
  };
  const keys = known === undefined ? [...selector.keys, joined] : selector.keys.with(at, joined);
  const next = { ...selector, keys };
  // `%R~*` plus `%W~*` is `~*`. Drop the other patterns: after `~*` they could not be parsed back.
  return hasAllKeys(next) ? { ...selector, keys: [EVERY_KEY] } : next;
}

/** A new rule replaces the earlier rules that it covers. */
function withRule(rules: readonly ByteString[], added: ByteString): ByteString[] {
  const name = added.slice(1);
  const covered = (rule: ByteString) => rule.slice(1) === name || rule.startsWith(`${name}|`, 1);
  return [...rules.filter((rule) => !covered(rule)), added];
}

export function hasAllKeys({ keys }: Selector): boolean {
  return keys.some(({ pattern, read, write }) => pattern === ALL && read && write);
}

export function hasAllChannels({ channels }: Selector): boolean {
  return channels.includes(ALL);
}

/** The modifiers that recreate this user, as ACL LIST shows them. */
export function describeUser(user: User): ByteString[] {
  const { enabled, nopass, payload, passwords, selectors } = user;
  const [root, ...others] = selectors;
  return [
    enabled ? 'on' : 'off',
    ...(nopass ? ['nopass'] : []),
    ...(payload === '' ? [] : [payload]),
    ...passwords.map((hash) => `#${hash}`),
    ...describeSelector(root),
    ...others.map((selector) => `(${describeSelector(selector).join(' ')})`),
  ];
}

function describeSelector(selector: Selector): ByteString[] {
  const channels = selector.channels.map((pattern) => `&${pattern}`);
  return [
    ...describeKeys(selector),
    ...(hasAllChannels(selector) ? channels : ['resetchannels', ...channels]),
    ...describeCommands(selector),
  ];
}

export function describeKeys({ keys }: Selector): ByteString[] {
  return keys.map(({ pattern, read, write }) =>
    read && write ? `~${pattern}` : `%${read ? 'R' : 'W'}~${pattern}`,
  );
}

export function describeCommands({ allCommands, rules }: Selector): ByteString[] {
  return [allCommands ? '+@all' : '-@all', ...rules];
}

export class ModifierError extends CommandError {
  readonly reason: string;

  constructor(word: ByteString, reason: string) {
    super(`ERR Error in ACL SETUSER modifier '${word}': ${reason}`);
    this.reason = reason;
  }
}

function refuse(word: ByteString, reason: string): never {
  throw new ModifierError(word, reason);
}
