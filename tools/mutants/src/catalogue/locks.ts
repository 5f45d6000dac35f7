import type { Mutant } from '../mutant.ts';

const RECORDS = 'packages/state-machine/src/transaction/record-writes.ts';
const WAITER = 'packages/state-machine/src/lock/lock-waiter.ts';
const LIFETIMES = 'packages/state-machine/src/lock/lock-lifetimes.ts';
const TABLE = 'packages/state-machine/src/lock/lock-table.ts';
const OPEN_CALLS = 'packages/adapter-redis/src/session/open-calls.ts';
const FENCE = 'packages/adapter-redis/src/state/fence.ts';

/** Locks, waiters, tokens and fences. */
export const LOCKS: readonly Mutant[] = [
  {
    name: 'token-from-clock',
    title: 'the fencing token is the time of the grant',
    edits: [
      {
        file: RECORDS,
        find: 'makeRecord(plain, value, token, revision, 1, token, lease, deadline);',
        replace: 'makeRecord(plain, value, token, revision, 1, tx.time, lease, deadline);',
      },
    ],
  },
  {
    name: 'two-waiters-woken',
    title: 'a lock is handed to the next waiter while it is held',
    edits: [
      {
        file: WAITER,
        find: 'if (tx.get(keyspace, name) !== undefined) return undefined;',
        replace: '',
      },
    ],
  },
  {
    name: 'waiter-of-dead-incarnation',
    title: 'a lock is handed to a waiter whose process is gone',
    edits: [
      {
        file: 'packages/state-machine/src/system/incarnation.ts',
        find:
          'for (const waiter of queues.ofIncarnations(member, below)) ' +
          'tx.removeWaiter(waiter.id);',
        replace: '',
      },
    ],
  },
  {
    name: 'waiter-not-served',
    title: 'a lock that is freed by expiry wakes nobody',
    edits: [
      {
        file: 'packages/state-machine/src/apply/entry-applier.ts',
        find: 'else tx.waiterWrites.expire(subject); tx.finish(false);',
        replace: 'else tx.waiterWrites.expire(subject); tx.waiterWrites.forget();',
      },
    ],
  },
  {
    name: 'fence-accepts-stale',
    title: 'a resource accepts a token below the highest it has seen',
    scenario: 'cut-off',
    killedBy: ['GuardedWrite'],
    edits: [{ file: FENCE, find: 'if (token < highest) {', replace: 'if (token < 0) {' }],
  },
  {
    name: 'guard-not-compared',
    title: 'GUARD is content when somebody holds the lock',
    edits: [
      {
        file: 'packages/adapter-redis/src/commands/guard.ts',
        find: 'if (current === token) return;',
        replace: 'if (current !== undefined) return;',
      },
    ],
  },
  {
    name: 'late-acquire-resets',
    scenario: 'lagging-member',
    title: 'a late ACQUIRE sets the time and the connection of a lock',
    killedBy: ['ConfirmedStands'],
    edits: [
      {
        file: TABLE,
        find: 'const isUnordered = mayBeLate(tx, keyspace, name, request.sender);',
        replace: 'const isUnordered = false;',
      },
    ],
  },
  {
    name: 'late-extend-shortens',
    scenario: 'lagging-member',
    title: 'a late EXTEND shortens a lock',
    killedBy: ['ConfirmedStands'],
    edits: [
      {
        file: TABLE,
        find: 'if (mayBeLate(tx, keyspace, name, sender)) extendLifetimes',
        replace: 'if (false) extendLifetimes',
      },
    ],
  },
  {
    name: 'late-share-shortens',
    scenario: 'lagging-member',
    title: 'a late request shortens a share',
    killedBy: ['ConfirmedStands'],
    edits: [
      {
        file: 'packages/state-machine/src/lock/lock-sharing.ts',
        find: 'former.deadline > sharer.deadline ? former : sharer',
        replace: 'false ? former : sharer',
      },
    ],
  },
  {
    name: 'grantee-never-late',
    scenario: 'lagging-member',
    title: 'the connection that got a lock may shorten it after another has extended it',
    killedBy: ['ConfirmedStands'],
    edits: [
      {
        file: LIFETIMES,
        find: '|| reader.lockNote(keyspace, name)?.lifetimes !== undefined',
        replace: '',
      },
    ],
  },
  {
    name: 'lock-ends-with-first-lease',
    scenario: 'lagging-member',
    title: 'a lock ends with one connection although another was promised it',
    killedBy: ['ConfirmedStands'],
    edits: [
      {
        file: 'packages/adapter-redis/src/state/lock-delay.ts',
        find: 'if (outliveLease(tx, keyspace, key, handle)) continue;',
        replace: '',
      },
    ],
  },
  {
    name: 'late-waiter-replaces',
    scenario: 'lagging-member',
    title: 'a late request puts a live one out of the queue',
    killedBy: ['ConfirmedStands'],
    edits: [
      {
        file: TABLE,
        find: 'const joins = former !== undefined && request.sender !== undefined;',
        replace: 'const joins = false;',
      },
    ],
  },
  {
    name: 'give-back-unconditional',
    scenario: 'lagging-member',
    title: 'a member gives back a lock that its owner has asked for again',
    killedBy: ['ConfirmedStands'],
    edits: [
      {
        file: 'packages/adapter-redis/src/commands/lock/lock.ts',
        find: 'tx.principal === MEMBER && isWantedAgain(tx, keyspace, argv[2]!)',
        replace: 'false',
      },
    ],
  },
  {
    name: 'subscription-confirmed-early',
    scenario: 'lagging-member',
    title: 'SUBSCRIBE is confirmed before the other members can count it',
    killedBy: ['SubscriptionCounts'],
    edits: [
      {
        file: OPEN_CALLS,
        find: "call.isWithheld = this.hasAnnounced && session.mode !== 'sentinel';",
        replace: '',
      },
    ],
  },
  {
    name: 'subscribers-counted-stale',
    scenario: 'lagging-member',
    title: 'PUBSUB NUMSUB is answered without a read index',
    killedBy: ['SubscriptionCounts'],
    edits: [
      {
        file: 'packages/adapter-redis/src/session/preconditions.ts',
        find: 'return mayAsk && this.#awaitsSubscribers(spec);',
        replace: 'return false;',
      },
    ],
  },
];
