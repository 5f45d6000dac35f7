import type { Mutant } from '../mutant.ts';

const WRITES = 'packages/state-machine/src/bridge/bridge-writes.ts';
const PROCEDURES = 'packages/state-machine/src/bridge/procedures.ts';
const TURNS = 'packages/state-machine/src/bridge/turns.ts';
const ZOOKEEPER_RECIPES = 'packages/adapter-zookeeper/src/state/bridge-recipes.ts';

/** The simulator's first seed that can have bridged locks. */
const firstSeed = 1_000_000;

/** Locks that clients of several protocols share. */
export const BRIDGE: readonly Mutant[] = [
  {
    name: 'mirror-hidden-from-kazoo',
    title: "kazoo does not take a bridged lock's mirror for a contender",
    firstSeed,
    killedBy: ['OneHolder'],
    edits: [
      { file: ZOOKEEPER_RECIPES, find: '}__lock__$', replace: '}__rlock__$' },
      { file: ZOOKEEPER_RECIPES, find: '{10}__lock__', replace: '{10}__rlock__' },
    ],
  },
  {
    name: 'mirror-can-be-changed',
    title: 'a client can change or delete the mirror of a contender',
    firstSeed,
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
    firstSeed,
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
    firstSeed,
    edits: [
      {
        file: WRITES,
        find: 'queueTurn(tx, spot, this.#claimantAt(spot), mayBeRelease)',
        replace: 'undefined',
      },
    ],
  },
  {
    name: 'fastest-poller-wins',
    title: 'any poller can take the turn of another',
    firstSeed,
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
    firstSeed,
    edits: [{ file: PROCEDURES, find: 'former.place !== one.place ||', replace: '' }],
  },
];
