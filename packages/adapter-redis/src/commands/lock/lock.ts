import { type ByteString, NO_LEASE, probe, SINCE, type Token } from '@lockstep/model';
import {
  acquireLock,
  cancelLockWaiters,
  extendLock,
  forceLock,
  isOwner,
  isTied,
  type LockGrant,
  lockInfo,
  lockQueue,
  REQUESTS_PER_OWNER_MAX,
  releaseLock,
  type Sender,
  type Transaction,
} from '@lockstep/state-machine';
import { MEMBER } from '../../acl/user-table.ts';
import type { ClientSession, SessionCommand } from '../../local/client-session.ts';
import { isNoAbsentWatcher } from '../../state/absent-watch.ts';
import type { Execution } from '../../state/command.ts';
import { heldLock, namedFence, parseToken } from '../../state/fence.ts';
import { keyspaceOf, lockQueueMax } from '../../state/keyspaces.ts';
import {
  decodeLockDetails,
  encodeLockDetails,
  lockClientId,
  openConnectionLease,
} from '../../state/lock-session.ts';
import { noteUseAsLock } from '../../state/locks/value-use.ts';
import {
  audit,
  type ForcedEvent,
  type QueuedEvent,
  REDIS_PROTOCOL,
} from '../../state/notification.ts';
import type { RedisKeyspace, RedisRecord } from '../../state/value.ts';
import { lockOfVirtualKey } from '../../state/virtual-token.ts';
import { getText, spendOnQueue, writing } from '../../values/access.ts';
import { absoluteExpiryMs, millisecondsLeft } from '../../values/expiry.ts';
import { type AcquireOptions, parseAcquire, parseTtl } from '../../values/lock-options.ts';
import { memberValue } from '../../values/members.ts';
import { CommandError, NOT_POSITIVE, SYNTAX_ERROR, WRONG_TYPE } from '../../wire/errors.ts';
import { requireInteger } from '../../wire/integer.ts';
import { keyword } from '../../wire/keyword.ts';
import type { Reply } from '../../wire/reply.ts';
import {
  container,
  type Effects,
  FOR_LOCKS,
  family,
  GROW,
  keysAt,
  noKeys,
  oneKey,
  READ,
  READ_FAST,
  SUBCOMMAND_KEY,
  WRITE_FAST,
} from '../row.ts';
import { forcedDelay, setDelay } from './delay.ts';
import { lockFences } from './fences.ts';
import { lockHistory } from './history.ts';
import { etcdLoginRefusal, jointClaimOf, turn } from './joint.ts';
import { listLocks } from './list.ts';
import { lockWatch } from './watch.ts';

/** Steps per waiter that is decoded, and per holder of a shared lock that is rewritten. */
const CLAIM_STEPS = 25;
const SHARER_WRITTEN_STEPS = 15;
const LIFETIME_STEPS = 15;

function spendOnSharers(execution: Execution, key: ByteString, stepsEach: number): void {
  const sharers = execution.reader.lockNote(keyspaceOf(execution.db), key)?.sharers;
  if (sharers !== undefined) execution.spend(stepsEach * sharers.length);
}

/** Whether the request comes on the connection that the lock was granted to. */
function senderOf(execution: Execution, key: ByteString): Sender | undefined {
  const { reader, db, client } = execution;
  if (reader.featureLevel < SINCE.lockLifetimes) return undefined;
  const note = reader.lockNote(keyspaceOf(db), key);
  if (note === undefined || client === undefined) return 'other';
  execution.spend(LIFETIME_STEPS * (note.lifetimes?.length ?? 0));
  execution.spendBytes(note.meta.length);
  return lockClientId(note.meta) === client.id ? 'grantee' : 'other';
}

/** The token, or a map with WITHINFO. */
function grantReply(
  owner: ByteString,
  options: AcquireOptions,
  token: Token,
  queued: number,
  holds: number,
): Reply {
  if (!options.withInfo) return token;
  const ttl = options.ttlMs === 0 ? -1 : options.ttlMs;
  const items: Reply[] = ['token', token, 'owner', owner, 'ttl', ttl];
  items.push('queue', queued, 'position', 0, 'reentry', holds - 1);
  return { kind: 'map', items };
}

/** The token in a waiter's result, or in a `grantReply`. */
function grantedToken(result: LockGrant | Reply): Token | undefined {
  if (typeof result === 'number') return result;
  if (typeof result !== 'object' || result === null) return undefined;
  if ('token' in result) return result.token;
  return 'items' in result ? (result.items[1] as Token) : undefined;
}

function acquire(execution: Execution, argv: readonly ByteString[], isJoint = false): Reply {
  const options = parseAcquire(argv);
  const { client, time } = execution;
  if (options.session && client === undefined) {
    throw new CommandError('ERR SESSION needs a connection');
  }
  const tx = writing(execution);
  const keyspace = keyspaceOf(execution.db);
  const key = argv[2]!;
  const owner = argv[3]!;
  const { ttlMs, blockMs, shared, reentrant, unfair } = options;
  if (shared && tx.featureLevel < SINCE.sharedLocks) {
    throw new CommandError('ERR SHARED locks are not supported yet');
  }
  const joint = isJoint ? jointClaimOf(execution, key, options) : undefined;
  const isOwn = joint && lockInfo(tx, keyspace, key)?.owner === owner;
  if (isOwn && !isTied(tx, keyspace, key)) {
    throw new CommandError('NOHOLD this owner has the Redis lock alone; use a new owner');
  }
  spendOnSharers(execution, key, SHARER_WRITTEN_STEPS);
  spendOnQueue(execution, key, 1);
  const limit = Math.min(options.queueMax, tx.option(lockQueueMax));
  const deadline = blockMs === undefined || blockMs === 0 ? 0 : time + blockMs;
  const waits = blockMs !== undefined && !execution.nested;
  const outcome = acquireLock(tx, keyspace, key, {
    owner,
    ttlMs,
    lease: NO_LEASE,
    openLease: options.session ? () => openConnectionLease(tx, client!.id) : undefined,
    meta: encodeLockDetails({ meta: options.meta, client }),
    shared,
    reentrant,
    unfair,
    joint,
    sender: senderOf(execution, key),
    wait: waits ? { deadline, queueMax: limit } : undefined,
  });
  switch (outcome.kind) {
    case 'wrong-type':
      throw new CommandError(WRONG_TYPE);
    case 'queue-full':
      if (outcome.ofOwner) {
        throw new CommandError(
          `QUEUEFULL ${REQUESTS_PER_OWNER_MAX} connections already wait as this owner: ` +
            'give each contender an owner of its own',
        );
      }
      probe('lock queue is full');
      throw new CommandError(`QUEUEFULL lock queue limit ${limit} reached`);
    case 'held':
      return null;
    case 'queued':
      tx.emit(REDIS_PROTOCOL, {
        kind: 'queued',
        db: execution.db,
        key,
        owner,
      } satisfies QueuedEvent);
      return { kind: 'queued', waiter: outcome.waiter.id };
    case 'granted': {
      execution.notify('$', 'set', key);
      // Leave out the waiters of WATCH, which leave at the end of this transaction.
      const queued = options.withInfo
        ? tx.waiters(keyspace, key).filter(isNoAbsentWatcher).length
        : 0;
      return grantReply(owner, options, outcome.token, queued, outcome.holds);
    }
  }
}

function blocks(argv: readonly ByteString[]): boolean {
  try {
    return parseAcquire(argv).blockMs !== undefined;
  } catch (failure) {
    if (failure instanceof CommandError) return false;
    throw failure;
  }
}

/** Builds the reply, on the origin member, for a waiter that was granted the lock. */
function served(
  session: ClientSession,
  argv: readonly ByteString[],
  result: unknown,
  db: number,
): Reply {
  const { token } = result as LockGrant;
  const queued = session.server.replica.state.waiterCount(keyspaceOf(db), argv[2]!);
  return grantReply(argv[3]!, parseAcquire(argv), token, queued, 1);
}

/** Parses an optional trailing `TOKEN n`. Throws for any other arguments. */
function tokenOption(argv: readonly ByteString[], at: number): Token | undefined {
  if (argv.length === at) return undefined;
  if (argv.length !== at + 2 || keyword(argv[at]!) !== 'TOKEN') {
    throw new CommandError(SYNTAX_ERROR);
  }
  return parseToken(argv[at + 1]!);
}

/** Extracts the option `word value`, from index `at` on. It needs SINCE.lockLifetimes. */
function takeOption(
  { reader }: Execution,
  argv: readonly ByteString[],
  at: number,
  word: string,
): [value: ByteString | undefined, rest: readonly ByteString[]] {
  if (argv.length <= at || reader.featureLevel < SINCE.lockLifetimes) return [undefined, argv];
  const found = [at, at + 2].find((i) => i + 1 < argv.length && keyword(argv[i]!) === word);
  if (found === undefined) return [undefined, argv];
  return [argv[found + 1], argv.toSpliced(found, 2)];
}

/** A member releases a disconnected client's lock, unless the client has confirmed it since. */
function isWantedAgain(tx: Transaction, keyspace: RedisKeyspace, key: ByteString): boolean {
  const note = tx.lockNote(keyspace, key);
  if (note === undefined || note.askedAgain) return note !== undefined;
  if (tx.featureLevel < SINCE.lockLifetimes || note.sharers !== undefined) return false;
  // SET and PEXPIRE confirm a lock too, and leave no trace in its note.
  return tx.get(keyspace, key)!.modRevision > note.token;
}

/** LOCK RELEASE key owner [TOKEN n] [KEEP holds]. */
function release(execution: Execution, argv: readonly ByteString[]): Reply {
  const [kept, rest] = takeOption(execution, argv, 4, 'KEEP');
  const token = tokenOption(rest, 4);
  const keep = kept === undefined ? undefined : Number(requireInteger(kept));
  if (keep !== undefined && keep < 0) throw new CommandError(NOT_POSITIVE);
  const keyspace = keyspaceOf(execution.db);
  const tx = writing(execution);
  if (tx.principal === MEMBER && isWantedAgain(tx, keyspace, argv[2]!)) return 0;
  spendOnSharers(execution, argv[2]!, SHARER_WRITTEN_STEPS);
  const outcome = releaseLock(tx, keyspace, argv[2]!, argv[3]!, token, keep);
  if (outcome.kind === 'not-held') return 0;
  if (outcome.kind === 'still-held') return 2;
  // The key remains while other holders share the lock.
  if (execution.get(argv[2]!) === undefined) execution.notify('g', 'del', argv[2]!);
  return 1;
}

function extend(execution: Execution, argv: readonly ByteString[]): Reply {
  const unit = keyword(argv[4]!);
  if (unit !== 'PX' && unit !== 'EX') throw new CommandError(SYNTAX_ERROR);
  const ttlMs = parseTtl(unit, argv[5]!, 'lock|extend');
  const token = tokenOption(argv, 6);
  const keyspace = keyspaceOf(execution.db);
  const key = argv[2]!;
  spendOnSharers(execution, key, SHARER_WRITTEN_STEPS);
  const sender = senderOf(execution, key);
  if (!extendLock(writing(execution), keyspace, key, argv[3]!, ttlMs, token, sender)) return 0;
  execution.notify('g', 'expire', key);
  return 1;
}

/** LOCK TOKEN key [owner] and FENCE key [owner]. `at` is the index of the key. */
function token(at: number) {
  return (execution: Execution, argv: readonly ByteString[]): Reply => {
    if (argv.length > at + 2) throw new CommandError(SYNTAX_ERROR);
    const record = heldLock(execution, argv[at]!);
    if (record === undefined) return null;
    const owner = argv[at + 1];
    if (owner !== undefined && !isHeldBy(execution, argv[at]!, record, owner)) return null;
    noteUseAsLock(record);
    return record.token;
  };
}

/** A string lock's owner is its value. A hash or set lock is held by each field or member. */
function isHeldBy(
  execution: Execution,
  key: ByteString,
  record: RedisRecord,
  owner: ByteString,
): boolean {
  const { value } = record;
  if (value.kind === 'string') {
    spendOnSharers(execution, key, 2);
    return isOwner(execution.reader, keyspaceOf(execution.db), key, record, owner);
  }
  return value.kind !== 'list' && memberValue(execution, value, owner) !== undefined;
}

function check(execution: Execution, argv: readonly ByteString[]): Reply {
  const expected = parseToken(argv[3]!);
  return heldLock(execution, argv[2]!)?.token === expected ? 1 : 0;
}

function info(execution: Execution, argv: readonly ByteString[]): Reply {
  const key = argv[2]!;
  const record = execution.get(key);
  if (record === undefined || lockOfVirtualKey(execution.reader, key) !== undefined) return null;
  getText(execution, key);
  const lock = lockInfo(execution.reader, keyspaceOf(execution.db), key)!;
  const { meta, client } = decodeLockDetails(lock.meta);
  const held: Reply[] = ['state', 'held', 'owner', lock.owner, 'token', lock.token];
  const items = lock.holds > 0 ? held : ['state', 'closed', 'owner', null, 'token', null];
  items.push(
    'mode',
    lock.shared ? 'shared' : 'exclusive',
    'acquired-at',
    lock.acquiredWall || null,
  );
  items.push('expires-at', lock.deadline === 0 ? null : absoluteExpiryMs(execution, record));
  items.push('ttl', millisecondsLeft(execution, record), 'meta', meta);
  items.push('client-id', client?.id ?? null, 'client-addr', client?.address ?? null);
  if (execution.reader.featureLevel >= SINCE.redisLibraryName)
    items.push('lib', client?.library ?? null);
  items.push('holds', lock.holds, 'session', lock.lease === 0 ? 0 : 1);
  items.push('queue-length', lock.queueLength);
  return { kind: 'map', items };
}

function queue(execution: Execution, argv: readonly ByteString[]): Reply {
  spendOnQueue(execution, argv[2]!, CLAIM_STEPS);
  const entries = lockQueue(execution.reader, keyspaceOf(execution.db), argv[2]!);
  return entries.map(({ owner, meta, waiter }): Reply => {
    const { client } = decodeLockDetails(meta);
    return [owner, client?.id ?? null, Math.max(0, execution.time - waiter.since)];
  });
}

function cancel(execution: Execution, argv: readonly ByteString[]): Reply {
  const keyspace = keyspaceOf(execution.db);
  spendOnQueue(execution, argv[2]!, CLAIM_STEPS);
  return cancelLockWaiters(writing(execution), keyspace, argv[2]!, argv[3]!) ? 1 : 0;
}

/** LOCK FORCE key [TOKEN n] [DELAY ms]. */
function force(execution: Execution, argv: readonly ByteString[]): Reply {
  const [token, rest] = takeOption(execution, argv, 3, 'TOKEN');
  const delayMs = forcedDelay(execution, rest);
  if (token !== undefined && parseToken(token) !== execution.get(argv[2]!)?.token) return null;
  const freed = forceLock(writing(execution), keyspaceOf(execution.db), argv[2]!, delayMs);
  if (freed === 0) return null;
  const forced: ForcedEvent = { kind: 'forced', key: argv[2]!, token: freed };
  writing(execution).emit(REDIS_PROTOCOL, forced);
  audit(writing(execution), 'release lock', `redis ${argv[2]} (token ${freed})`);
  execution.notify('g', 'del', argv[2]!);
  return freed;
}

/** Only this command removes a high-water mark. Afterwards any token is accepted, however low. */
function unfence(execution: Execution, argv: readonly ByteString[]): Reply {
  const resource = namedFence(execution, argv[2]!);
  if (!writing(execution).removeFence(resource)) return 0;
  audit(writing(execution), 'remove fence', resource);
  return 1;
}

const { read, write } = family(['lock']);
const SHOWN = keysAt(SUBCOMMAND_KEY, 'RO access');
const CHANGED = keysAt(SUBCOMMAND_KEY, 'RW update');
const FOR_ADMINS = { ...FOR_LOCKS, categories: ['admin', 'lock'] } as const;

const ACQUIRING: Effects & Partial<SessionCommand> = {
  ...FOR_LOCKS,
  blocks,
  waitMs: (argv) => parseAcquire(argv).blockMs ?? 0,
  served,
  giveBack: (argv, result, revision) => {
    const token = grantedToken(result as LockGrant | Reply);
    // An older token belongs to a hold that an earlier command began.
    if (token === undefined || token !== (revision ?? token)) return undefined;
    return ['LOCK', 'RELEASE', argv[2]!, argv[3]!, 'TOKEN', String(token)];
  },
  identified: true,
};

const subcommands: readonly SessionCommand[] = [
  write('lock|release', -4, WRITE_FAST, CHANGED, 'Gives a lock back.', release, FOR_LOCKS),
  write('lock|extend', -6, WRITE_FAST, CHANGED, 'Moves the expiry of a lock one holds.', extend, {
    ...FOR_LOCKS,
    identified: true,
  }),
  read('lock|token', -3, READ_FAST, SHOWN, 'Fencing token of a lock.', token(2)),
  read('lock|check', 4, READ_FAST, SHOWN, 'Whether a token is the present one.', check),
  read('lock|info', 3, READ_FAST, SHOWN, 'What is known of a lock.', info),
  read('lock|queue', 3, READ_FAST, SHOWN, 'Who waits for a lock.', queue),
  write('lock|cancel', 4, WRITE_FAST, CHANGED, 'Leaves the queue of a lock.', cancel, FOR_LOCKS),
  write(
    'lock|force',
    -3,
    WRITE_FAST,
    keysAt(SUBCOMMAND_KEY, 'RW access update'),
    'Takes a lock away from its holder.',
    force,
    FOR_ADMINS,
  ),
  write(
    'lock|acquire',
    -5,
    [...GROW, 'blocking'],
    CHANGED,
    'Takes a lock and returns its fencing token, in a fair queue if asked to wait.',
    acquire,
    ACQUIRING,
  ),
  write(
    'lock|hold',
    -5,
    [...GROW, 'blocking', 'noscript', 'no_multi'],
    CHANGED,
    "Takes a lock, and joins etcd's lock of that name with the same token.",
    (execution, argv) => acquire(execution, argv, true),
    {
      ...ACQUIRING,
      level: SINCE.jointHolds,
      refusal: (session, argv) => etcdLoginRefusal(session, argv[2]!),
    },
  ),
  read(
    'lock|turn',
    4,
    [...READ, 'noscript', 'no_multi'],
    SHOWN,
    'What a joint hold waits for.',
    turn,
    {
      level: SINCE.jointHolds,
    },
  ),
  write(
    'lock|delay',
    4,
    WRITE_FAST,
    noKeys('closed'),
    'Keeps locks closed for a while after their holder was lost.',
    setDelay,
    { ...FOR_ADMINS, administers: true, level: SINCE.redisCommands },
  ),
  lockWatch,
  write(
    'lock|unfence',
    3,
    WRITE_FAST,
    noKeys('keys'),
    'Forgets the highest token seen for a resource.',
    unfence,
    FOR_ADMINS,
  ),
  lockFences,
  lockHistory,
  read('lock|list', -3, READ, noKeys('filtered'), 'Iterates over locks.', listLocks),
];

export const lockCommands: readonly SessionCommand[] = [
  {
    ...container('lock', ['lock'], 'Locks with fencing tokens and a fair queue.', subcommands),
    removal: (argv, { key }) => (argv[2] === key ? 'release' : undefined),
  },
  read('fence', -2, READ_FAST, oneKey('RO access'), 'Fencing token of a lock.', token(1)),
];
