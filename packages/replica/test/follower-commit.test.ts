import { decodeFrame, LoopbackNetwork } from '@lockstep/transport';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { type TestMember, World, type WorldOptions } from './test-world.ts';

/** A cluster in which the leader no longer gets acknowledgements. */
function withoutAcknowledgements(options: WorldOptions = {}) {
  const world = new World(options);
  const leader = world.elect();
  world.time.advance(1510);
  const { send } = LoopbackNetwork.prototype;
  const lossy = vi.spyOn(LoopbackNetwork.prototype, 'send');
  lossy.mockImplementation(function (this: LoopbackNetwork, to, frame, channel) {
    const isLost = decodeFrame(frame).some(({ kind }) => kind === 'append-response');
    return isLost || send.call(this, to, frame, channel);
  });
  return { world, leader, followers: world.followers(), heal: () => lossy.mockRestore() };
}

/** Whether the read saw that text. Undefined until it is answered. */
function read(member: TestMember, text: string): { saw?: boolean } {
  const result: { saw?: boolean } = {};
  const reached = (): void => {
    result.saw = member.has(text);
  };
  member.replica.readIndex({ reached, failed: () => {} });
  return result;
}

afterEach(() => vi.restoreAllMocks());

describe('a write at a follower', () => {
  it('is answered and watched before the leader commits it, and no read misses it', () => {
    const { world, leader, followers, heal } = withoutAcknowledgements();
    followers[0]!.write('a');
    world.time.settle();
    expect(followers[0]!.outcome('a')).toBeDefined();
    expect([followers[1]!.journal, leader.has('a')]).toEqual([['a'], false]);
    const atLeader = read(leader, 'a');
    world.time.settle();
    expect(atLeader).toEqual({});
    heal();
    world.time.until('the read is answered', () => atLeader.saw !== undefined);
    expect(atLeader.saw).toBe(true);
  });

  it('survives a leader that never knew of its commit', () => {
    const { world, leader, followers, heal } = withoutAcknowledgements();
    world.hub.cut(leader.id, followers[1]!.id);
    followers[0]!.write('a');
    world.time.settle();
    expect(followers[0]!.outcome('a')).toBeDefined();
    world.kill(leader);
    heal();
    const elsewhere = read(followers[1]!, 'a');
    world.time.until('the read is answered', () => elsewhere.saw !== undefined);
    expect(elsewhere.saw).toBe(true);
  });

  it('waits for the commit index of five voters', () => {
    const { world, followers, heal } = withoutAcknowledgements({ members: 5 });
    followers[0]!.write('a');
    world.time.settle();
    expect(followers[0]!.outcome('a')).toBeUndefined();
    heal();
    world.time.until('it is answered', () => followers[0]!.outcome('a') !== undefined);
  });
});
