import { DEFAULT_BUDGET } from '@lockstep/lua';
import { LeaseKind, SINCE } from '@lockstep/model';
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
import { futureTokens } from '../state/fence.ts';
import { accessKeyspace, forwardingKeyspace, isForwarding } from '../state/forwarding.ts';
import { idleTimeout, keepAlive } from '../state/idle-timeout.ts';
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
import { lockPrefixes } from '../state/locks/value-use.ts';
import { notifyKeyspaceEvents, REDIS_PROTOCOL } from '../state/notification.ts';
import { sentinelReplicas } from '../state/sentinel-options.ts';
import {
  announceSubscriptions,
  endSubscriptions,
  isSubscriptionLease,
  subscriptionKeyspace,
} from '../state/subscription-table.ts';
import { reportedVersion } from '../state/version.ts';
import { fenceKeySuffix } from '../state/virtual-token.ts';
import { OUT_OF_MEMORY } from '../wire/errors.ts';
import { error, NULL_ARRAY, type Reply } from '../wire/reply.ts';
import { describeCommands } from './describe.ts';
import {
  type CommandArguments,
  decodeArguments,
  decodeTransaction,
  decodeUnderLocks,
  type HeldLock,
  ProcedureNumber,
  type TransactionArguments,
  UNDER_LOCKS,
  type UnderLocks,
  VERSION,
} from './encoding.ts';
import { CommandExecution, type CommandWatcher, runCommand } from './execution.ts';
import { forcedRelease } from './forced-release.ts';
import { forwardingCopy, forwardingStep } from './forwarding.ts';
import { settingReaders } from './key-settings.ts';
import { runAttempts } from './legacy.ts';
import { isRefusedWhenFull } from './out-of-space.ts';
import { markOverwrites } from './overwrites.ts';
import { type QueuedCommand, runQueued } from './queued-commands.ts';
import { newRequestBudget } from './request-budget.ts';
import { StrictAttempts } from './strict-attempts.ts';
import { loggedExecution } from './tracked-execution.ts';

function runOne(
  tx: Transaction,
  { db, client, argv }: CommandArguments,
  watcher?: CommandWatcher,
): Reply {
  const { principal } = tx;
  const budget = newRequestBudget(tx);
  const options = { reader: tx, tx, principal, db, client, watcher, budget };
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
  return tx.bridge.isStrict ? attempts.run(commands, watched) : runAttempts(tx, commands, watched);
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
  describe: (args) => describeCommands([args]),
  run(tx, args) {
    if (isForwarding(tx)) return FORWARDED;
    const reply = tx.bridge.isActive ? runOneBridged(tx, args) : runOne(tx, args);
    markOverwrites(tx, args, reply);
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
  describe: (args) => describeCommands([args]),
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
  decode: decodeTransaction,
  describe: ({ commands }) => describeCommands(commands),
  run(tx, { client, watched, commands, turns }) {
    if (isForwarding(tx)) return FORWARDED;
    for (const { db, key, revision } of watched) {
      if ((tx.get(keyspaceOf(db), key)?.modRevision ?? 0) !== revision) return NULL_ARRAY;
    }
    if (tx.outOfSpace && commands.some((queued) => addsData(tx, queued))) {
      return error(`EXECABORT Transaction discarded because of: ${OUT_OF_MEMORY}`);
    }
    const { principal } = tx;
    const allowance = { ...DEFAULT_BUDGET };
    const options = { reader: tx, tx, principal, client, nested: true, allowance };
    const run = (watcher?: CommandWatcher): Reply[] =>
      runQueued(
        { ...options, watcher, isQueued: true, budget: newRequestBudget(tx) },
        commands,
        turns,
      );
    const replies = tx.bridge.isActive ? runBridged(tx, commands, run) : run();
    freeDropped(tx);
    return replies;
  },
};

/** EXEC that also returns null if a lock lost its token or a `posted` waiter has left. */
const transactionUnderLocks: Procedure<UnderLocks, Reply> = {
  id: ProcedureNumber.transaction,
  version: UNDER_LOCKS,
  since: SINCE.redisCommands,
  name: 'redis.transaction',
  readOnly: false,
  decode: decodeUnderLocks,
  describe: ([, , { commands }]) => describeCommands(commands),
  run(tx, [locks, posted, args]) {
    const stood = posted.map((waiter) => tx.removeWaiter(waiter));
    if (stood.includes(false)) return NULL_ARRAY;
    const isHeld = ({ db, key, token }: HeldLock) =>
      tx.get(keyspaceOf(db), key)?.token === token && !isClosed(tx, keyspaceOf(db), key);
    if (!locks.every(isHeld)) {
      tx.emit(FENCED_WRITE, REDIS_PROTOCOL);
      return NULL_ARRAY;
    }
    for (const { db, key } of locks) tx.bridge.renews(keyspaceOf(db), key);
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
      return new CommandExecution({ reader: tx, tx, principal: tx.principal, db, nested: true });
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
    idleTimeout,
    keepAlive,
    futureTokens,
    lockPrefixes,
    sentinelReplicas,
  ],
  places: redisPlaces,
  settings: settingReaders,
  leaseKinds: [
    { kind: LeaseKind.RedisConnection, graceAfterElection: false, endsWithIncarnation: true },
  ],
  leaseEnded: new Map([[LeaseKind.RedisConnection, endLease]]),
};
