import { type ByteString, NameMap, type Token } from '@lockstep/model';
import {
  type AppliedTransaction,
  type ChangeEvent,
  ForcedRelease,
  JOINT_ENDED,
} from '@lockstep/state-machine';
import type { CommandSpec, RemovalRule, RemovedLock } from '../../state/command.ts';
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

/** The command table, by lower-case name. */
export type Rows = ReadonlyMap<string, CommandSpec>;

/** `disconnect`: the connection of a SESSION lock ended. `unlock`: by the admin port. */
export type Loss = Removal | 'disconnect' | 'expire' | 'unlock';

/** How a holder lost its lock, for LOCK HISTORY and for the inspector. */
export function lossOf(
  rows: Rows,
  transaction: AppliedTransaction,
  event: ChangeEvent,
  owner: ByteString,
): Loss {
  const found = transaction.events.length > 1 ? search(transaction) : undefined;
  const followsEtcd = found?.followers?.has(event.key);
  if (found?.endsLease && !followsEtcd) return 'disconnect';
  if (transaction.args instanceof ForcedRelease) return 'unlock';
  if (transaction.origin === 0) return 'expire';
  if (followsEtcd) return 'release';
  const { key, record, previous } = event;
  const removal = removalOf(rows, transaction, { key, owner, token: previous!.token });
  return removal ?? (record ? 'overwrite' : 'delete');
}

/**
 * Whether the request deleted or renewed the key only if it had this owner. WATCH, and a SET of the
 * same value, are also how programs update a session.
 */
export function checksOwner(
  rows: Rows,
  { args }: AppliedTransaction,
  { key, record, previous }: ChangeEvent,
  owner: ByteString,
): boolean {
  const { token } = previous!;
  if (typeof args !== 'object' || args === null || (record && record.token !== token)) return false;
  const commands = 'argv' in args ? [args.argv as Words] : (commandsByKey(args).get(key) ?? []);
  return commands.some((argv) => {
    if (argv === WATCHED) return false;
    const checks = rowOf(rows, argv)?.checksOwner?.(argv);
    return checks ?? removalBy(rows, argv, { key, owner, token }) === 'release';
  });
}

function removalOf(
  rows: Rows,
  transaction: AppliedTransaction,
  lock: RemovedLock,
): Removal | undefined {
  const { args, events } = transaction;
  if (events.length > 1 && search(transaction).forced?.get(lock.key) === lock.token) return 'force';
  if (typeof args !== 'object' || args === null) return undefined;
  if ('argv' in args) return removalBy(rows, args.argv as Words, lock);
  for (const argv of commandsByKey(args).get(lock.key) ?? []) {
    const removal = argv === WATCHED ? 'release' : removalBy(rows, argv, lock);
    if (removal !== undefined) return removal;
  }
  return undefined;
}

/** A GUARD may lack its inner command. */
const rowOf = (rows: Rows, [name = '']: Words): CommandSpec | undefined =>
  rows.get(name.toLowerCase());

function removalBy(rows: Rows, argv: Words, lock: RemovedLock): Removal | undefined {
  const row = rowOf(rows, argv);
  const own = row?.removal?.(argv, lock);
  return own ?? (row?.wraps && removalBy(rows, argv.slice(row.wraps(argv)), lock));
}

/** For a command that has the owner among the arguments after its key. */
export const ownerAfterKey: RemovalRule = (argv, { owner }) =>
  hasArgument(argv, 2, owner) ? 'release' : undefined;

/** For a script or function that gets the owner among the arguments after its keys. */
export const ownerAfterKeys: RemovalRule = (argv, { owner }) =>
  hasArgument(argv, 3 + Number(argv[2]), owner) ? 'release' : undefined;

interface Findings {
  readonly events: AppliedTransaction['events'];
  /** The tokens that LOCK FORCE removed, by key. */
  forced: NameMap<Token> | undefined;
  /** The joint holds that ended with their etcd key. */
  followers: NameMap<true> | undefined;
  endsLease: boolean;
}

/** A transaction may remove thousands of locks: its events are searched once. */
let searched: Findings | undefined;

function search({ events }: AppliedTransaction): Findings {
  if (searched?.events === events) return searched;
  searched = { events, forced: undefined, followers: undefined, endsLease: false };
  for (const event of events) {
    if (event.kind === 'lease-ended') searched.endsLease = true;
    if (event.kind !== 'adapter') continue;
    if (event.protocol === JOINT_ENDED) {
      searched.followers ??= new NameMap();
      searched.followers.set(event.payload as ByteString, true);
    }
    if (event.protocol !== REDIS_PROTOCOL) continue;
    const payload = event.payload as RedisEvent;
    if (payload.kind !== 'forced') continue;
    searched.forced ??= new NameMap();
    searched.forced.set(payload.key, payload.token);
  }
  return searched;
}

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
