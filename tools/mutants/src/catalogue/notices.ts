import type { Mutant } from '../mutant.ts';

const NOTICE = 'packages/raft/src/notice.ts';
const LEADER = 'packages/raft/src/leader.ts';

/** The rules of docs/decisions/0023-follower-commits.md, in their order. */
export const NOTICES: readonly Mutant[] = [
  {
    name: 'notice-before-sync',
    title: 'a leader sends a notice for entries that its disk has not confirmed',
    killedBy: ['NoticeDurable'],
    edits: [{ file: NOTICE, find: 'leadership.of(id)?.match ?? 0', replace: 'log.lastIndex' }],
  },
  {
    name: 'notice-without-quorum',
    title: 'a leader sends a notice to a learner, or to one of five voters',
    killedBy: ['NoticeQuorum'],
    edits: [{ file: NOTICE, find: '!leadership.isQuorumWith(peer.id) ||', replace: '' }],
  },
  {
    name: 'notice-during-change',
    scenario: 'membership',
    title: 'a leader sends a notice while a configuration entry is not applied',
    killedBy: ['NoticeSettled'],
    edits: [
      {
        file: NOTICE,
        find: '!leadership.isSettled(log.applied)',
        replace: 'log.applied < leadership.termStart',
      },
    ],
  },
  {
    name: 'notice-before-first-entry',
    title: 'a leader sends a notice before it has applied the first entry of its term',
    killedBy: ['NoticeSettled'],
    edits: [
      {
        file: NOTICE,
        find: '!leadership.isSettled(log.applied)',
        replace: 'log.applied < leadership.configurationIndex',
      },
    ],
  },
  {
    name: 'noticed-commit-before-sync',
    title: 'a follower commits noticed entries that its own disk has not confirmed',
    killedBy: ['DurableQuorum'],
    edits: [{ file: NOTICE, find: 'log.stableIndex', replace: 'log.lastIndex' }],
  },
  {
    name: 'notice-outlives-term',
    scenario: 'lost-frames',
    title: "a follower commits a later leader's entries on a former leader's notice",
    killedBy: ['CommitNoticed', 'DurableQuorum'],
    edits: [{ file: 'packages/raft/src/core.ts', find: 'this.leaderDurable = 0;', replace: '' }],
  },
  {
    name: 'notice-for-unmatched-log',
    scenario: 'diverging-logs',
    title: 'a follower whose log differs gets a notice, and commits its own entries on it',
    killedBy: ['CommitNoticed', 'DurableQuorum', 'StateMachineSafety'],
    edits: [
      { file: NOTICE, find: '|| log.term(index) !== core.term', replace: '' },
      { file: NOTICE, find: 'peer.next - 1', replace: 'log.lastIndex' },
      {
        file: 'packages/raft/src/replication.ts',
        find: 'const lacksEntries = peer.next <= lastIndex;',
        replace: `const lacksEntries = peer.next <= lastIndex;
          if (peer.state === 'probe') sendNotice(core, leadership, peer);`,
      },
    ],
  },
  {
    name: 'damaged-takes-notice',
    scenario: 'bit-rot',
    title: 'a follower with a damaged log commits on a notice',
    killedBy: ['DamagedWaits'],
    edits: [{ file: NOTICE, find: 'if (!core.mayVote) return;', replace: '' }],
  },
  {
    name: 'read-misses-notice',
    title: "a read that a round confirms gets the leader's commit index, not the highest notice",
    killedBy: ['LinearizableRead'],
    edits: [
      {
        file: LEADER,
        find: 'reads.add(context, from, index);',
        replace: 'reads.add(context, from, core.log.commit);',
      },
    ],
  },
  {
    name: 'follower-read-misses-notice',
    scenario: 'diverging-logs',
    title: "a follower that confirms its own read gets the leader's commit index",
    killedBy: ['LinearizableRead'],
    edits: [
      {
        file: LEADER,
        find: 'answerRead(core, context, from, index);',
        replace: 'answerRead(core, context, from, core.log.commit);',
      },
    ],
  },
  {
    name: 'read-stranded',
    title: "a read keeps waiting for a former leader's uncommitted entry",
    killedBy: ['ReadNotStranded'],
    edits: [
      {
        file: 'packages/replica/src/requests/reader.ts',
        find: 'if (first < 0) return;',
        replace: 'if (first >= -1) return;',
      },
    ],
  },
];
