// The counterexamples of damage.pml, against whole replicas with their write-ahead logs.
import assert from 'node:assert/strict';
import { A, B, C, Replicas, UNCOMMITTED } from './replicas.ts';
import { edit, type Scenario } from './scenario.ts';

/** Every member has two writes. Only A and B have a third, which B then loses. Both are down. */
function loseCommit(): Replicas {
  const cluster = new Replicas();
  cluster.write(A, 'first', 'second');
  cluster.connect(A, B);
  const end = cluster.endOfLog(B);
  cluster.write(A, 'third');
  cluster.kill(A, B);
  cluster.garble(B, end);
  cluster.connect(A, B, C);
  return cluster;
}

/** B also writes a record after the damage, its vote for A, but gets no entry. */
function loseCommitAndVote(): Replicas {
  const cluster = loseCommit();
  cluster.holds = ({ kind }) => kind === 'append';
  cluster.start(A, B);
  cluster.campaign(A);
  cluster.kill(A, B);
  cluster.holds = () => false;
  return cluster;
}

function electWithoutA(cluster: Replicas, candidate: number): void {
  cluster.start(B);
  cluster.campaign(candidate);
}

function repairAndElect(cluster: Replicas): void {
  cluster.corrupt(B, 'first');
  electWithoutA(cluster, C);
}

/** A is down with an uncommitted entry. B leads, and its first entry has that index. */
function diverge(): Replicas {
  const cluster = new Replicas();
  cluster.connect(B, C);
  cluster.write(A, UNCOMMITTED);
  cluster.kill(A);
  cluster.campaign(B);
  cluster.connect(A, B, C);
  return cluster;
}

/** B and C commit in a new term, whose records C loses. A still leads the old term. */
function loseTerm(cluster: Replicas, losesCopies: boolean): void {
  const end = cluster.endOfLog(C);
  cluster.connect(B, C);
  cluster.campaign(B);
  cluster.write(B, 'newer');
  cluster.kill(C);
  cluster.garble(C, end);
  if (losesCopies) cluster.removeTermCopies(C);
}

function readAtDeposedLeader(losesCopies: boolean): void {
  const cluster = new Replicas();
  loseTerm(cluster, losesCopies);
  cluster.connect(A, C);
  cluster.start(C);
  cluster.read(A);
}

/** B wins a term with A's vote. Both lose their votes before C's requests for that term arrive. */
function voteTwice(losesCopies: boolean): void {
  const cluster = new Replicas();
  cluster.kill(A, B, C);
  cluster.start(A, B, C);
  const ends = new Map([A, B].map((id) => [id, cluster.endOfLog(id)]));
  cluster.holds = (message, from) =>
    message.kind === 'append' ||
    message.kind === 'heartbeat' ||
    (message.kind === 'vote' && !message.preVote && from === C);
  cluster.campaign(C);
  cluster.campaign(B);
  for (const [id, end] of ends) {
    cluster.kill(id);
    cluster.garble(id, end);
    if (losesCopies) cluster.removeTermCopies(id);
    cluster.start(id);
  }
  cluster.release('vote');
}

export const DAMAGE_SCENARIOS: readonly Scenario[] = [
  {
    guard: 'NO_CONDITIONAL',
    edits: [edit('raft/election', '!reject && !core.mayVote', 'false')],
    violates: 'leaderCompleteness',
    play: () => electWithoutA(loseCommit(), C),
  },
  {
    guard: 'NO_UNANIMITY',
    edits: [edit('raft/election', "vote === 'granted'", "vote !== 'refused'")],
    violates: 'leaderCompleteness',
    play: () => electWithoutA(loseCommit(), C),
  },
  {
    guard: 'NO_OWN_CONDITIONAL',
    edits: [
      edit(
        'raft/election',
        'tally(core, candidacy.votes)',
        "tally(core, new Map(candidacy.votes).set(core.id, 'granted'))",
      ),
    ],
    violates: 'leaderCompleteness',
    play: () => electWithoutA(loseCommit(), B),
  },
  {
    guard: 'NO_SOLE_STOP',
    edits: [
      edit('replica/recovery/recovery', 'this.#isLost(installed ?? position)', 'false'),
      edit('replica/recovery/log-repair', 'isOnlyVoter(configuration, settings.member)', 'false'),
    ],
    violates: 'leaderCompleteness',
    play() {
      const cluster = new Replicas(1);
      const end = cluster.endOfLog(A);
      cluster.write(A, 'first');
      cluster.kill(A);
      cluster.garble(A, end);
      assert.throws(() => {
        cluster.start(A);
        cluster.campaign(A);
      }, /the log is damaged/);
    },
  },
  {
    guard: 'NO_DAMAGE_FLAG',
    edits: [edit('storage/wal/recovery', 'this.#damage ?? this.#replay?.damage', 'this.#damage')],
    violates: 'leaderCompleteness',
    play: () => electWithoutA(loseCommitAndVote(), C),
  },
  {
    guard: 'NO_HELLO',
    edits: [
      edit(
        'replica/replica',
        'machine.lastSequence(this.member, forwarder.incarnation) === 0',
        'false',
      ),
    ],
    violates: 'leaderCompleteness',
    play() {
      // With three voters, a read index also covers the entries of the leader's durable notices.
      const [cluster, D, E] = [new Replicas(5), 4, 5];
      const end = cluster.endOfLog(B);
      cluster.connect(A, B, D);
      cluster.holds = ({ kind }) => kind === 'append-response';
      cluster.write(A, 'first');
      cluster.kill(B);
      cluster.garble(B, end);
      cluster.holds = ({ kind }) => kind === 'append';
      cluster.start(B);
      cluster.release('append-response');
      cluster.kill(A);
      cluster.holds = () => false;
      cluster.connect(B, C, E);
      cluster.campaign(C);
    },
  },
  {
    guard: 'NO_HEARTBEAT_CHECK',
    edits: [edit('raft/follower', 'matchesLeader(core, index)', 'true')],
    violates: 'stateMachineSafety',
    play() {
      const cluster = diverge();
      const end = cluster.endOfLog(A);
      cluster.start(A);
      cluster.kill(A);
      cluster.garble(A, end);
      cluster.start(A);
    },
  },
  {
    guard: 'NO_TERM_COPY',
    edits: [edit('storage/wal/recovery', 'isAhead(copied, view.hardState)', 'false')],
    violates: 'freshRead',
    play: () => readAtDeposedLeader(false),
  },
  {
    guard: 'NO_VOTE_COPY',
    edits: [
      edit(
        'storage/wal/recovery',
        '{ ...view.hardState, term, vote }',
        '{ ...view.hardState, term, vote: 0 }',
      ),
    ],
    violates: 'electionSafety',
    play: () => voteTwice(false),
  },
  {
    guard: 'NO_INQUIRY',
    edits: [edit('replica/recovery/term-inquiry', '!isTermLost', 'true')],
    violates: 'freshRead',
    play: () => readAtDeposedLeader(true),
  },
  {
    guard: 'NO_ALL_ANSWERS',
    edits: [
      edit('replica/recovery/term-inquiry', 'this.#awaited.delete(from)', 'this.#awaited.clear()'),
    ],
    violates: 'freshRead',
    play: () => readAtDeposedLeader(true),
  },
  {
    guard: 'NO_FRESH_ANSWERS',
    edits: [
      edit('replica/recovery/term-inquiry', 'message.incarnation === options.incarnation', 'true'),
    ],
    violates: 'freshRead',
    play() {
      const cluster = new Replicas();
      cluster.connect(A, B);
      cluster.write(A, 'first');
      cluster.connect(B, C);
      // B refuses C's pre-vote in the old term. That answer reaches C's next process.
      cluster.holds = ({ kind }, from) => kind === 'vote-response' && from === B;
      cluster.campaign(C);
      loseTerm(cluster, true);
      cluster.holds = (_, from, to) => from === B || to === B;
      cluster.connect(A, B, C);
      cluster.start(C);
      cluster.release('vote-response');
      cluster.read(A);
    },
  },
  {
    guard: 'NO_ABSTENTION',
    edits: [edit('raft/raft', 'core.vote === NO_MEMBER', 'false')],
    violates: 'electionSafety',
    play: () => voteTwice(true),
  },
  {
    guard: 'NO_REPAIR_PAUSE',
    edits: [edit('replica/recovery/log-repair', 'this.#say(this.missing)', "this.#abandon('')")],
    violates: 'leaderCompleteness',
    play() {
      const cluster = new Replicas();
      cluster.connect(A, B);
      cluster.write(A, 'first', 'second', 'third');
      cluster.kill(A, B);
      cluster.corrupt(A, 'first');
      cluster.corrupt(B, 'second');
      cluster.connect(A, B, C);
      cluster.start(A, B);
      cluster.campaign(B);
    },
  },
  {
    guard: 'NO_MATCH_PROOF',
    edits: [
      edit('replica/recovery/repair-responder', 'index > lastCommon && own !== term', 'false'),
    ],
    violates: 'stateMachineSafety',
    play() {
      const cluster = diverge();
      cluster.write(B, 'first');
      cluster.kill(C);
      cluster.corruptTermStart(C);
      cluster.connect(A, C);
      cluster.start(A, C);
      cluster.connect(B, C);
      cluster.write(B, 'second');
    },
  },
  {
    guard: 'NO_SURVEY_CUT',
    edits: [edit('storage/wal/salvage-survey', 'this.#cut(Math.min(end, this.#commit))', '0')],
    violates: 'stateMachineSafety',
    play() {
      const cluster = diverge();
      cluster.start(A);
      cluster.write(B, 'first');
      cluster.kill(A);
      cluster.corruptTermStart(A);
      cluster.start(A);
      cluster.write(B, 'second');
    },
  },
  {
    guard: 'NO_END_CHECK',
    edits: [edit('storage/wal/salvage-survey', 'isEndKnown && this.#isHardStateKnown', 'true')],
    violates: 'leaderCompleteness',
    play: () => repairAndElect(loseCommit()),
  },
  {
    guard: 'NO_EARLIER_DAMAGE',
    edits: [edit('storage/wal/salvage-survey', '!this.#wasDamaged', 'true')],
    violates: 'leaderCompleteness',
    play: () => repairAndElect(loseCommitAndVote()),
  },
];
