import type { LockstepError } from '@lockstep/model';
import { encodeAddMember } from '@lockstep/state-machine';
import { decodeFrame, encodeFrame } from '@lockstep/transport';
import { describe, expect, it } from 'vitest';
import { type TestMember, World } from './test-world.ts';

/** Copies a member's disk. The returned function kills the member and puts the copy back. */
function copyDisk(world: World, member: TestMember): () => void {
  const { hardState, base, entries } = member.log;
  const log = { hardState, base, entries: [...entries] };
  const disk = { ...member.disk };
  const records = new Map(member.checkpoints.checkpoints.get(disk.checkpoint!)!.records);
  return () => {
    world.kill(member);
    Object.assign(member.log, log);
    Object.assign(member.disk, disk);
    member.checkpoints.checkpoints.get(disk.checkpoint!)!.records = records;
  };
}

function settled(): { world: World; leader: TestMember; one: TestMember; other: TestMember } {
  const world = new World();
  const leader = world.elect();
  world.time.advance(500);
  const [one, other] = world.followers() as [TestMember, TestMember];
  return { world, leader, one, other };
}

function write(world: World, member: TestMember, count: number, prefix = 'w'): void {
  for (let i = 0; i < count; i++) {
    member.write(`${prefix}${i}`);
    world.time.advance(150);
  }
}

function restart(world: World, member: TestMember): void {
  world.kill(member);
  world.start(member);
  world.time.advance(500);
}

function stopOf(world: World, member: TestMember): string {
  world.time.until('the member stops', () => member.fatal !== undefined);
  const { code, message } = member.fatal as LockstepError;
  return `${code}: ${message}`;
}

/** As release 0.2.0, the member sends no positions and remembers none. */
function withoutPositions({ network }: TestMember): void {
  const send = network!.send.bind(network);
  network!.send = (to, frame, channel) => {
    const kept = decodeFrame(frame).filter((message) => message.kind !== 'gossip');
    return kept.length === 0 || send(to, encodeFrame(kept), channel);
  };
}

describe('a member on an older copy of its directory', () => {
  it.each(['one', 'leader'] as const)('stops, and the others go on: %s', (role) => {
    const { world, other, ...members } = settled();
    const putBack = copyDisk(world, members[role]);
    write(world, other, 5);
    putBack();
    world.start(members[role]);
    expect(stopOf(world, members[role])).toMatch(/^DATA_DIRECTORY_OUTDATED.*apply entry \d+/);
    world.kill(members[role]);
    other.write('after');
    world.time.until('writes go on', () => other.has('after'));
  });

  it('stops as a learner', () => {
    const { world, leader } = settled();
    const added = { name: 'n4', etcdId: 4n, peerAddress: 'member-4', learner: true };
    leader.replica.submit(encodeAddMember(added));
    world.time.advance(500);
    const learner = world.join(4);
    world.time.advance(3000);
    const putBack = copyDisk(world, learner);
    write(world, leader, 5);
    putBack();
    world.start(learner);
    expect(stopOf(world, learner)).toMatch(/^DATA_DIRECTORY_OUTDATED/);
  });

  it('stops beside members that remember no positions', () => {
    const { world, leader, one, other } = settled();
    for (const member of [leader, other]) withoutPositions(member);
    const putBack = copyDisk(world, one);
    write(world, leader, 5);
    putBack();
    world.start(one);
    expect(stopOf(world, one)).toMatch(/^DATA_DIRECTORY_OUTDATED.*acknowledged entry/);
  });

  it('stops when only its vote is forgotten', () => {
    const { world, one, other } = settled();
    const voter = one.log.hardState.vote === 0 ? other : one;
    world.kill(voter);
    voter.log.hardState = { ...voter.log.hardState, vote: 0 };
    world.start(voter);
    expect(stopOf(world, voter)).toMatch(/^DATA_DIRECTORY_OUTDATED.*vote for member/);
  });

  it.each([1, 2])('stops when it is %i incarnations behind, after a restart of all', (starts) => {
    const { world, one } = settled();
    for (let i = 0; i < starts; i++) restart(world, one);
    for (const member of world.members) world.kill(member);
    one.disk.incarnation -= starts;
    for (const member of world.members) world.start(member);
    expect(stopOf(world, one)).toMatch(/^DATA_DIRECTORY_OUTDATED.*incarnation/);
  });

  it('does not keep the current directory out', () => {
    const { world, leader, one } = settled();
    const putOlderBack = copyDisk(world, one);
    write(world, leader, 5);
    const putCurrentBack = copyDisk(world, one);
    putOlderBack();
    world.start(one);
    stopOf(world, one);
    putCurrentBack();
    world.start(one);
    one.write('after');
    world.time.until('it serves again', () => one.has('after'));
  });
});

describe('a member whose committed history is not that of the cluster', () => {
  it.each([
    { newTerm: false, lost: 20, written: 1 },
    { newTerm: false, lost: 2, written: 20 },
    { newTerm: true, lost: 20, written: 1 },
    { newTerm: true, lost: 2, written: 20 },
  ])('stops and says so: %j', ({ newTerm, lost, written }) => {
    const { world, leader, one, other } = settled();
    const putBack = copyDisk(world, one);
    world.kill(other);
    if (newTerm) {
      leader.replica.transferLeadership(one.id, () => {});
      world.time.advance(500);
    }
    write(world, leader, lost, 'lost');
    expect(leader.outcome('lost1')).toBeDefined();
    world.kill(leader);
    putBack();
    world.start(one);
    world.start(other);
    write(world, world.elect(), written);
    // With `newTerm` both histories have entries of this term.
    expect(world.leader!.replica.raft.term - leader.log.hardState.term).toBe(newTerm ? 0 : 1);
    world.start(leader);
    expect(stopOf(world, leader)).toMatch(/^HISTORY_DIVERGED: the histories differ/);
    expect([one.fatal, other.fatal]).toEqual([undefined, undefined]);
  });
});

describe('health', () => {
  it('reports a cluster that answers reads and cannot commit', () => {
    const world = new World({ wal: true });
    const leader = world.elect();
    const healths = () => world.members.map(({ replica }) => replica.status().health);
    for (let i = 0; i < 100; i++) {
      world.time.advance(100);
      expect(healths()).toEqual(['ok', 'ok', 'ok']);
    }
    for (const member of world.followers()) member.diskDelayMs = 8000;
    world.time.advance(6000);
    expect(world.leader).toBe(leader);
    for (const health of healths()) expect(health).toMatch(/^no write was committed for \d s$/);
    for (const member of world.members) member.diskDelayMs = 0;
    world.time.until('all are healthy', () => healths().every((health) => health === 'ok'));
  });
});
