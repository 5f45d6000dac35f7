import type { Mutant } from '../mutant.ts';

const WRITES = 'packages/state-machine/src/bridge/bridge-writes.ts';
const PROCEDURES = 'packages/state-machine/src/bridge/procedures.ts';
const TURNS = 'packages/state-machine/src/bridge/turns.ts';
const ETCD_CLAIMS = 'packages/adapter-etcd/src/state/locks/bridge-claims.ts';
const ZOOKEEPER_CLAIMS = 'packages/adapter-zookeeper/src/state/locks/bridge-claims.ts';
const ZOOKEEPER_RECIPES = 'packages/adapter-zookeeper/src/state/locks/bridge-recipes.ts';

/** Locks that clients of several protocols share. */
export const BRIDGE: readonly Mutant[] = [
  {
    name: 'mirror-hidden-from-kazoo',
    title: "kazoo does not take a bridged lock's mirror for a contender",
    killedBy: ['OneHolder'],
    edits: [
      { file: ZOOKEEPER_RECIPES, find: '}__lock__$', replace: '}__rlock__$' },
      { file: ZOOKEEPER_RECIPES, find: '{10}__lock__', replace: '{10}__rlock__' },
    ],
  },
  {
    name: 'mirror-can-be-changed',
    title: 'a client can change or delete the mirror of a contender',
    edits: [
      {
        file: WRITES,
        find: 'this.#refuse(change, change.key, Cause.Mirror);',
        replace: '',
      },
    ],
  },
  {
    name: 'waiter-leaves-its-mirrors',
    title: 'a waiter that gives up stays in the queue of a bridged lock',
    edits: [
      {
        file: WRITES,
        find: 'if (contender !== undefined && !isWaiting) dequeue(tx, lock, contender);',
        replace: '',
      },
    ],
  },
  {
    name: 'pollers-get-no-turn',
    title: 'a refused attempt at a bridged lock queues no turn',
    edits: [
      {
        file: WRITES,
        find: 'queueTurn(tx, lockPlace, this.#claimantAt(lockPlace), mayBeRelease)',
        replace: 'undefined',
      },
    ],
  },
  {
    name: 'fastest-poller-wins',
    scenario: 'bridge-only',
    title: 'any poller can take the turn of another',
    killedBy: ['PollersGetTurns'],
    edits: [
      {
        file: TURNS,
        find: 'return isNew ||',
        replace: 'if (claimant !== ANYONE) return undefined; return isNew ||',
      },
    ],
  },
  {
    name: 'bound-with-two-holders',
    title: 'a lock is bridged while clients of two protocols hold it',
    edits: [{ file: PROCEDURES, find: 'former.place !== one.place ||', replace: '' }],
  },
  {
    name: 'removed-under-a-poller',
    title: 'a bridge is removed while a client polls for the held lock',
    scenario: 'varied-bridge',
    killedBy: ['OneHolder'],
    edits: [
      {
        file: PROCEDURES,
        find: 'if (used.length < 2) continue;',
        replace: 'if (used.length > 0) continue;',
      },
    ],
  },
  {
    name: 'missed-turn-stays-closed',
    title: 'slow pollers miss one turn after another, and the lock stays free',
    scenario: 'varied-bridge',
    killedBy: ['FreeLockGranted'],
    edits: [
      {
        file: TURNS,
        find: 'if (nextInLine(tx, lock)?.role !== Role.Turn) { dequeue(tx, lock, turn);',
        replace: 'if (!turn.isOpen) { dequeue(tx, lock, turn);',
      },
    ],
  },
  {
    name: 'unknown-node-ignored',
    title: 'a ZooKeeper node with an unknown name holds beside the queue',
    scenario: 'varied-bridge',
    killedBy: ['OneHolder'],
    edits: [
      {
        file: ZOOKEEPER_CLAIMS,
        find: 'if (unserved !== undefined) tx.bridge.reject(unserved);',
        replace: 'if (unserved !== undefined) return operation;',
      },
    ],
  },
  {
    name: 'single-etcd-key-ignored',
    title: 'a lock in the etcd key of the bridged name holds beside the queue',
    scenario: 'varied-bridge',
    killedBy: ['OneHolder'],
    edits: [
      {
        file: ETCD_CLAIMS,
        find: 'isContender ? undefined : claimOf(own, key, CAUSE.atName)',
        replace: 'undefined',
      },
    ],
  },
  {
    name: 'bound-over-two-recipes',
    scenario: 'bridge-only',
    title: 'a lock is bridged while Curator and kazoo both hold it',
    killedBy: ['OneHolder'],
    edits: [{ file: PROCEDURES, find: 'former.recipe !== one.recipe', replace: 'false' }],
  },
  {
    name: 'kazoo-waits-for-its-mirror',
    title: "kazoo's own mirror gets the name that kazoo 2.8 waits for",
    scenario: 'varied-bridge',
    killedBy: ['FirstComeFirstServed'],
    edits: [
      {
        file: ZOOKEEPER_RECIPES,
        find: 'number < lastKazoo && !seenByKazoo.has(number)',
        replace: 'number <= lastKazoo',
      },
    ],
  },
];
