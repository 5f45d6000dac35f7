import type { ByteString } from '@lockstep/model';
import { type CommandSpec, hasFlag } from '../state/command.ts';

/** The permissions that a command needs on a key. `~` grants both, `%R~` and `%W~` one each. */
export interface KeyAccess {
  readonly read: boolean;
  readonly write: boolean;
}

/** For commands that reveal only metadata: existence, type or length. */
const NEITHER: KeyAccess = { read: false, write: false };
export const READ: KeyAccess = { read: true, write: false };
const WRITE: KeyAccess = { read: false, write: true };
const BOTH: KeyAccess = { read: true, write: true };

const names = (text: string): ReadonlySet<string> => new Set(text.split(' '));

const LENGTHS = names(
  'memory|usage strlen sismember scard hexists hstrlen hlen llen zcard xlen exists touch type ' +
    'object|encoding object|refcount object|idletime object|freq watch',
);
/** Commands that change data and reveal some of it, by returning or comparing it. */
const READ_AND_WRITE = names(
  'incr decr incrby decrby incrbyfloat getset getex getdel hincrby hincrbyfloat zincrby move ' +
    'spop lpop rpop lmpop blpop brpop blmpop zpopmin zpopmax zmpop bzpopmin bzpopmax bzmpop ' +
    'eval evalsha fcall delex delifeq increx lock|force',
);
const TAKE_AND_PUT = names('smove lmove rpoplpush blmove brpoplpush rename renamenx');
/** The first key is written, the others are read. */
const STORE = names(
  'sinterstore sunionstore sdiffstore zrangestore zunionstore zinterstore zdiffstore',
);

/** Commands that also need read permission if one of the COMPARES options is given. */
const COMPARING = names('set expire pexpire expireat pexpireat');
const COMPARES = /^(GET|IFEQ|IFNE|IFDEQ|IFDNE)$/i;

/** The access to the command's key number `at`, following Redis's key specifications. */
export function keyAccess(spec: CommandSpec, argv: readonly ByteString[], at: number): KeyAccess {
  const { name } = spec;
  if (LENGTHS.has(name)) return NEITHER;
  if (READ_AND_WRITE.has(name)) return BOTH;
  if (TAKE_AND_PUT.has(name)) return at === 0 ? BOTH : WRITE;
  if (STORE.has(name)) return at === 0 ? WRITE : READ;
  if (name === 'copy') return at === 0 ? READ : WRITE;
  if (name === 'sort') return at === 0 ? READ : WRITE;
  if (COMPARING.has(name)) {
    return argv.some((word, i) => i > 2 && COMPARES.test(word)) ? BOTH : WRITE;
  }
  return hasFlag(spec, 'write') ? WRITE : READ;
}
