import { encodeFrame, LoopbackNetwork } from '@lockstep/transport';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { World } from './test-world.ts';

const ELECTION_MS = 1000;

describe('a killed leader is replaced sooner than the election timeout', () => {
  afterEach(() => vi.restoreAllMocks());

  it('also when its last frame and the end of its link come in one turn', () => {
    const started = vi.spyOn(LoopbackNetwork.prototype, 'start');
    const world = new World();
    const leader = world.elect();
    world.time.settle();
    const { term } = leader.replica.status();
    const from = leader.id;
    world.kill(leader);
    for (const { id: to, network } of world.followers()) {
      const [handler] = started.mock.calls[started.mock.contexts.indexOf(network)]!;
      const frame = encodeFrame([{ kind: 'heartbeat', from, to, term, commit: 0, readRound: 0 }]);
      handler.frame({ member: from, incarnation: 1, link: 0 }, frame, 'control');
    }
    world.time.advance(ELECTION_MS - 100);
    expect(world.leader).toBeDefined();
  });
});
