import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { Tenant, Use } from '@lockstep/tenants';
import type { CommandSpec, Denial } from '../state/command.ts';
import { keysOf, type Resolve, WRAPPERS_MAX } from '../state/command-keys.ts';
import { foreignDatabase } from '../state/keyspaces.ts';
import {
  databaseOfFence,
  isServerChannel,
  REDIS_NAMES,
  stemOfChannel,
} from '../state/tenant-names.ts';
import { Matcher } from '../wire/glob.ts';
import { channelsOf, fenceResource, type Permissions } from './access.ts';
import { type KeyAccess, keyAccess } from './key-specs.ts';

/** The script cache is shared, and counts against no quota. */
const SCRIPT_BYTES_MAX = 64 * 1024;
/** The argument that holds a script's source. */
const SOURCE_AT = new Map([
  ['eval', 1],
  ['eval_ro', 1],
  ['script|load', 2],
]);

/** Matcher steps per name that is checked, besides one for each prefix. */
const NAME_STEPS = 8;

const LOCK_CHANNEL = /^__lock@\d{1,2}__:/;
const OF_OTHER_DATABASE = /^__(?:keyspace|keyevent|lock)@([1-9]\d?)__:/;
/** The server's own channels: a connection's invalidations, and Sentinel's events. */
const SERVER_CHANNEL = /^(?:__redis__:invalidate|\+switch-master|\+replica-reconf-done)$/;

const beforeWildcard = (pattern: ByteString): ByteString => pattern.split(/[*?[\\]/, 1)[0]!;

/** Symfony Lock writes this one key for 1 ms, to learn whether a script may write after TIME. */
const PROBE_KEY = 'symfony_check_support_time';

/** No tenant can own the key for all, so the write succeeds without being stored. */
export const isProbeWrite = ({ name }: CommandSpec, argv: readonly ByteString[]): boolean =>
  name === 'set' &&
  argv[1] === PROBE_KEY &&
  argv.length === 5 &&
  argv[3] === 'PX' &&
  argv[4] === '1';

/** What a tenant may do. The state machine checks its writes again. */
export class TenantAccess implements Permissions {
  readonly #tenant: Tenant;
  readonly #db: number;
  readonly #featureLevel: number;

  constructor(tenant: Tenant, db: number, featureLevel: number) {
    this.#tenant = tenant;
    this.#db = db;
    this.#featureLevel = featureLevel;
  }

  get #ownsDatabase(): boolean {
    return this.#tenant.database === this.#db;
  }

  /** A tenant may have been given a reserved prefix at an earlier level. */
  get #reservesNames(): boolean {
    return this.#featureLevel >= SINCE.reservedNames;
  }

  refuses(
    spec: CommandSpec,
    argv: readonly ByteString[],
    resolve: Resolve,
    matcher = new Matcher(),
    wrappers = 0,
  ): Denial | undefined {
    const rule = spec.tenants;
    const isClosed = rule === 'closed' || (rule === 'database' && !this.#ownsDatabase);
    if (isClosed || wrappers > WRAPPERS_MAX) {
      return refusalOf(spec, `tenants may not run the '${spec.name}' command`);
    }
    const sourceAt = SOURCE_AT.get(spec.name);
    if (sourceAt !== undefined && argv[sourceAt]!.length > SCRIPT_BYTES_MAX) {
      return refusalOf(spec, `a tenant's script may have at most ${SCRIPT_BYTES_MAX} bytes`);
    }
    if (rule === 'channels') return this.#refusesChannels(spec, argv, matcher);
    if (rule !== 'keys' || isProbeWrite(spec, argv)) return undefined;
    const resource = fenceResource(spec, argv);
    const isNamed = resource !== undefined && !this.#ownsDatabase;
    const foreign =
      this.#refusesDatabase(spec, this.#db) ??
      this.#refusesDatabase(spec, isNamed ? databaseOfFence(argv[2]!) : undefined);
    if (foreign !== undefined) return foreign;
    if (resource === undefined && spec.wraps === undefined) {
      return this.#refusesKeys(spec, argv, resolve, matcher);
    }
    const own = this.#refusesKey(resource ? 'write' : 'read', resource ?? argv[1]!, matcher);
    if (own !== undefined || spec.wraps === undefined) return own;
    const words = argv.slice(spec.wraps(argv));
    const inner = words.length === 0 ? undefined : resolve(words);
    if (inner === undefined || 'kind' in inner) return undefined;
    return this.refuses(inner, words, resolve, matcher, wrappers + 1);
  }

  allowsReadingAll(): boolean {
    return this.#ownsDatabase;
  }

  allowsKey(key: ByteString, { write }: KeyAccess): boolean {
    return this.#tenant.may(write ? 'write' : 'read', REDIS_NAMES, key, this.#db);
  }

  /** A pattern must begin with one of the tenant's prefixes. */
  allowsChannel(channel: ByteString, isPattern: boolean): boolean {
    if (this.#ownsDatabase || SERVER_CHANNEL.test(channel)) return true;
    const name = channel.replace(LOCK_CHANNEL, '');
    if (!isPattern && name === channel) return this.#mayUseChannel('read', name);
    if (!isPattern) return this.#tenant.may('read', REDIS_NAMES, name);
    const beginning = beforeWildcard(name);
    if (this.#reservesNames && REDIS_NAMES.isReserved!(beginning)) return false;
    return this.#tenant.mayUnder('read', REDIS_NAMES, beginning);
  }

  #mayUseChannel(use: Use, channel: ByteString): boolean {
    return this.#tenant.may(use, REDIS_NAMES, stemOfChannel(channel, this.#featureLevel));
  }

  #refusesDatabase(spec: CommandSpec, db: number | undefined): Denial | undefined {
    if (db === undefined || this.#tenant.uses(db)) return undefined;
    return refusalOf(spec, foreignDatabase(this.#tenant, db));
  }

  #refusesKeys(
    spec: CommandSpec,
    argv: readonly ByteString[],
    resolve: Resolve,
    matcher: Matcher,
  ): Denial | undefined {
    const isGuard = spec.name === 'client|fence' && argv.length > 3;
    const keys = isGuard ? [argv[2]!] : keysOf(spec, argv, resolve);
    if (keys === undefined) return refusalOf(spec, `'${spec.name}' has no valid list of keys`);
    // A script's calls are checked one by one.
    const isScript = spec.name.startsWith('eval');
    for (const [at, key] of keys.entries()) {
      if (isScript && key === PROBE_KEY) continue;
      const use = !isScript && keyAccess(spec, argv, at).write ? 'write' : 'read';
      const refusal = this.#refusesKey(use, key, matcher);
      // Redisson passes its channels to scripts as keys.
      if (refusal !== undefined && !(isScript && this.#mayUseChannel(use, key))) return refusal;
    }
    return undefined;
  }

  #refusesKey(use: Use, key: ByteString, matcher: Matcher): Denial | undefined {
    this.#charge(matcher, 1);
    return this.#tenant.may(use, REDIS_NAMES, key, this.#db)
      ? undefined
      : this.#refusal('key', key);
  }

  #refusesChannels(
    spec: CommandSpec,
    argv: readonly ByteString[],
    matcher: Matcher,
  ): Denial | undefined {
    const { name } = spec;
    const channels = name.startsWith('pubsub|') ? argv.slice(2) : channelsOf(name, argv);
    this.#charge(matcher, channels.length);
    if (this.#ownsDatabase) {
      // Its notifications name database 0, so such a subscriber would wait for ever.
      const [other] = channels.flatMap((channel) => OF_OTHER_DATABASE.exec(channel)?.[1] ?? []);
      return other ? refusalOf(spec, foreignDatabase(this.#tenant, Number(other))) : undefined;
    }
    if (this.#reservesNames && name.endsWith('publish') && channels.some(isServerChannel)) {
      return refusalOf(spec, 'only the server publishes on this channel');
    }
    const refused = channels.find((channel) =>
      name.endsWith('publish')
        ? !this.#mayUseChannel('write', channel)
        : !this.allowsChannel(channel, name === 'psubscribe'),
    );
    if (refused === undefined) return undefined;
    // The advice must be about the name that was compared with the prefixes.
    const lock = refused.replace(LOCK_CHANNEL, '');
    const compared =
      name === 'psubscribe' ? beforeWildcard(lock) : stemOfChannel(lock, this.#featureLevel);
    if (!this.#reservesNames) return this.#refusal('channel', refused);
    if (compared !== '') return this.#refusal('channel', compared);
    return refusalOf(spec, "a channel or pattern must begin with one of the tenant's prefixes");
  }

  #charge(matcher: Matcher, names: number): void {
    matcher.steps += names * (NAME_STEPS + this.#tenant.prefixes('read', REDIS_NAMES).length);
  }

  #refusal(reason: 'key' | 'channel', object: ByteString): Denial {
    return { reason, object, text: this.#tenant.refusal(REDIS_NAMES, object, this.#featureLevel) };
  }
}

function refusalOf({ name }: CommandSpec, text: string): Denial {
  return { reason: 'command', object: name, text };
}
