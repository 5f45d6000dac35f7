import { type ByteString, NameMap, type Token } from '@lockstep/model';
import { type AppliedTransaction, type ChangeEvent, ForcedRelease } from '@lockstep/state-machine';
import { REDIS_PROTOCOL, type RedisEvent } from '../../state/notification.ts';

/**
 * How a client's request removed a lock. A connection proves nothing, since holders use pools. So
 * only a request that names the owner or the token, or depends on the key by WATCH, is a `release`.
 */
export type Removal = 'release' | 'force' | 'delete' | 'overwrite' | 'rename';

type Words = readonly ByteString[];
type Keys = readonly { readonly key: ByteString }[];

/** The arguments of EXEC's procedure. Its version 2 puts locks and waiter ids before them. */
interface Exec {
  readonly watched: Keys;
  readonly commands: readonly { readonly argv: Words }[];
}

/** A lock as it was before the request. */
interface RemovedLock {
  readonly key: ByteString;
  readonly owner: ByteString;
  readonly token: Token;
  /** Whether another value replaced it. */
  readonly isReplaced: boolean;
}

/** `disconnect`: the connection of a SESSION lock ended. `unlock`: by the admin port. */
export type Loss = Removal | 'disconnect' | 'expire' | 'unlock';

/** How a holder lost its lock, for LOCK HISTORY and for the inspector. */
export function lossOf(
  transaction: AppliedTransaction,
  event: ChangeEvent,
  owner: ByteString,
): Loss {
  if (transaction.events.length > 1 && search(transaction).endsLease) return 'disconnect';
  if (transaction.args instanceof ForcedRelease) return 'unlock';
  if (transaction.origin === 0) return 'expire';
  const { key, record, previous } = event;
  return removalOf(transaction, { key, owner, token: previous!.token, isReplaced: !!record });
}

/**
 * Whether the request deleted or renewed the key only if it had this owner. WATCH, and a SET of the
 * same value, are also how programs update a session.
 */
export function checksOwner(
  { args }: AppliedTransaction,
  { key, record, previous }: ChangeEvent,
  owner: ByteString,
): boolean {
  const { token } = previous!;
  if (typeof args !== 'object' || args === null || (record && record.token !== token)) return false;
  const commands = 'argv' in args ? [args.argv as Words] : (commandsByKey(args).get(key) ?? []);
  return commands.some((argv) => {
    if (argv === WATCHED) return false;
    if (/^p?(set|expire)/i.test(argv[0]!)) return argv.slice(3).some(isEquality);
    return removalBy(argv, { key, owner, token, isReplaced: false }) === 'release';
  });
}

function removalOf(transaction: AppliedTransaction, lock: RemovedLock): Removal {
  const { args, events } = transaction;
  if (events.length > 1 && search(transaction).forced?.get(lock.key) === lock.token) return 'force';
  const unproven = lock.isReplaced ? 'overwrite' : 'delete';
  if (typeof args !== 'object' || args === null) return unproven;
  if ('argv' in args) return removalBy(args.argv as Words, lock) ?? unproven;
  const commands = commandsByKey(args).get(lock.key) ?? [];
  for (const argv of commands) {
    const removal = argv === WATCHED ? 'release' : removalBy(argv, lock);
    if (removal !== undefined) return removal;
  }
  return unproven;
}

function removalBy(argv: Words, lock: RemovedLock): Removal | undefined {
  switch (argv[0]!.toLowerCase()) {
    case 'evalsha':
    case 'eval':
    case 'fcall':
      return hasArgument(argv, 3 + Number(argv[2]), lock.owner) ? 'release' : undefined;
    case 'lock':
      return argv[2] === lock.key ? 'release' : undefined;
    case 'setex':
    case 'psetex':
    case 'delifeq':
    case 'hdel':
      return hasArgument(argv, 2, lock.owner) ? 'release' : undefined;
    case 'delex':
      return argv.length === 4 && isEquality(argv[2]!) ? 'release' : undefined;
    case 'set':
      return argv[2] === lock.owner || argv.slice(3).some(isEquality) ? 'release' : undefined;
    case 'guard':
      if (argv[1]!.toUpperCase() === 'HIGH') return removalBy(argv.slice(4), lock);
      if (argv[1] === lock.key && Number(argv[2]) === lock.token) return 'release';
      return removalBy(argv.slice(3), lock);
    case 'rename':
    case 'renamenx':
    case 'move':
      return argv[1] === lock.key ? 'rename' : undefined;
    case 'swapdb':
      return 'rename';
    default:
      return undefined;
  }
}

interface Findings {
  readonly events: AppliedTransaction['events'];
  /** The tokens that LOCK FORCE removed, by key. */
  forced: NameMap<Token> | undefined;
  endsLease: boolean;
}

/** A transaction may remove thousands of locks: its events are searched once. */
let searched: Findings | undefined;

function search({ events }: AppliedTransaction): Findings {
  if (searched?.events === events) return searched;
  searched = { events, forced: undefined, endsLease: false };
  for (const event of events) {
    if (event.kind === 'lease-ended') searched.endsLease = true;
    if (event.kind !== 'door' || event.door !== REDIS_PROTOCOL) continue;
    const payload = event.payload as RedisEvent;
    if (payload.kind !== 'forced') continue;
    searched.forced ??= new NameMap();
    searched.forced.set(payload.key, payload.token);
  }
  return searched;
}

const isEquality = (word: ByteString): boolean => /^IFD?EQ$/i.test(word);

/** A script may remove thousands of locks: its arguments are then searched through an index. */
const SEARCHED_MAX = 32;
const argumentIndexes = new WeakMap<Words, NameMap<true>>();

function hasArgument(argv: Words, from: number, wanted: ByteString): boolean {
  if (argv.length <= SEARCHED_MAX) return argv.includes(wanted, from);
  let index = argumentIndexes.get(argv);
  if (index === undefined) {
    index = new NameMap();
    for (const word of argv.slice(from)) index.set(word, true);
    argumentIndexes.set(argv, index);
  }
  return index.has(wanted);
}

const WATCHED: Words = [];
const execIndexes = new WeakMap<object, NameMap<Words[]>>();

/** Indexes an EXEC's commands by each of their arguments, and `WATCHED` by each watched key. */
function commandsByKey(args: object): NameMap<Words[]> {
  const known = execIndexes.get(args);
  if (known !== undefined) return known;
  const index = new NameMap<Words[]>();
  const add = (key: ByteString, argv: Words): void => {
    const commands = index.get(key);
    if (commands === undefined) index.set(key, [argv]);
    else if (commands.length < SEARCHED_MAX) commands.push(argv);
  };
  const [locks, , exec] = (Array.isArray(args) ? args : [[], [], args]) as [Keys, [], Exec?];
  for (const { key } of [...locks, ...(exec?.watched ?? [])]) add(key, WATCHED);
  for (const { argv } of exec?.commands ?? []) for (const word of argv) add(word, argv);
  execIndexes.set(args, index);
  return index;
}
