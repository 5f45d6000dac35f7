import { describe, expect, test } from 'vitest';
import type { DeferringRaft, DurableNotice, Message } from '../src/index.ts';
import {
  append,
  configurationOf,
  entriesOf,
  heartbeat,
  kinds,
  only,
  type Setup,
  SingleMember,
} from './single-member.ts';

const notice = (index: number, term = 1): DurableNotice => ({
  kind: 'durable',
  from: 2,
  to: 1,
  term,
  index,
});

/** Receiver and index of each notice. */
const noticed = (messages: readonly Message[]): number[][] =>
  only(messages, 'durable').map(({ to, index }) => [to, index]);

const read = (member: number) => ({ member, incarnation: 7, counter: 1 });

/** A leader of term 1 whose first entry every member has acknowledged. */
function leaderOf(setup: Setup = {}, slowApply = false): SingleMember {
  const settings = { takesNotices: () => true, ...setup.settings };
  const leader = new SingleMember({ ...setup, settings });
  leader.slowApply = slowApply;
  const { voters, votersOutgoing } = leader.raft.status().configuration;
  leader.lead(...[...new Set([...voters, ...votersOutgoing])].filter((id) => id !== 1));
  for (const { id } of leader.raft.status().peers) leader.acknowledge(id, 1);
  return leader;
}

describe('a leader', () => {
  test('sends a notice after its own sync, in place of the commit index', () => {
    const leader = leaderOf();
    leader.slowDisk = true;
    while (leader.tasks.length > 0) leader.persist();
    expect(kinds([...leader.propose('a'), ...leader.propose('b')])).not.toContain('durable');
    leader.persist();
    expect(noticed(leader.take())).toEqual([
      [2, 2],
      [3, 2],
    ]);
    expect(leader.acknowledge(2, 2)).toEqual([]);
    expect(leader.raft.commit).toBe(2);
  });

  test('repeats a notice only after the connection was lost', () => {
    const leader = leaderOf({ voters: [1, 2] });
    expect(noticed(leader.propose('a'))).toEqual([[2, 2]]);
    leader.slowDisk = true;
    expect(kinds(leader.propose('b'))).toEqual(['append']);
    leader.raft.reportUnreachable(2);
    leader.step({ kind: 'heartbeat-response', from: 2, to: 1, term: 1, readRound: 0 });
    expect(noticed(leader.acknowledge(2, 1))).toEqual([[2, 2]]);
  });

  test("has room again when a follower's snapshot commits its entries", () => {
    const leader = leaderOf({ settings: { uncommittedBytesMax: 100 } });
    const large = Buffer.alloc(70);
    leader.propose(large.toString());
    expect(leader.raft.propose([large])).toBe('overloaded');
    leader.raft.snapshotInstalled({ index: 2, term: 1, configuration: configurationOf([1, 2, 3]) });
    expect(leader.raft.propose([large])).toBe('ok');
  });

  test('probes a follower that refuses a snapshot, since it may have committed unheard', () => {
    const leader = leaderOf();
    leader.propose('a');
    leader.acknowledge(2, 2);
    leader.log.setApplied(2, configurationOf([1, 2, 3]));
    leader.log.compact(2);
    leader.raft.reportUnreachable(3);
    const alive = { kind: 'heartbeat-response', from: 3, to: 1, term: 1, readRound: 0 } as const;
    leader.step(alive);
    leader.raft.reportSnapshot(3, false);
    expect(leader.step(alive)).toMatchObject([{ kind: 'append', to: 3, prevIndex: 2 }]);
    expect(leader.snapshotsNeeded).toEqual([3]);
  });

  test.each([
    ['two voters', configurationOf([1, 2]), [2]],
    ['three voters and a learner', configurationOf([1, 2, 3], { learners: [4] }), [2, 3]],
    ['four voters', configurationOf([1, 2, 3, 4]), []],
    ['five voters', configurationOf([1, 2, 3, 4, 5]), []],
    ['one voter and a learner', configurationOf([1], { learners: [2] }), []],
    ['a joint configuration', configurationOf([1, 2, 4], { votersOutgoing: [1, 2, 3] }), [2]],
  ])('of %s sends notices only where two are a quorum', (_name, configuration, receivers) => {
    const sent = leaderOf({ configuration }).propose('a');
    expect(noticed(sent).map(([to]) => to)).toEqual(receivers);
  });

  test('sends none before it has applied the first entry of its term', () => {
    const leader = leaderOf({}, true);
    expect(noticed(leader.propose('a'))).toEqual([]);
    leader.raft.appliedTo(1);
    expect(noticed(leader.propose('b')).at(-1)).toEqual([3, leader.raft.lastIndex]);
  });

  test('sends none until a configuration entry is applied', () => {
    const leader = leaderOf();
    leader.slowApply = true;
    expect(leader.raft.proposeConfiguration(Buffer.from('change'))).toBe('ok');
    const sent = [...leader.take(), ...leader.acknowledge(2, 2), ...leader.propose('a')];
    expect(noticed(sent)).toEqual([]);
    leader.raft.applyConfiguration(undefined);
    leader.raft.appliedTo(2);
    expect(noticed(leader.propose('b')).at(-1)).toEqual([3, leader.raft.lastIndex]);
  });

  test('sends the commit index to a member that takes no notices', () => {
    const leader = leaderOf({ settings: { takesNotices: (id) => id === 2 } });
    expect(noticed(leader.propose('a'))).toEqual([[2, 2]]);
    expect(leader.acknowledge(2, 2)).toMatchObject([{ kind: 'append', to: 3, commit: 2 }]);
    const plain = leaderOf({ settings: { takesNotices: undefined } });
    expect(noticed(plain.propose('a'))).toEqual([]);
  });

  test('sends an idle follower a notice only if its client waits', () => {
    const leader = leaderOf({ settings: { isIdle: () => true } });
    expect(kinds(leader.propose('a'))).toEqual(['append']);
    leader.raft.propose([Buffer.from('b')]);
    (leader.raft as DeferringRaft).awaitedBy(3);
    expect(noticed(leader.take())).toEqual([
      [3, 2],
      [3, 3],
    ]);
  });

  test('gives every read the highest notice, whichever member got it', () => {
    const leader = leaderOf({ settings: { takesNotices: (id) => id === 2 } });
    leader.propose('a');
    const asked = leader.step({ kind: 'read-index', from: 3, to: 1, term: 1, context: read(3) });
    expect(only(asked, 'read-index-response')).toMatchObject([{ to: 3, index: 2 }]);
    leader.raft.readIndex(read(1));
    leader.take();
    leader.step({ kind: 'heartbeat-response', from: 3, to: 1, term: 1, readRound: 1 });
    expect([leader.raft.commit, leader.readStates]).toMatchObject([1, [{ index: 2 }]]);
  });

  test('sends an idle reader the entries and a notice with its read index', () => {
    const leader = leaderOf({ settings: { isIdle: (id) => id === 3 } });
    expect(noticed(leader.propose('a'))).toEqual([[2, 2]]);
    const sent = leader.step({ kind: 'read-index', from: 3, to: 1, term: 1, context: read(3) });
    expect(kinds(sent)).toEqual(['read-index-response', 'append', 'durable']);
  });
});

describe('a follower', () => {
  test('commits as far as both disks go, in whichever order they finish', () => {
    const follower = new SingleMember({ log: [1], commit: 1 });
    follower.slowDisk = true;
    for (const index of [2, 3, 4]) {
      follower.step(append({ prevIndex: index - 1, prevTerm: 1, entries: entriesOf([1], index) }));
    }
    follower.step(notice(3));
    const commits = [follower.raft.commit];
    for (let i = 0; i < 3; i++) {
      follower.persist();
      commits.push(follower.raft.commit);
    }
    expect(commits).toEqual([1, 2, 3, 3]);
    follower.step(notice(4));
    expect(follower.committed.map(({ index }) => index)).toEqual([1, 2, 3, 4]);
  });

  test("commits no entry of another term, which may not be the leader's", () => {
    const follower = new SingleMember({ log: [1, 1, 1], term: 2, commit: 1 });
    follower.step(notice(3, 2));
    expect(follower.raft.commit).toBe(1);
  });

  test('forgets a notice with its term, and ignores a late one', () => {
    const follower = new SingleMember({ log: [1], commit: 1 });
    follower.step(notice(2));
    const entries = entriesOf([2], 2);
    follower.step(append({ from: 3, term: 2, prevIndex: 1, prevTerm: 1, entries }));
    follower.step(notice(2));
    expect([follower.raft.lastIndex, follower.raft.commit]).toEqual([2, 1]);
  });

  test('with a damaged log waits for the commit index', () => {
    const follower = new SingleMember({ log: [1], settings: { mayVote: () => false } });
    follower.step(notice(1));
    expect(follower.raft.commit).toBe(0);
    follower.step(heartbeat({ commit: 1 }));
    expect(follower.raft.commit).toBe(1);
  });

  test('keeps the new entries of an append that starts below its commit index', () => {
    const follower = new SingleMember({ log: [1, 1] });
    follower.step(notice(2));
    const overlapping = append({ prevIndex: 1, prevTerm: 1, entries: entriesOf([1, 1], 2) });
    expect(follower.step(overlapping)).toMatchObject([{ index: 3, reject: false }]);
  });

  test('that is ahead of its leader answers every check, and sees no contradiction', () => {
    const found: unknown[] = [];
    const follower = new SingleMember({ settings: { contradicted: (one) => found.push(one) } });
    const first = append({ entries: entriesOf([1, 1]), commit: 1 });
    follower.step(first);
    follower.step(notice(2));
    follower.step(heartbeat({ commit: 0 }));
    for (const check of [first, append({ prevIndex: 2, prevTerm: 1, commit: 1 })]) {
      expect(follower.step(check)).toMatchObject([{ index: 2, reject: false }]);
    }
    expect([follower.raft.commit, found]).toEqual([2, []]);
  });
});
