import type { Mutant } from '../mutant.ts';

const READER = 'packages/replica/src/requests/reader.ts';
const CONTACT = 'packages/replica/src/membership/contact.ts';

export const READS: readonly Mutant[] = [
  {
    name: 'read-before-first-commit',
    title: 'a new leader gives read indexes before the first commit of its term',
    edits: [
      {
        file: 'packages/raft/src/leader.ts',
        find: 'if (core.log.commit < leadership.termStart) {',
        replace: 'if (core.log.commit < 0) {',
      },
    ],
  },
  {
    name: 'read-without-quorum',
    scenario: 'minority',
    title: 'a leader answers reads without asking a quorum whether it still leads',
    edits: [
      {
        file: 'packages/raft/src/leadership.ts',
        find: 'return Math.min(round, this.reads.round);',
        replace: 'return Math.max(round, this.reads.round);',
      },
      {
        file: 'packages/raft/src/leader.ts',
        find: 'if (core.membership.voters.size === 1) answerReads(core, leadership);',
        replace: 'answerReads(core, leadership);',
      },
    ],
  },
  {
    name: 'read-confirmed-by-its-asker',
    scenario: 'minority',
    title: 'a leader takes itself and whoever forwards a read for a quorum, however many voters',
    edits: [
      {
        file: 'packages/raft/src/leader.ts',
        find: 'from !== core.id && leadership.isQuorumWith(from)',
        replace: 'from !== core.id',
      },
    ],
  },
  {
    name: 'read-before-applied',
    title: 'a read runs before its member has applied up to the read index',
    edits: [
      {
        file: READER,
        find: 'if (next.index > index) return;',
        replace: 'if (next.index < 0) return;',
      },
    ],
  },
  {
    name: 'read-dropped',
    title: 'a read that its leader did not answer is forgotten',
    edits: [
      {
        file: READER,
        find: 'this.#gathered = reads.concat(this.#gathered);',
        replace: 'this.#gathered = this.#gathered.slice();',
      },
    ],
  },
  {
    name: 'quorum-told-late',
    title: 'a new leader answers reads before it tells its followers that it has a quorum',
    killedBy: ['ServedInContact'],
    edits: [{ file: CONTACT, find: '(quorum && !sent.quorum) ||', replace: '' }],
  },
  {
    name: 'first-echo-late',
    title: "a connection's first stamp is echoed only with the next regular sample",
    scenario: 'comeback',
    killedBy: ['ServedInContact'],
    edits: [
      { file: CONTACT, find: 'echoedMs < 0 ? stampMs >= 0', replace: 'echoedMs < 0 ? false' },
    ],
  },
  {
    name: 'echo-after-silence-late',
    title: 'a thawed follower gets the answer to its read before the echo of its stamp',
    scenario: 'comeback',
    killedBy: ['ServedInContact'],
    edits: [
      { file: CONTACT, find: 'stampMs - echoedMs >= this.#electionMs / 2', replace: 'false' },
    ],
  },
];
