import type { Mutant } from '../mutant.ts';

const COPIES = 'packages/storage/src/wal/term-copies.ts';
const RECOVERY = 'packages/storage/src/wal/recovery.ts';
const INQUIRY = 'packages/replica/src/recovery/term-inquiry.ts';

/** The rules of docs/decisions/0008-votes-of-damaged-members.md. */
export const TERMS: readonly Mutant[] = [
  {
    name: 'term-from-log-alone',
    title: 'a member with a damaged log continues in the last term that the log still has',
    killedBy: ['TermKept'],
    edits: [
      { file: COPIES, find: 'done(error, this.#stored)', replace: 'done(error, NO_COPY)' },
      { file: INQUIRY, find: 'if (!isTermLost) return;', replace: 'if (host) return;' },
    ],
  },
  {
    name: 'term-copied-once',
    title: 'a new term or vote is written to only one copy',
    edits: [{ file: COPIES, find: 'this.#files.map(write)', replace: '[write(this.#files[0]!)]' }],
  },
  {
    name: 'term-copies-not-synced',
    title: 'a member votes before the copies of its term are synced',
    edits: [{ file: COPIES, find: '.writeDurably(', replace: '.write(' }],
  },
  {
    name: 'copied-vote-dropped',
    title: 'a term is taken from a copy without its vote',
    edits: [
      {
        file: RECOVERY,
        find: '...view.hardState, term, vote }',
        replace: '...view.hardState, term, vote: 0 }',
      },
    ],
  },
  {
    name: 'stale-term-copy-trusted',
    title: 'a copy from before a rollback counts as current',
    edits: [{ file: COPIES, find: '>= this.#directory.termCopiedSince', replace: '> 0' }],
  },
  {
    name: 'term-from-first-answer',
    title: 'a member without a copy takes the term of the first member that answers',
    edits: [
      { file: INQUIRY, find: 'this.#awaited.delete(from);', replace: 'this.#awaited.clear();' },
    ],
  },
  {
    name: 'unknown-vote-is-none',
    title: 'a member may vote again in a term that it learned from its checkpoint or its peers',
    edits: [
      {
        file: 'packages/raft/src/raft.ts',
        find: 'if (core.vote === NO_MEMBER) core.voteFor(core.id);',
        replace: '',
      },
    ],
  },
  {
    name: 'replaced-entries-committed',
    title: 'a heartbeat commits entries that the leader had replaced and damage has brought back',
    scenario: 'lost-truncation',
    edits: [
      { file: 'packages/raft/src/follower.ts', find: 'matchesLeader(core, index) &&', replace: '' },
    ],
  },
];
