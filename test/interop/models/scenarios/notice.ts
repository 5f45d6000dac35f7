// The counterexamples of notice.pml, against the Raft core. A voter restarts before an election,
// so that it no longer shields its leader.
import { play } from './raft-script.ts';
import { edit, type Scenario } from './scenario.ts';

/** Delivers the pre-votes, their answers and the vote requests. The votes are then in flight. */
const ASK = 'deliver; deliver; deliver';
const NOTICE_WITHOUT_ENTRY = 'cut 2; cut 3; slow-disk 1; propose 1 x; join 2; fast-disk 1';
const UNSYNCED_LEADER = `cut 1; join 3; link-lost 2 1; campaign 3; ${ASK}; slow-disk 3; settle`;
/** The first round only teaches member 1 the term. */
const FIRST_LEADER_RETURNS = 'restart 3; fast-disk 3; cut 2; join 1; restart 1; elect 1; elect 1';
const ENTER_JOINT = 'change 1 voters=3 outgoing=1,2,3 next=1,2';
const LEAVE_JOINT = 'change 1 voters=3 learners=1,2';
const READ_WITH_OLD_VOTERS = 'cut 3; join 2; elect 3; read 1 1; settle';

export const NOTICE_SCENARIOS: readonly Scenario[] = [
  {
    guard: 'NO_LEADER_DISK',
    edits: [edit('raft/notice', 'leadership.of(id)?.match ?? 0', 'log.lastIndex')],
    violates: 'leaderCompleteness',
    play: () =>
      play(`cut 3; slow-disk 1; propose 1 x; settle
        restart 1; fast-disk 1; cut 2; join 3; elect 3`),
  },
  {
    guard: 'NO_QUORUM',
    edits: [edit('raft/notice', 'leadership.isQuorumWith(peer.id)', 'true')],
    violates: 'leaderCompleteness',
    play: () =>
      play(`cut 1-2; cut 1-3; propose 1 x; settle; cut 4; restart 2; elect 3`, 'learners=4'),
  },
  {
    guard: 'NO_BOTH_HALVES',
    edits: [
      edit(
        'raft/leadership',
        'quorumVote(this.#membership.configuration, isOfBoth)',
        'quorumVote({ ...this.#membership.configuration, votersOutgoing: [] }, isOfBoth)',
      ),
    ],
    violates: 'freshRead',
    play: () =>
      play(
        `change 1 voters=1,2,4 outgoing=1,2,3 next=3; deliver; cut 1-2; cut 1-3; settle
        cut 3-4; restart 2; elect 3; read 4 1; settle`,
        'learners=4',
      ),
  },
  {
    // The old entry ends the probing of member 2 before the term's first entry is committed.
    guard: 'NO_FIRST_APPLIED',
    edits: [
      edit(
        'raft/notice',
        'leadership.isSettled(log.applied)',
        'log.applied >= leadership.configurationIndex',
      ),
    ],
    violates: 'freshRead',
    play: () =>
      play(
        `cut 2; cut 3; propose 1 old; restart 1; restart 2; join 2; campaign 1; ${ASK}; deliver
        propose 1 x; deliver; deliver; deliver; deliver; deliver; read 1 1; settle`,
        'appendEntriesMax=1',
      ),
  },
  {
    guard: 'NO_OWN_DISK',
    edits: [edit('raft/notice', 'log.stableIndex', 'log.lastIndex')],
    violates: 'leaderCompleteness',
    play: () =>
      play(`cut 3; slow-disk 2; propose 1 x; settle
        restart 2; fast-disk 2; cut 1; join 3; elect 3`),
  },
  {
    // The large entry makes the probe empty, so member 1 accepts it and keeps x.
    guard: 'NO_ENTRY_TERM',
    edits: [edit('raft/notice', 'log.term(index) !== core.term', 'false')],
    violates: 'stateMachineSafety',
    play: () =>
      play(`cut 1; propose 1 x; restart 3; elect 2; propose 2 ${'y'.repeat(600)}; settle
        join 1; cut 3; tick 2 3; deliver; deliver; deliver; cut 1; deliver
        slow-disk 2; propose 2 z; join 1; fast-disk 2; deliver`),
  },
  {
    // The notice is kept into the next term.
    guard: 'NO_NOTICE_TERM',
    edits: [edit('raft/core', 'this.leaderDurable = 0', '0')],
    violates: 'leaderCompleteness',
    play: () =>
      play(`${NOTICE_WITHOUT_ENTRY}; settle; ${UNSYNCED_LEADER}; ${FIRST_LEADER_RETURNS}`),
  },
  {
    // The notice arrives in the next term.
    guard: 'NO_NOTICE_TERM',
    edits: [
      edit(
        'raft/step',
        'message.term < core.term',
        "message.term < core.term && message.kind !== 'durable'",
      ),
    ],
    violates: 'leaderCompleteness',
    play: () =>
      play(`${NOTICE_WITHOUT_ENTRY}; hold; ${UNSYNCED_LEADER}
        release; settle; ${FIRST_LEADER_RETURNS}`),
  },
  {
    guard: 'NO_READ_BOUND',
    edits: [edit('raft/leader', 'commitBound(core, leadership)', 'core.log.commit')],
    violates: 'freshRead',
    play: () => play(`cut 3; propose 1 x; deliver; read 1 1; settle`),
  },
  {
    guard: 'NO_READ_HOLD',
    edits: [edit('raft/leader', 'core.log.commit < leadership.termStart', 'false')],
    violates: 'freshRead',
    play: () =>
      play(`cut 3; slow-disk 1; propose 1 x; settle; cut 1; fast-disk 1
        join 3; restart 3; campaign 2; ${ASK}; deliver; read 2 1; settle`),
  },
  {
    guard: 'NO_READ_ROUND',
    edits: [edit('raft/leader', 'from !== core.id && leadership.isQuorumWith(from)', 'true')],
    violates: 'freshRead',
    play: () => play(`cut 1; restart 3; elect 2; join 1; read 1 1; settle`),
  },
  {
    guard: 'NO_READ_QUORUM',
    edits: [edit('raft/leader', 'leadership.isQuorumWith(from)', 'true')],
    violates: 'freshRead',
    play: () =>
      play(`cut 1-2; cut 1-3; cut 2-4; restart 3; elect 2; read 4 1; settle`, 'learners=4'),
  },
  {
    guard: 'NO_ONE_CHANGE',
    edits: [edit('raft/leader', 'log.applied < configurationIndex', 'false')],
    violates: 'freshRead',
    play: () =>
      play(`slow-apply 1; cut 2; ${ENTER_JOINT}; ${LEAVE_JOINT}; settle; ${READ_WITH_OLD_VOTERS}`),
  },
  {
    guard: 'NO_CHANGE_HOLD',
    edits: [edit('raft/leader', 'log.applied < termStart', 'false')],
    violates: 'freshRead',
    play: () =>
      play(`slow-apply 1; cut 2; ${ENTER_JOINT}; drop; restart 1; restart 3; elect 1
        ${LEAVE_JOINT}; settle; ${READ_WITH_OLD_VOTERS}`),
  },
  {
    guard: 'NO_CAMPAIGN_HOLD',
    edits: [edit('raft/election', 'log.hasUnappliedConfiguration()', 'false')],
    violates: 'electionSafety',
    play: () =>
      play(`slow-apply 3; cut 2; change 1 voters=1 outgoing=1,2,3 next=2,3; settle
        change 1 voters=1 learners=2,3; settle
        cut 1; join 2; restart 2; elect 3; restart 1; elect 1`),
  },
];
