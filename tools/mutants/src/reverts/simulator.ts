import type { Revert } from './revert.ts';

const SOURCE = 'tools/simulator/src';

/** Fixes of the simulator's own faults and checks, which had blamed a correct cluster. */
export const SIMULATOR: readonly Revert[] = [
  {
    name: 'bit-rots-twice',
    title: 'bit rot flips a rotten bit back',
    test: {
      file: 'tools/simulator/test/false-alarms.test.ts',
      name: 'a rotten bit that is drawn again',
    },
    failure: /expected \[ 7, 6 \]/,
    edits: [{ file: `${SOURCE}/disk.ts`, find: 'this.#flipped.has(bit.join())', replace: 'false' }],
  },
  {
    name: 'closed-during-repair',
    title: 'a member that was closed during a repair is checked like a repaired one',
    test: {
      file: 'tools/simulator/test/false-alarms.test.ts',
      name: 'a checkpoint ahead of the commit index',
    },
    failure: /expected 'AppliedOrder'/,
    edits: [
      {
        file: `${SOURCE}/invariants/cores.ts`,
        find: "|| (health === 'stopped' && applied === 0)",
        replace: '',
      },
    ],
  },
  {
    name: 'image-within-damage',
    title: 'a checkpoint is compared with the commit index before the log is repaired',
    test: {
      file: 'tools/simulator/test/false-alarms.test.ts',
      name: 'a checkpoint ahead of the commit index',
    },
    failure: /expected 'AppliedOrder'/,
    edits: [
      {
        file: `${SOURCE}/invariants/cores.ts`,
        find: "health.startsWith('log is being repaired') ||",
        replace: '',
      },
    ],
  },
  {
    name: 'last-copy-rots',
    title: 'damage destroys the end of the log on every member that has a write',
    failure: /^LeaderCompleteness:/,
    edits: [
      {
        file: `${SOURCE}/faults/atlas.ts`,
        find: 'configurations.isQuorum(lost) && !hasCopy',
        replace: 'false',
      },
    ],
  },
  {
    name: 'leader-commits-by-snapshot',
    title: 'a snapshot that a leader installs is taken for a commit by counting',
    test: {
      file: 'tools/simulator/test/false-alarms.test.ts',
      name: 'a leader that installs a snapshot',
    },
    failure: /expected \[ 7, 9 \] to deeply equal \[ 9 \]/,
    edits: [{ file: `${SOURCE}/invariants/cores.ts`, find: '&& !isInstalled', replace: '' }],
  },
  {
    name: 'older-joins-before-finalize',
    title: 'the operator adds an older member before the last finalize',
    test: { file: 'tools/simulator/test/false-alarms.test.ts', name: 'adds no older member' },
    failure: /expected \[ true, true \]/,
    edits: [
      {
        file: `${SOURCE}/faults/upgrade.ts`,
        find: 'isOld && !this.#isFinishing',
        replace: 'isOld',
      },
    ],
  },
  {
    name: 'resends-fill-the-link',
    title: "the requests that check a restored cluster's progress fill a narrow link",
    failure: /^Progress: .* restored members grant locks/,
    edits: [
      {
        file: `${SOURCE}/restore/restored-cluster.ts`,
        find: 'if (this.#makesRoom(node)) return;',
        replace: '',
      },
      {
        file: `${SOURCE}/restore/restores.ts`,
        find: 'isNarrow(settings.tuning) ? 1 : 3',
        replace: '3',
      },
    ],
  },
  {
    name: 'session-holder-cut-off',
    title: 'a ZooKeeper holder relies on its lock after its member has disconnected it',
    test: {
      file: 'tools/simulator/test/directed-callers.test.ts',
      name: 'a ZooKeeper holder relies',
    },
    failure: /expected \[ true, true \]/,
    edits: [
      {
        file: `${SOURCE}/callers/recipes.ts`,
        find: 'inSession(caller, yield* caller.visit())',
        replace: 'lasting(caller, SESSION_MS)',
      },
    ],
  },
  {
    name: 'too-old-hello-repeated',
    title: 'a hello that is refused twice counts as applied twice',
    test: {
      file: 'tools/simulator/test/false-alarms.test.ts',
      name: 'a hello that is answered twice',
    },
    failure: /expected 'OnceAndInOrder'/,
    edits: [{ file: `${SOURCE}/invariants/commands.ts`, find: 'isTooOld ||', replace: '' }],
  },
  {
    name: 'wiped-during-demotion',
    title: 'a voter is wiped although a demotion under way makes it indispensable',
    failure: /^Progress:/,
    edits: [
      { file: `${SOURCE}/faults/membership.ts`, find: '3 + this.#demoted.size', replace: '3' },
    ],
  },
];
