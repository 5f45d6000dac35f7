// What the replica relies on in an `Engine`.
import assert from 'node:assert/strict';
import { utf8Bytes, utf8Text } from '@lockstep/model';
import { EntryType, type RaftConfig } from '@lockstep/raft';
import type { CreateEngine } from '../engine.ts';
import { EngineCluster, VOTERS } from './engine-cluster.ts';
import { EngineFaults } from './engine-faults.ts';

export interface EngineRule {
  readonly name: string;
  /** Runs new engines in memory, on virtual time. Throws if they break the rule. */
  readonly check: () => void;
}

/** The rules that an engine must keep. Register each as a test, with any test runner. */
export function engineContract(createEngine: CreateEngine): EngineRule[] {
  const scripted = Object.entries(RULES).map(([name, rule]) => ({
    name,
    check: () => rule(new EngineCluster(createEngine)),
  }));
  const random = [3, 4, 5].map((size) => ({
    name: `stays safe with ${size} voters through crashes, partitions and late messages`,
    check: () => survivesFaults(createEngine, size),
  }));
  return [...scripted, ...random];
}

const SEEDS = 9;
const SETTINGS: readonly Partial<RaftConfig>[] = [
  {},
  // With short appends, a follower can have an old entry without the new leader's first one.
  { appendEntriesMax: 1, committedBytesMax: 8 },
  { isIdle: (id) => id % 2 === 0 },
];

function survivesFaults(createEngine: CreateEngine, size: number): void {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const cluster = new EngineCluster(createEngine, size, SETTINGS[seed % SETTINGS.length]);
    new EngineFaults(cluster, seed).run();
    cluster.run();
    write(cluster, 'healed');
    for (const member of cluster.members) assert.equal(cluster.textsOf(member).at(-1), 'healed');
  }
}

function write(cluster: EngineCluster, ...texts: string[]): void {
  assert.equal(cluster.leader.engine.propose(texts.map((text) => utf8Bytes(text))), 'ok');
  cluster.run();
}

function assertApplied(cluster: EngineCluster, ...texts: string[]): void {
  cluster.run();
  for (const member of cluster.members) {
    assert.deepEqual(cluster.textsOf(member), texts, 'a member has not applied the proposals');
  }
}

const RULES: Readonly<Record<string, (cluster: EngineCluster) => void>> = {
  "commits only the leader's proposals, once and in order"(cluster) {
    for (const { engine } of cluster.followers) {
      assert.equal(engine.leader, cluster.leader.id);
      assert.equal(engine.propose([utf8Bytes('refused')]), 'not-leader');
    }
    write(cluster, 'a', 'b');
    write(cluster, 'c');
    assertApplied(cluster, 'a', 'b', 'c');
  },

  'commits nothing until a majority has it on disk'(cluster) {
    const { followers } = cluster;
    for (const member of followers) member.isDiskStalled = true;
    write(cluster, 'a');
    assertApplied(cluster);
    for (const member of followers) {
      member.isDiskStalled = false;
      cluster.run();
    }
    assertApplied(cluster, 'a');
  },

  'gives every member a current read index, also a member that lags'(cluster) {
    const lagging = cluster.followers[0]!;
    lagging.isIsolated = true;
    cluster.leader.engine.propose([utf8Bytes('a')]);
    cluster.run(lagging);
    lagging.isIsolated = false;
    for (const member of cluster.members) cluster.read(member);
    cluster.run();
    for (const member of cluster.members) assert.equal(member.answeredReads, 1);
  },

  'lets an isolated leader neither commit nor serve a stale read'(cluster) {
    const { leader, followers } = cluster;
    leader.isIsolated = true;
    leader.engine.propose([utf8Bytes('alone')]);
    cluster.run(leader);
    for (const { engine } of followers) engine.propose([utf8Bytes('if elected')]);
    cluster.run(leader);
    cluster.read(leader);
    cluster.run();
    assert.deepEqual(cluster.textsOf(leader), []);
    leader.isIsolated = false;
    cluster.run();
    write(cluster, 'healed');
    for (const member of cluster.members) assert.equal(cluster.textsOf(member).at(-1), 'healed');
  },

  'replays after a restart, and begins each leadership with `termStart`'(cluster) {
    write(cluster, 'a');
    const before = cluster.committed.length;
    for (const member of cluster.members) cluster.restart(member);
    assertApplied(cluster, 'a');
    for (const last of [0, before]) {
      const { type, data } = cluster.committed[last]!;
      assert.deepEqual([type, utf8Text(data)], [EntryType.TermStart, `after ${last}`]);
    }
  },

  'waits for entries that must be read from disk'(cluster) {
    write(cluster, 'a');
    const member = cluster.followers[0]!;
    cluster.restart(member);
    member.log.pending = true;
    cluster.run();
    member.log.pending = false;
    member.engine.logAvailable();
    assertApplied(cluster, 'a');
  },

  'asks for a snapshot in place of compacted entries, and continues after it'(cluster) {
    const { leader } = cluster;
    const lagging = cluster.followers[0]!;
    lagging.isIsolated = true;
    write(cluster, 'a', 'b');
    const { index, term } = cluster.committed.at(-1)!;
    leader.log.setApplied(index, VOTERS);
    leader.log.compact(index);
    leader.engine.compacted?.(index + 1);
    lagging.isIsolated = false;
    cluster.run();
    assert(cluster.snapshotsNeeded.has(lagging.id), 'no snapshot was asked for');
    lagging.applied = index;
    lagging.engine.snapshotInstalled({ index, term, configuration: VOTERS });
    leader.engine.reportSnapshot(lagging.id, true);
    write(cluster, 'c');
    assertApplied(cluster, 'a', 'b', 'c');
  },

  'writes restored entries without a leader, and enters a recovered term'(cluster) {
    const member = cluster.followers[0]!;
    member.isIsolated = true;
    write(cluster, 'a');
    const lost = cluster.committed.at(-1)!;
    cluster.restart(member);
    member.engine.abstainThrough(lost.term + 1);
    member.engine.restore([lost]);
    cluster.run(member);
    assert.equal(member.log.lastIndex(), lost.index);
    assert.equal(member.log.initialState().hardState.term, lost.term + 1);
  },

  'gives no vote in a term in which it abstains'(cluster) {
    const [member, candidate] = cluster.followers;
    const term = member!.engine.term + 1;
    cluster.restart(member!);
    member!.engine.abstainThrough(term);
    const { lastIndex } = candidate!.engine;
    const log = { lastIndex, lastTerm: term - 1, incarnation: 1, campaign: 1 };
    const head = { from: candidate!.id, to: member!.id, term };
    member!.engine.step({ kind: 'vote', ...head, ...log, preVote: false, transfer: false });
    cluster.iterate(member!);
    cluster.iterate(member!);
    assert.notEqual(member!.log.initialState().hardState.vote, candidate!.id, 'it has voted');
  },

  'takes the configuration of a snapshot'(cluster) {
    const { engine, applied } = cluster.followers[0]!;
    const configuration = { ...VOTERS, learners: [4] };
    engine.snapshotInstalled({ index: applied + 1, term: engine.term, configuration });
    assert.deepEqual(engine.status().configuration, configuration);
  },

  'counts only the voters of the applied configuration'(cluster) {
    const { leader } = cluster;
    const [voter, learner] = cluster.followers;
    const next = { ...VOTERS, voters: [leader.id, voter!.id].sort(), learners: [learner!.id] };
    assert.equal(leader.engine.proposeConfiguration(utf8Bytes(JSON.stringify(next))), 'ok');
    cluster.run();
    for (const { engine } of cluster.members) assert.deepEqual(engine.status().configuration, next);
    voter!.isDiskStalled = true;
    write(cluster, 'a');
    assertApplied(cluster);
    voter!.isDiskStalled = false;
    assertApplied(cluster, 'a');
  },
};
