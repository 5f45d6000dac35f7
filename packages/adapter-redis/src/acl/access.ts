import type { ByteString } from '@lockstep/model';
import type { Denial } from '../state/command.ts';
import { type CommandSpec, hasFlag } from '../state/command.ts';
import { keysOf, type Resolve, WRAPPERS_MAX } from '../state/command-keys.ts';
import { raisesFence } from '../state/fence.ts';
import { NO_AUTH } from '../wire/errors.ts';
import { Matcher } from '../wire/glob.ts';
import { isInCategory } from './categories.ts';
import { type KeyAccess, keyAccess } from './key-specs.ts';
import { hasAllChannels, hasAllKeys, type Selector } from './user.ts';

/** If all selectors refuse, Redis reports the refusal that got furthest in this order. */
const STEPS: readonly Denial['reason'][] = ['auth', 'command', 'key', 'channel'];

/** Matcher steps per argument that a selector checks. */
const WORD_STEPS = 4;

export type Permissions = Pick<Access, keyof Access>;

/** What a user may do. */
export class Access {
  readonly #selectors: readonly SelectorAccess[];

  constructor(selectors: readonly Selector[]) {
    this.#selectors = selectors.map((selector) => new SelectorAccess(selector));
  }

  refuses(
    spec: CommandSpec,
    argv: readonly ByteString[],
    resolve: Resolve,
    matcher = new Matcher(),
  ): Denial | undefined {
    // Authentication commands are always allowed, or a client could never gain permissions.
    if (hasFlag(spec, 'no_auth')) return undefined;
    let furthest: Denial = { reason: 'auth', object: '' };
    for (const selector of this.#selectors) {
      const refusal = selector.refuses(spec, argv, resolve, matcher);
      if (refusal === undefined) return undefined;
      if (matcher.isSpent) return { ...refusal, isUndecided: true };
      if (STEPS.indexOf(refusal.reason) > STEPS.indexOf(furthest.reason)) furthest = refusal;
    }
    return furthest;
  }

  /** Whether a single selector allows both the command and reading every key. */
  allowsReadingAll(argv: readonly ByteString[], resolve: Resolve, matcher: Matcher): boolean {
    const spec = resolve(argv);
    if ('kind' in spec) return false;
    return this.#selectors.some(
      (one) => !matcher.isSpent && one.readsAll && !one.refuses(spec, argv, resolve, matcher),
    );
  }

  allowsChannel(channel: ByteString, isPattern: boolean, matcher: Matcher): boolean {
    return this.#selectors.some((selector) => selector.allowsChannel(channel, isPattern, matcher));
  }

  allowsKey(key: ByteString, access: KeyAccess, matcher: Matcher): boolean {
    return this.#selectors.some((selector) => selector.allowsKey(key, access, matcher));
  }
}

/** True if everything is allowed, so that commands need no check. */
export function isUnlimited([root]: readonly [Selector, ...Selector[]]): boolean {
  const allCommands = root.allCommands && root.rules.length === 0;
  return allCommands && hasAllKeys(root) && hasAllChannels(root);
}

class SelectorAccess {
  readonly #selector: Selector;
  readonly #allKeys: boolean;
  /** Cached results by command name, for commands whose arguments do not affect the result. */
  readonly #commands = new Map<string, boolean>();

  constructor(selector: Selector) {
    this.#selector = selector;
    this.#allKeys = hasAllKeys(selector);
  }

  get readsAll(): boolean {
    return this.#selector.keys.some(({ pattern, read }) => pattern === '*' && read);
  }

  refuses(
    spec: CommandSpec,
    argv: readonly ByteString[],
    resolve: Resolve,
    matcher: Matcher,
    wrappers = 0,
  ): Denial | undefined {
    matcher.steps +=
      this.#selector.rules.length + WORD_STEPS * argv.length + ((argv[1]?.length ?? 0) >> 4);
    if (wrappers > WRAPPERS_MAX || !this.#allowsCommand(spec, argv))
      return { reason: 'command', object: spec.name };
    const own =
      this.#refusesKeys(spec, argv, resolve, matcher) ?? this.#refusesChannels(spec, argv, matcher);
    if (own !== undefined || spec.wraps === undefined) return own;
    const words = argv.slice(spec.wraps(argv));
    const inner = words.length === 0 ? undefined : resolve(words);
    if (inner === undefined || 'kind' in inner) return undefined;
    return this.refuses(inner, words, resolve, matcher, wrappers + 1);
  }

  #allowsCommand(spec: CommandSpec, argv: readonly ByteString[]): boolean {
    const known = this.#commands.get(spec.name);
    if (known !== undefined) return known;
    const { rules, allCommands } = this.#selector;
    const prefix = `${spec.name}|`;
    const firstArgument = spec.name.includes('|') ? undefined : argv[1]?.toLowerCase();
    let dependsOnArgument = false;
    for (let i = rules.length - 1; i >= 0; i--) {
      const rule = rules[i]!;
      const name = rule.slice(1);
      let fits = false;
      if (name.startsWith('@')) fits = isInCategory(spec, name.slice(1));
      else if (name.startsWith(prefix)) {
        dependsOnArgument = true;
        fits = name.slice(prefix.length) === firstArgument;
      } else fits = name === spec.name || spec.name.startsWith(`${name}|`);
      if (fits) return this.#decide(spec, rule.startsWith('+'), dependsOnArgument);
    }
    return this.#decide(spec, allCommands, dependsOnArgument);
  }

  #decide(spec: CommandSpec, allowed: boolean, dependsOnArgument: boolean): boolean {
    if (!dependsOnArgument) this.#commands.set(spec.name, allowed);
    return allowed;
  }

  #refusesKeys(
    spec: CommandSpec,
    argv: readonly ByteString[],
    resolve: Resolve,
    matcher: Matcher,
  ): Denial | undefined {
    if (this.#allKeys) return undefined;
    const resource = fenceResource(spec, argv);
    if (resource !== undefined && !this.allowsKey(resource, { read: true, write: true }, matcher)) {
      return { reason: 'key', object: resource };
    }
    if (spec.wraps !== undefined) {
      // GUARD reads its lock. The inner command's keys are checked with that command.
      if (raisesFence(argv) || this.allowsKey(argv[1]!, { read: true, write: false }, matcher))
        return;
      return { reason: 'key', object: argv[1]! };
    }
    // If the arguments are too malformed to find the keys, the command itself fails.
    const keys = keysOf(spec, argv, resolve) ?? [];
    const refused = keys.find(
      (key, at) => !this.allowsKey(key, keyAccess(spec, argv, at), matcher),
    );
    return refused === undefined ? undefined : { reason: 'key', object: refused };
  }

  allowsKey(key: ByteString, { read, write }: KeyAccess, matcher: Matcher): boolean {
    matcher.steps += 1 + (this.#selector.keys.length >> 1);
    return this.#selector.keys.some(
      (one) => (one.read || !read) && (one.write || !write) && matcher.matches(one.pattern, key),
    );
  }

  #refusesChannels(
    spec: CommandSpec,
    argv: readonly ByteString[],
    matcher: Matcher,
  ): Denial | undefined {
    const channels = channelsOf(spec.name, argv);
    const isPattern = spec.name === 'psubscribe';
    const refused = channels.find((channel) => !this.allowsChannel(channel, isPattern, matcher));
    return refused === undefined ? undefined : { reason: 'channel', object: refused };
  }

  /** A PSUBSCRIBE pattern must equal one of the user's patterns. */
  allowsChannel(channel: ByteString, isPattern: boolean, matcher: Matcher): boolean {
    const { channels } = this.#selector;
    matcher.steps += 1 + channels.length;
    if (hasAllChannels(this.#selector)) return true;
    if (matcher.isSpent) return false;
    return channels.some((one) => (isPattern ? one === channel : matcher.matches(one, channel)));
  }
}

export function channelsOf(name: string, argv: readonly ByteString[]): readonly ByteString[] {
  if (name === 'publish' || name === 'spublish') return argv.slice(1, 2);
  return /^[ps]?subscribe$/.test(name) ? argv.slice(1) : [];
}

/**
 * The resource whose high-water mark GUARD HIGH raises or LOCK UNFENCE removes. It is authorized
 * like a key, and `redis/0/name` counts as the key `name`.
 */
export function fenceResource(
  spec: CommandSpec,
  argv: readonly ByteString[],
): ByteString | undefined {
  const isFence = spec.name === 'lock|unfence' || (spec.name === 'guard' && raisesFence(argv));
  return isFence ? argv[2]!.replace(/^redis\/\d+\//, '') : undefined;
}

const LOST = {
  auth: 'no permission',
  command: 'no permission to execute the command or subcommand',
  key: 'no permission to touch the specified keys',
  channel: 'no permission to access one of the channels used as arguments',
} as const satisfies Record<Denial['reason'], string>;

/** EXEC's error for a command that was still allowed when MULTI queued it. */
export function permissionLost({ reason }: Denial): ByteString {
  return (
    'NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC ' +
    `call. This command is no longer allowed for the following reason: ${LOST[reason]}`
  );
}

export function noPermission({ reason, object, isUndecided, text }: Denial): ByteString {
  if (text !== undefined) return `NOPERM ${text}`;
  if (isUndecided)
    return 'NOPERM checking the rules of this user takes too long: use fewer or shorter keys';
  const who = 'NOPERM this user has no permissions to';
  switch (reason) {
    case 'auth':
      return NO_AUTH;
    case 'command':
      return `${who} run the '${object}' command`;
    default:
      return `${who} access one of the ${reason}s used as arguments`;
  }
}
