import { decodeFrame, LoopbackNetwork } from '@lockstep/transport';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { type TestMember, World } from './test-world.ts';

const DEFERRAL_MS = 5;

/** A cluster in which no client watches, just after a tick and a batch. */
function idleCluster(options = {}) {
  const world = new World(options);
  for (const member of world.members) member.idle = true;
  const leader = world.elect();
  world.time.advance(1510);
  return { world, leader, followers: world.followers() };
}

const holders = (members: TestMember[], text: string) => members.filter((one) => one.has(text));
const stored = (member: TestMember) => member.replica.status().lastIndex;

function read(member: TestMember) {
  const result = { reached: false };
  const reached = () => {
    result.reached = true;
  };
  member.replica.readIndex({ reached, failed: () => {} });
  return result;
}

afterEach(() => vi.restoreAllMocks());

describe('a leader with idle followers', () => {
  it.each([
    [3, 1],
    [5, 2],
  ])('of %i members commits with %i frames; the rest follows in one batch', (members, frames) => {
    const { world, leader, followers } = idleCluster({ members });
    const send = vi.spyOn(LoopbackNetwork.prototype, 'send');
    const sent = () => send.mock.contexts.filter((network) => network === leader.network).length;
    for (const text of ['a', 'b', 'c']) {
      leader.write(text);
      world.time.settle();
      expect(leader.outcome(text)).toBeDefined();
    }
    expect(sent()).toBe(3 * frames);
    expect(holders(followers, 'c')).toHaveLength(0);
    world.time.advance(DEFERRAL_MS);
    expect(holders(followers, 'c')).toHaveLength(members - 1);
    expect(sent()).toBe(3 * frames + members - 1);
  });

  it('holds nothing back for a while after a large entry', () => {
    const { world, leader, followers } = idleCluster();
    const holdersOf = (text: string) => {
      leader.write(text);
      world.time.settle();
      return holders(followers, text).length;
    };
    expect(holdersOf('x'.repeat(200_000))).toBe(2);
    world.time.advance(5000);
    expect(holdersOf('last part')).toBe(2);
    world.time.advance(6000);
    expect(holdersOf('later')).toBe(0);
  });

  it('answers a write at either follower at once, and leaves the other out', () => {
    const { world, followers } = idleCluster();
    for (const [at, member] of [...followers, ...followers].entries()) {
      member.write(`text ${at}`);
      world.time.settle();
      expect(member.outcome(`text ${at}`)).toBeDefined();
      expect(stored(followers.find((other) => other !== member)!)).toBeLessThan(stored(member));
    }
  });

  it('gives a read at any member every acknowledged write at once', () => {
    const { world, leader } = idleCluster();
    for (const member of world.members) {
      leader.write(`for ${member.id}`);
      world.time.settle();
      const result = read(member);
      world.time.settle();
      expect([result.reached, member.has(`for ${member.id}`)]).toEqual([true, true]);
    }
  });

  it('sends every commit at once to a follower that watches or reads local state', () => {
    const { world, leader, followers } = idleCluster();
    followers[0]!.replica.attend();
    followers[1]!.idle = false;
    world.time.advance(100);
    leader.write('a');
    world.time.settle();
    expect(holders(followers, 'a')).toHaveLength(2);
    world.time.advance(1000);
    leader.write('b');
    world.time.settle();
    expect(holders(followers, 'b')).toEqual([followers[1]]);
  });

  it.each(['write', 'read'])('delays only one %s when its partner stalls', (kind) => {
    const { world, leader, followers } = idleCluster();
    leader.write('first');
    world.time.settle();
    const partner = followers.find((member) => stored(member) === stored(leader))!;
    world.time.advance(DEFERRAL_MS);
    partner.stalledUntilMs = world.time.monotonicMs() + 500;
    const ask = (text: string) => {
      const result = kind === 'read' ? read(leader) : leader.write(text);
      world.time.settle();
      return () => result?.reached ?? leader.has(text);
    };
    const isDone = ask('a');
    expect(isDone()).toBe(false);
    world.time.advance(DEFERRAL_MS);
    expect(isDone()).toBe(true);
    expect(['b', 'c', 'd'].map((text) => ask(text)())).toEqual([true, true, true]);
  });

  it('does not keep a slow follower in the quorum, although it watches', () => {
    const { world, leader, followers } = idleCluster({ wal: true });
    followers[0]!.idle = false;
    followers[0]!.diskDelayMs = 3;
    world.time.advance(200);
    const isPrompt = (text: string) => {
      leader.write(text);
      world.time.settle();
      const prompt = leader.has(text);
      world.time.advance(20);
      return prompt;
    };
    const prompt = Array.from({ length: 12 }, (_, at) => isPrompt(`text ${at}`));
    expect(prompt.slice(3)).toEqual(Array(9).fill(true));
  });

  it('transfers leadership at once to the follower that it had left out', () => {
    const { world, leader, followers } = idleCluster();
    leader.write('a');
    world.time.settle();
    const behind = followers.find((member) => stored(member) < stored(leader))!;
    leader.replica.transferLeadership(behind.id, () => {});
    world.time.settle();
    expect(world.leader).toBe(behind);
  });

  it('is replaced as soon as the first follower campaigns, whichever log that one has', () => {
    const send = vi.spyOn(LoopbackNetwork.prototype, 'send');
    const isVote = ([, frame]: (typeof send.mock.calls)[number]) =>
      decodeFrame(frame).some(({ kind }) => kind === 'vote');
    for (let seed = 1; seed <= 12; seed++) {
      const { world, leader } = idleCluster({ seed });
      leader.write('a');
      world.time.settle();
      world.kill(leader);
      send.mockClear();
      world.time.until('a follower campaigns', () => send.mock.calls.some(isVote));
      world.time.settle();
      expect(world.leader?.has('a'), `seed ${seed}`).toBe(true);
    }
  });
});

describe('a deferred command', () => {
  it('shares the entry of the next command of its member', () => {
    const { world, leader } = idleCluster();
    for (const member of world.members) {
      const before = stored(leader);
      member.write(`join ${member.id}`, true);
      world.time.settle();
      expect(stored(leader)).toBe(before);
      member.write(`release ${member.id}`);
      world.time.settle();
      expect(member.journal.slice(-2)).toEqual([`join ${member.id}`, `release ${member.id}`]);
      expect(stored(leader)).toBe(before + 1);
    }
  });

  it('goes alone after 10 ms, or when it is hurried', () => {
    const { world, followers } = idleCluster();
    const member = followers[0]!;
    member.write('a', true);
    world.time.settle();
    world.time.advance(2 * DEFERRAL_MS);
    expect(member.has('a')).toBe(true);
    member.write('b', true);
    member.replica.hurry();
    world.time.settle();
    expect(member.has('b')).toBe(true);
  });
});
