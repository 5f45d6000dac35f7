import type { Mutant } from '../mutant.ts';

const LEADER = 'packages/raft/src/leader.ts';

export const MEMBERSHIP: readonly Mutant[] = [
  {
    name: 'two-changes',
    title: 'a change is proposed while an earlier one is under way',
    edits: [
      {
        file: LEADER,
        find: 'if (log.applied < termStart || log.applied < configurationIndex)',
        replace: 'if (log.applied < termStart && log.applied < configurationIndex)',
      },
    ],
  },
  {
    name: 'snapshot-keeps-configuration',
    title: 'the configuration of a snapshot is not taken over',
    edits: [
      {
        file: 'packages/raft/src/follower.ts',
        find: 'core.membership.restore(meta.configuration);',
        replace: '',
      },
    ],
  },
  {
    name: 'image-keeps-configuration',
    title: 'the checkpoint is written with the configuration that the member started from',
    edits: [
      {
        file: 'packages/replica/src/requests/applier.ts',
        find: 'this.#configuration = this.#options.configured(change);',
        replace: 'this.#options.configured(change);',
      },
    ],
  },
  {
    name: 'joint-never-left',
    title: 'nobody proposes to leave a joint configuration',
    edits: [
      {
        file: 'packages/replica/src/membership/next-configuration.ts',
        find: 'return leaveJoint(configuration);',
        replace: 'return leaveJoint(configuration) && undefined;',
      },
    ],
  },
  {
    name: 'learner-counts',
    title: 'learners count in the quorum that commits',
    edits: [
      {
        file: 'packages/raft/src/leadership.ts',
        find: 'return quorumIndex(this.#membership.configuration, this.#matchOf);',
        replace: `const { configuration } = this.#membership;
          const voters = [...configuration.voters, ...configuration.learners];
          return quorumIndex({ ...configuration, voters }, this.#matchOf);`,
      },
    ],
  },
  {
    name: 'joint-commit-by-one-half',
    title: 'in a joint configuration the incoming half alone commits',
    edits: [
      {
        file: 'packages/raft/src/quorum.ts',
        find: 'return Math.min(incoming, majorityIndex(sets.votersOutgoing, acknowledged));',
        replace: 'return incoming;',
      },
    ],
  },
  {
    name: 'joint-elected-by-one-half',
    title: 'in a joint configuration the incoming half alone elects',
    edits: [
      {
        file: 'packages/raft/src/quorum.ts',
        find: 'const outgoing = majorityVote(sets.votersOutgoing, voteOf);',
        replace: 'const outgoing = majorityVote([], voteOf);',
      },
    ],
  },
  {
    name: 'new-cluster-at-level-1',
    title: 'a new cluster serves before it has raised its feature level',
    scenario: 'mixed',
    killedBy: ['FirstLevel'],
    edits: [
      {
        file: 'packages/replica/src/leader/leadership.ts',
        find: '[...seeds, level]',
        replace: 'seeds',
      },
    ],
  },
];
