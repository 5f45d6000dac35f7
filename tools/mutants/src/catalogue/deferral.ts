import type { Mutant } from '../mutant.ts';

const DEFERRAL = 'packages/raft/src/deferral.ts';
const REPLICATION = 'packages/raft/src/replication.ts';

/** Messages and commands that are deferred for batching. */
export const DEFERRAL_MUTANTS: readonly Mutant[] = [
  {
    name: 'quorum-deferred',
    scenario: 'elections',
    title: 'a leader chooses too few followers for a quorum',
    killedBy: ['QuorumAtOnce'],
    edits: [{ file: DEFERRAL, find: 'missing > 0; missing--', replace: 'missing > 1; missing--' }],
  },
  {
    name: 'stalled-partner-kept',
    scenario: 'elections',
    title: 'a follower that does not answer stays in the chosen quorum',
    killedBy: ['QuorumAtOnce'],
    edits: [{ file: DEFERRAL, find: 'peer.slow = true;', replace: '' }],
  },
  {
    name: 'awaited-commit-deferred',
    scenario: 'elections',
    title: 'a follower hears late that its own command is committed',
    killedBy: ['AwaitedAtOnce'],
    edits: [
      {
        file: 'packages/replica/src/requests/proposer.ts',
        find: 'for (const { origin } of entry.runs) engine.awaitedBy?.(origin);',
        replace: '',
      },
    ],
  },
  {
    name: 'read-index-deferred',
    scenario: 'elections',
    title: 'a follower gets a read index without the entries up to it',
    killedBy: ['AwaitedAtOnce'],
    edits: [
      {
        file: REPLICATION,
        find: 'if (leadership !== undefined) expedite(leadership, to, index);',
        replace: '',
      },
    ],
  },
  {
    name: 'deferred-never-sent',
    scenario: 'elections',
    title: 'a leader forgets what it has held back from an idle follower',
    killedBy: ['DeferralEnds'],
    edits: [
      {
        file: 'packages/replica/src/loop/deferral-timer.ts',
        find: 'this.#engine.sendDeferred?.();',
        replace: '',
      },
    ],
  },
  {
    name: 'deferred-voter-confirms',
    scenario: 'minority',
    title: 'a voter that was left out of a read round counts as having confirmed it',
    killedBy: ['LinearizableRead'],
    edits: [
      {
        file: 'packages/raft/src/leader.ts',
        find: 'else deferred = true;',
        replace: 'else { peer.roundConfirmed = reads.round; answerReads(core, leadership); }',
      },
    ],
  },
  {
    name: 'unhurried-never-sent',
    title: 'a command that waits for company waits for ever',
    edits: [
      {
        file: 'packages/replica/src/leader/gatherer.ts',
        find: "probe('deferred command goes alone'); forwarder.flush();",
        replace: '',
      },
    ],
  },
];
