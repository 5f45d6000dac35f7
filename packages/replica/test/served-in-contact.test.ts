// @module-tag change

import { describe, expect, it } from 'vitest';
import { World } from './test-world.ts';

const SEEDS = [1, 2, 3, 4, 5, 6, 7, 8];

/** Reads on every running member, and returns those that are not in contact when they answer. */
function servedWithoutContact(world: World): number[] {
  const running = world.members.filter(({ life }) => life.alive);
  const without: number[] = [];
  let open = running.length;
  for (const { id, replica } of running) {
    replica.readIndex({
      reached: () => {
        open--;
        if (!replica.inContact) without.push(id);
      },
      failed: (error) => expect.fail(error.message),
    });
  }
  world.time.until('all reads are answered', () => open === 0);
  return without;
}

function settled(members: number, seed: number): World {
  const world = new World({ members, seed });
  world.elect();
  world.time.advance(1000 + 13 * seed);
  return world;
}

describe.each([3, 5])('of %i members, one that answers a read is in contact', (members) => {
  it.each(SEEDS)('after the first election (seed %i)', (seed) => {
    expect(servedWithoutContact(new World({ members, seed }))).toEqual([]);
  });

  it.each(SEEDS)('after a time without a leader (seed %i)', (seed) => {
    const world = settled(members, seed);
    for (const member of world.members) world.isolate(member);
    world.time.advance(3000);
    for (const member of world.members) world.rejoin(member);
    expect(servedWithoutContact(world)).toEqual([]);
  });

  it.each(SEEDS)('after its restart (seed %i)', (seed) => {
    const world = settled(members, seed);
    const follower = world.followers()[0]!;
    world.kill(follower);
    world.time.advance(2000);
    world.start(follower);
    expect(servedWithoutContact(world)).toEqual([]);
  });

  it.each(SEEDS)('after a freeze (seed %i)', (seed) => {
    const world = settled(members, seed);
    world.followers()[0]!.stalledUntilMs = world.time.monotonicMs() + 2000;
    world.time.advance(2000);
    expect(servedWithoutContact(world)).toEqual([]);
  });
});

it.each(SEEDS)('adapters are told when their member can first serve (seed %i)', (seed) => {
  const world = new World({ seed });
  const told = new Set<number>();
  for (const member of world.members) {
    const { id, replica } = member;
    member.diskDelayMs = 5;
    replica.subscribe({
      transaction: () => {},
      skipped: () => {},
      changed: () => {
        if (replica.inContact && replica.joined) told.add(id);
      },
    });
  }
  world.elect();
  world.time.advance(1000);
  expect([...told].sort()).toEqual(world.ids);
});
