import { DEFAULT_BUDGET } from '@lockstep/lua';
import {
  BinaryReader,
  BinaryWriter,
  type ByteString,
  decodeCommand,
  LeaseKind,
  type Principal,
  ProcedureFamily,
  type Token,
  writeCommandHead,
} from '@lockstep/model';
import { SINCE } from '@lockstep/model/internal';
import {
  type Extension,
  FENCED_WRITE,
  isClosed,
  type Lease,
  type Procedure,
  type Transaction,
} from '@lockstep/state-machine';
import { tenantsExtension } from '@lockstep/tenants';
import { userKeyspace } from '../acl/user-table.ts';
import { popWaiterKinds } from '../commands/blocking.ts';
import { blockingListPops } from '../commands/blocking-list.ts';
import { blockingSortedSetPops } from '../commands/blocking-sorted-set.ts';
import { resolveCommand } from '../commands/command-table.ts';
import { streamReaders } from '../commands/stream-read.ts';
import { absentWatchers, watchAbsent } from '../state/absent-watch.ts';
import { collectionKeyspace, elementKeyspaces, freeDropped } from '../state/collections.ts';
import type { ClientIdentity } from '../state/command.ts';
import { futureTokens } from '../state/fence.ts';
import { accessKeyspace, forwardingKeyspace, isForwarding } from '../state/forwarding.ts';
import {
  evaluatedScriptsMax,
  functionKeyspace,
  keyspaceOf,
  lockQueueMax,
  redisKeyspaces,
  scriptKeyspace,
  scriptUseKeyspace,
} from '../state/keyspaces.ts';
import { lockDelay, loseSessionLocks } from '../state/lock-delay.ts';
import { connectionLease, sessionLockTtl } from '../state/lock-session.ts';
import { redisPlaces } from '../state/locks/bridge.ts';
import { notifyKeyspaceEvents, REDIS_PROTOCOL } from '../state/notification.ts';
import {
  announceSubscriptions,
  endSubscriptions,
  isSubscriptionLease,
  subscriptionKeyspace,
} from '../state/subscription-table.ts';
import { reportedVersion } from '../state/version.ts';
import { fenceKeySuffix } from '../state/virtual-token.ts';
import type { WatchedKey } from '../state/watched-key.ts';
import type { Request } from '../wire/codec.ts';
import { OUT_OF_MEMORY } from '../wire/errors.ts';
import { error, NULL_ARRAY, type Reply } from '../wire/reply.ts';
import { runAttempts } from './bridge-attempts.ts';
import { CommandExecution, type CommandWatcher, runCommand } from './execution.ts';
import { forcedRelease } from './forced-release.ts';
import { forwardingCopy, forwardingStep } from './forwarding.ts';
import { isRefusedWhenFull } from './out-of-space.ts';
import {
  type LocalStep,
  type QueuedCommand,
  readLocalSteps,
  runQueued,
  writeLocalSteps,
} from './queued-commands.ts';
import { StrictAttempts } from './strict-attempts.ts';
import { loggedExecution } from './tracked-execution.ts';

/** A command in the log: a short header, then the client's arguments. */
export interface CommandArguments {
  readonly db: number;
  readonly client: ClientIdentity | undefined;
  readonly argv: readonly ByteString[];
}

export interface TransactionArguments {
  readonly client: ClientIdentity | undefined;
  readonly watched: readonly WatchedKey[];
  /** Ids of the waiters on absent watched keys. Each stays queued until one of its keys changes. */
  readonly posted?: readonly number[] | undefined;
  readonly commands: readonly QueuedCommand[];
  readonly turns?: readonly LocalStep[];
}

interface HeldLock {
  readonly db: number;
  readonly key: ByteString;
  readonly token: Token;
}

export interface CommandOrigin {
  readonly principal: Principal;
  readonly db: number;
  readonly client: ClientIdentity | undefined;
}

const ProcedureNumber = {
  command: ProcedureFamily.Redis,
  read: ProcedureFamily.Redis + 1,
  transaction: ProcedureFamily.Redis + 2,
  endConnection: ProcedureFamily.Redis + 3,
  // Then come `watchAbsent`, `announceSubscriptions`, `forcedRelease` and two of forwarding.
} as const;
const VERSION = 1;
/** The transaction version that also carries `locks`, `posted` and `turns`. */
const UNDER_LOCKS = 2;
const NO_CLIENT = 0;
const HAS_CLIENT = 1;
const HAS_LIBRARY = 2;
/** Precedes HAS_CLIENT or HAS_LIBRARY. */
const IS_TRACKED = 3;
/** Precedes all other tags. */
const MAY_NOT_ADMINISTER = 4;

function writeClient(writer: BinaryWriter, client: ClientIdentity | undefined): void {
  if (client === undefined) {
    writer.u8(NO_CLIENT);
    return;
  }
  const { id, address, library } = client;
  if (client.mayAdminister === false) writer.u8(MAY_NOT_ADMINISTER);
  if (client.tracked === true) writer.u8(IS_TRACKED);
  writer
    .u8(library === undefined ? HAS_CLIENT : HAS_LIBRARY)
    .f64(id)
    .byteString(address);
  if (library !== undefined) writer.byteString(library);
}

function readClient(reader: BinaryReader): ClientIdentity | undefined {
  const kind = reader.u8();
  if (kind === NO_CLIENT) return undefined;
  if (kind !== MAY_NOT_ADMINISTER) return readTracked(reader, kind);
  return { ...readTracked(reader, reader.u8()), mayAdminister: false };
}

function readTracked(reader: BinaryReader, kind: number): ClientIdentity {
  if (kind === IS_TRACKED) return { ...readIdentity(reader, reader.u8()), tracked: true };
  return readIdentity(reader, kind);
}

function readIdentity(reader: BinaryReader, kind: number): ClientIdentity {
  const client = { id: reader.f64(), address: reader.byteString() };
  return kind === HAS_LIBRARY ? { ...client, library: reader.byteString() } : client;
}

function readArgv(reader: BinaryReader): ByteString[] {
  const argv: ByteString[] = [];
  for (let left = reader.varint(); left > 0; left--) argv.push(reader.byteString());
  return argv;
}

function writeArgv(writer: BinaryWriter, argv: readonly ByteString[]): void {
  writer.varint(argv.length);
  for (const argument of argv) writer.byteString(argument);
}

/** One command, straight from the request's bytes. The caller owns the result. */
export function encodeRequest(
  writer: BinaryWriter,
  readOnly: boolean,
  { principal, db, client }: CommandOrigin,
  request: Request,
): Uint8Array {
  const procedure = readOnly ? ProcedureNumber.read : ProcedureNumber.command;
  writeCommandHead(writer, procedure, VERSION, principal);
  writeClient(writer.u8(db), client);
  request.writeTo(writer);
  return writer.cut();
}

/** Encodes a command that the server builds or rewrites itself. */
export function encodeWords(
  writer: BinaryWriter,
  { principal, db, client }: CommandOrigin,
  argv: readonly ByteString[],
): Uint8Array {
  writeCommandHead(writer, ProcedureNumber.command, VERSION, principal);
  writeClient(writer.u8(db), client);
  writeArgv(writer, argv);
  return writer.cut();
}

export function encodeTransaction(
  writer: BinaryWriter,
  principal: Principal,
  args: TransactionArguments,
): Uint8Array {
  const locks = args.watched.filter(({ token }) => token !== undefined);
  const keys = args.watched.filter(({ token }) => token === undefined);
  const { posted = [], turns = [] } = args;
  const version = locks.length + posted.length + turns.length === 0 ? VERSION : UNDER_LOCKS;
  writeCommandHead(writer, ProcedureNumber.transaction, version, principal);
  if (version === UNDER_LOCKS) writer.varint(locks.length);
  for (const { db, key, token } of locks) writer.u8(db).byteString(key).varint(token!);
  if (version === UNDER_LOCKS) writer.varint(posted.length);
  for (const waiter of posted) writer.varint(waiter);
  if (version === UNDER_LOCKS) writeLocalSteps(writer, turns);
  writeClient(writer, args.client);
  writer.varint(keys.length);
  for (const { db, key, revision } of keys) writer.u8(db).byteString(key).varint(revision);
  writer.varint(args.commands.length);
  for (const { db, argv } of args.commands) writeArgv(writer.u8(db), argv);
  return writer.cut();
}

/** Ends the lease of a connection with its SESSION locks. */
export function encodeEndConnection(connection: number): Uint8Array {
  return writeCommandHead(new BinaryWriter(24), ProcedureNumber.endConnection, VERSION)
    .f64(connection)
    .copy();
}

function decodeArguments(reader: BinaryReader): CommandArguments {
  return { db: reader.u8(), client: readClient(reader), argv: readArgv(reader) };
}

/** The client's arguments in an encoded `redis.command` or `redis.read`. */
export function commandWords(command: Uint8Array): readonly ByteString[] {
  return decodeArguments(new BinaryReader(decodeCommand(command).args)).argv;
}

function runOne(
  tx: Transaction,
  { db, client, argv }: CommandArguments,
  watcher?: CommandWatcher,
): Reply {
  const { time, wall, principal } = tx;
  const options = { reader: tx, tx, time, wall, principal, db, client, watcher };
  return runCommand(loggedExecution(options), argv);
}

/** Runs commands while any name is bridged. */
function runBridged(
  tx: Transaction,
  commands: readonly QueuedCommand[],
  run: (watcher?: CommandWatcher) => Reply[],
): Reply[] {
  const attempts = new StrictAttempts(tx);
  const watched = (): Reply[] => run(attempts);
  return tx.bridge?.isStrict ? attempts.run(commands, watched) : runAttempts(tx, commands, watched);
}

const runOneBridged = (tx: Transaction, args: CommandArguments): Reply =>
  runBridged(tx, [args], (watcher) => [runOne(tx, args, watcher)])[0]!;

const FORWARDED = error('ERR Lockstep takes no Redis writes while it forwards to another Redis');

const command: Procedure<CommandArguments, Reply> = {
  id: ProcedureNumber.command,
  version: VERSION,
  name: 'redis.command',
  readOnly: false,
  decode: decodeArguments,
  run(tx, args) {
    if (isForwarding(tx)) return FORWARDED;
    const reply = tx.bridge?.isActive ? runOneBridged(tx, args) : runOne(tx, args);
    freeDropped(tx);
    return reply;
  },
};

/** A read that follows a pending write of its connection, and so runs in log order. */
const read: Procedure<CommandArguments, Reply> = {
  id: ProcedureNumber.read,
  version: VERSION,
  name: 'redis.read',
  readOnly: true,
  decode: decodeArguments,
  run: runOne,
};

function addsData(tx: Transaction, { db, argv }: QueuedCommand): boolean {
  const spec = resolveCommand(argv, tx.featureLevel);
  return 'flags' in spec && isRefusedWhenFull(tx, db, spec, argv);
}

/** EXEC. Returns null if a watched key changed, otherwise each command's reply or error. */
const transaction: Procedure<TransactionArguments, Reply> = {
  id: ProcedureNumber.transaction,
  version: VERSION,
  name: 'redis.transaction',
  readOnly: false,
  decode(reader) {
    const client = readClient(reader);
    const watched: WatchedKey[] = [];
    for (let left = reader.varint(); left > 0; left--) {
      watched.push({ db: reader.u8(), key: reader.byteString(), revision: reader.varint() });
    }
    const commands: QueuedCommand[] = [];
    for (let left = reader.varint(); left > 0; left--) {
      commands.push({ db: reader.u8(), argv: readArgv(reader) });
    }
    return { client, watched, commands };
  },
  run(tx, { client, watched, commands, turns }) {
    if (isForwarding(tx)) return FORWARDED;
    for (const { db, key, revision } of watched) {
      if ((tx.get(keyspaceOf(db), key)?.modRevision ?? 0) !== revision) return NULL_ARRAY;
    }
    if (tx.outOfSpace && commands.some((queued) => addsData(tx, queued))) {
      return error(`EXECABORT Transaction discarded because of: ${OUT_OF_MEMORY}`);
    }
    const { time, wall, principal } = tx;
    const allowance = { ...DEFAULT_BUDGET };
    const options = { reader: tx, tx, time, wall, principal, client, nested: true, allowance };
    const run = (watcher?: CommandWatcher): Reply[] =>
      runQueued({ ...options, watcher }, commands, turns);
    const replies = tx.bridge?.isActive ? runBridged(tx, commands, run) : run();
    freeDropped(tx);
    return replies;
  },
};

/** EXEC that also returns null if a lock lost its token or a `posted` waiter has left. */
const transactionUnderLocks: Procedure<
  readonly [locks: readonly HeldLock[], posted: readonly number[], args: TransactionArguments],
  Reply
> = {
  id: ProcedureNumber.transaction,
  version: UNDER_LOCKS,
  since: SINCE.redisCommands,
  name: 'redis.transaction',
  readOnly: false,
  decode(reader) {
    const locks: HeldLock[] = [];
    for (let left = reader.varint(); left > 0; left--) {
      locks.push({ db: reader.u8(), key: reader.byteString(), token: reader.varint() });
    }
    const posted: number[] = [];
    for (let left = reader.varint(); left > 0; left--) posted.push(reader.varint());
    const turns = readLocalSteps(reader);
    return [locks, posted, { ...transaction.decode(reader), turns }];
  },
  run(tx, [locks, posted, args]) {
    const stood = posted.map((waiter) => tx.removeWaiter(waiter));
    if (stood.includes(false)) return NULL_ARRAY;
    const isHeld = ({ db, key, token }: HeldLock) =>
      tx.get(keyspaceOf(db), key)?.token === token && !isClosed(tx, keyspaceOf(db), key);
    if (!locks.every(isHeld)) {
      tx.emit(FENCED_WRITE, REDIS_PROTOCOL);
      return NULL_ARRAY;
    }
    for (const { db, key } of locks) tx.bridge?.renews?.(keyspaceOf(db), key);
    return transaction.run(tx, args);
  },
};

const endConnection: Procedure<number, boolean> = {
  id: ProcedureNumber.endConnection,
  version: VERSION,
  name: 'redis.endConnection',
  readOnly: false,
  decode: (reader) => reader.f64(),
  run(tx, connection) {
    const lease = connectionLease(tx, connection);
    if (lease !== undefined) tx.revokeLease(lease.handle);
    return lease !== undefined;
  },
};

function endLease(tx: Transaction, lease: Lease): void {
  if (isSubscriptionLease(lease)) endSubscriptions(tx, lease);
  else loseSessionLocks(tx, lease);
}

const blockingPops = new Map([...blockingListPops, ...blockingSortedSetPops]);

export const redisExtension: Extension = {
  name: 'redis',
  uses: [tenantsExtension],
  keyspaces: [
    ...redisKeyspaces,
    scriptKeyspace,
    ...elementKeyspaces,
    collectionKeyspace,
    functionKeyspace,
    userKeyspace,
    scriptUseKeyspace,
    subscriptionKeyspace,
    forwardingKeyspace,
    accessKeyspace,
  ],
  procedures: [
    command,
    read,
    transaction,
    transactionUnderLocks,
    endConnection,
    watchAbsent,
    announceSubscriptions,
    forcedRelease,
    forwardingStep,
    forwardingCopy,
  ],
  waiters: [
    ...popWaiterKinds(blockingPops, (tx, db) => {
      const { time, wall, principal } = tx;
      return new CommandExecution({ reader: tx, tx, time, wall, principal, db, nested: true });
    }),
    streamReaders,
    absentWatchers,
  ],
  options: [
    notifyKeyspaceEvents,
    lockQueueMax,
    evaluatedScriptsMax,
    sessionLockTtl,
    fenceKeySuffix,
    lockDelay,
    reportedVersion,
    futureTokens,
  ],
  places: redisPlaces,
  leaseKinds: [
    { kind: LeaseKind.RedisConnection, graceAfterElection: false, endsWithIncarnation: true },
  ],
  leaseEnded: new Map([[LeaseKind.RedisConnection, endLease]]),
};
