// A row's key specifications: as permissions for ACLs, and as replies of COMMAND.
import type { ByteString } from '@lockstep/model';
import type { CommandSpec, KeySearch, KeyUse } from '../state/command.ts';
import { keysOf, type Resolve, WRAPPERS_MAX } from '../state/command-keys.ts';
import { raisesFence } from '../state/fence.ts';
import { type Reply, status } from '../wire/reply.ts';

/** The permissions that a command needs on a key. `~` grants both, `%R~` and `%W~` one each. */
export interface KeyAccess {
  readonly read: boolean;
  readonly write: boolean;
}

export const READ: KeyAccess = { read: true, write: false };

function useOf({ access, accessOf }: CommandSpec, argv: readonly ByteString[], at: number): KeyUse {
  return accessOf?.(argv) ?? access[at === 0 ? 0 : access.length - 1]!;
}

/** The access to the command's key number `at`. */
export function keyAccess(spec: CommandSpec, argv: readonly ByteString[], at: number): KeyAccess {
  const use = useOf(spec, argv, at);
  return { read: use.includes('access'), write: !use.startsWith('RO') };
}

const map = (...items: Reply[]): Reply => ({ kind: 'map', items });
const flagSet = (use: KeyUse): Reply => ({ kind: 'set', items: use.split(' ').map(status) });
const method = (type: string, ...spec: Reply[]) => map('type', type, 'spec', map(...spec));
const index = (at: number) => method('index', 'index', at);
const range = (last: number, step: number, limit: number) =>
  method('range', 'lastkey', last, 'keystep', step, 'limit', limit);

function methodsOf(search: KeySearch): [begin: Reply, find: Reply] {
  if (search === 'unknown') return [method('unknown'), method('unknown')];
  if ('at' in search) return [index(search.at), range(search.more, search.step, 0)];
  if ('after' in search) {
    return [method('keyword', 'keyword', search.after, 'startfrom', 1), range(-1, 1, search.share)];
  }
  const find = method('keynum', 'keynumidx', 0, 'firstkey', 1, 'keystep', search.step);
  return [index(search.countAt), find];
}

function searchByPosition({ keys: [first, last, step], access }: CommandSpec): KeySearch[] {
  const from = (at: number): KeySearch => ({ at, more: last < 0 ? last : last - at, step });
  if (first === 0) return [];
  return access.length === 1 ? [from(first)] : [{ at: first, more: 0, step }, from(first + step)];
}

/** The key specifications of COMMAND INFO: where the keys are, and how they are accessed. */
export function keySpecs(spec: CommandSpec): Reply[] {
  const [first, further = first] = spec.access;
  return (spec.search ?? searchByPosition(spec)).map((search, at, all) => {
    const [begin, find] = methodsOf(search);
    const flags = flagSet(at < all.length - 1 ? first : further);
    return map('flags', flags, 'begin_search', begin, 'find_keys', find);
  });
}

/** COMMAND GETKEYSANDFLAGS, for arguments in which `keysOf` has found the keys. */
export function keysWithFlags(
  spec: CommandSpec,
  argv: readonly ByteString[],
  resolve: Resolve,
  wrappers = 0,
): Reply[] {
  if (spec.wraps !== undefined) {
    const words = argv.slice(spec.wraps(argv));
    const inner = words.length === 0 || wrappers === WRAPPERS_MAX ? undefined : resolve(words);
    if (inner === undefined || 'kind' in inner) return [];
    const wrapped = keysWithFlags(inner, words, resolve, wrappers + 1);
    return raisesFence(argv) ? wrapped : [[argv[1]!, flagSet('RO access')], ...wrapped];
  }
  const [first, further] = [0, 1].map((at) => flagSet(useOf(spec, argv, at)));
  return (keysOf(spec, argv, resolve) ?? []).map((key, at) => [key, at === 0 ? first! : further!]);
}
