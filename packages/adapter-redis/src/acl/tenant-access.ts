import type { ByteString } from '@lockstep/model';
import type { Tenant, Use } from '@lockstep/tenants';
import type { CommandSpec, Refusal } from '../state/command.ts';
import { keysOf, type Resolve, WRAPPERS_MAX } from '../state/command-keys.ts';
import { REDIS_NAMES } from '../state/tenant-names.ts';
import { Matcher } from '../wire/glob.ts';
import { channelsOf, fenceResource, type Permissions } from './access.ts';
import { type KeyAccess, keyAccess } from './key-access.ts';
import { tenantRuleOf } from './tenant-rules.ts';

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
/** The server's own channels: a connection's invalidations, and Sentinel's events. */
const SERVER_CHANNEL = /^(?:__redis__:invalidate|\+switch-master|\+replica-reconf-done)$/;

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

  constructor(tenant: Tenant) {
    this.#tenant = tenant;
  }

  refuses(
    spec: CommandSpec,
    argv: readonly ByteString[],
    resolve: Resolve,
    matcher = new Matcher(),
    wrappers = 0,
  ): Refusal | undefined {
    const rule = tenantRuleOf(spec.name);
    if (rule === 'closed' || wrappers > WRAPPERS_MAX) {
      return refusalOf(spec, `tenants may not run the '${spec.name}' command`);
    }
    const sourceAt = SOURCE_AT.get(spec.name);
    if (sourceAt !== undefined && argv[sourceAt]!.length > SCRIPT_BYTES_MAX) {
      return refusalOf(spec, `a tenant's script may have at most ${SCRIPT_BYTES_MAX} bytes`);
    }
    if (rule === 'channels') return this.#refusesChannels(spec, argv, matcher);
    if (rule !== 'keys' || isProbeWrite(spec, argv)) return undefined;
    const resource = fenceResource(spec, argv);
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
    return false;
  }

  allowsKey(key: ByteString, { write }: KeyAccess): boolean {
    return this.#tenant.may(write ? 'write' : 'read', REDIS_NAMES, key);
  }

  /** A pattern must begin with one of the tenant's prefixes. */
  allowsChannel(channel: ByteString, isPattern: boolean): boolean {
    if (SERVER_CHANNEL.test(channel)) return true;
    const name = channel.replace(LOCK_CHANNEL, '');
    if (!isPattern) return this.#tenant.may('read', REDIS_NAMES, name);
    return this.#tenant.mayUnder('read', REDIS_NAMES, name.split(/[*?[\\]/, 1)[0]!);
  }

  #refusesKeys(
    spec: CommandSpec,
    argv: readonly ByteString[],
    resolve: Resolve,
    matcher: Matcher,
  ): Refusal | undefined {
    const isGuard = spec.name === 'client|fence' && argv.length > 3;
    const keys = isGuard ? [argv[2]!] : keysOf(spec, argv, resolve);
    if (keys === undefined) return refusalOf(spec, `'${spec.name}' has no valid list of keys`);
    // A script's calls are checked one by one.
    const isScript = spec.name.startsWith('eval');
    for (const [at, key] of keys.entries()) {
      if (isScript && key === PROBE_KEY) continue;
      const use = !isScript && keyAccess(spec, argv, at).write ? 'write' : 'read';
      const refusal = this.#refusesKey(use, key, matcher);
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  }

  #refusesKey(use: Use, key: ByteString, matcher: Matcher): Refusal | undefined {
    this.#charge(matcher, 1);
    return this.#tenant.may(use, REDIS_NAMES, key) ? undefined : this.#refusal('key', key);
  }

  #refusesChannels(
    { name }: CommandSpec,
    argv: readonly ByteString[],
    matcher: Matcher,
  ): Refusal | undefined {
    const channels = name.startsWith('pubsub|') ? argv.slice(2) : channelsOf(name, argv);
    this.#charge(matcher, channels.length);
    const refused = channels.find((channel) =>
      name.endsWith('publish')
        ? !this.#tenant.may('write', REDIS_NAMES, channel)
        : !this.allowsChannel(channel, name === 'psubscribe'),
    );
    return refused === undefined ? undefined : this.#refusal('channel', refused);
  }

  #charge(matcher: Matcher, names: number): void {
    matcher.steps += names * (NAME_STEPS + this.#tenant.prefixes('read', REDIS_NAMES).length);
  }

  #refusal(reason: 'key' | 'channel', object: ByteString): Refusal {
    return { reason, object, text: this.#tenant.refusal(REDIS_NAMES, object) };
  }
}

function refusalOf({ name }: CommandSpec, text: string): Refusal {
  return { reason: 'command', object: name, text };
}
