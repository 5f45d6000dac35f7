import { describe, expect, it } from 'vitest';
import { World } from './test-world.ts';

const ELECTION_MS = 1000;
const restored = { index: 0, commands: () => [], isUrgent: true };

describe('the first election of a cluster that clients wait for', () => {
  it.each([1, 3, 5])('does not wait for a timeout, with %d members', (members) => {
    const world = new World({ members, restored });
    world.time.advance(ELECTION_MS / 5);
    expect(world.leader?.replica.status()).toMatchObject({ term: 1 });
  });

  it('is held after the timeout if the first voter fails', () => {
    const world = new World({ restored });
    world.kill(world.member(1));
    expect(world.elect().id).not.toBe(1);
  });

  it('is not repeated when the first voter restarts', () => {
    const world = new World({ restored });
    world.elect();
    world.kill(world.member(1));
    const leader = world.elect();
    const { term } = leader.replica.status();
    world.start(world.member(1));
    world.time.advance(3 * ELECTION_MS);
    expect([world.leader, world.leader?.replica.status().term]).toEqual([leader, term]);
  });
});
