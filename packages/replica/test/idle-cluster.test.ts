import { describe, expect, it, vi } from 'vitest';
import { CheckpointWriter } from '../src/checkpoint/checkpoint-writer.ts';
import { World } from './test-world.ts';

/** `store` is the checkpoint of one of the members. */
function idle() {
  const applied = vi.spyOn(CheckpointWriter.prototype, 'entryDone');
  const world = new World({ wal: true });
  const leader = world.elect();
  leader.write('first');
  world.time.advance(10_000);
  const { store } = applied.mock.contexts.at(-1) as CheckpointWriter;
  applied.mockRestore();
  return { world, leader, store, batches: vi.spyOn(store, 'write') };
}

describe('an idle cluster', () => {
  it('keeps renewing its leases in the log, and writes a checkpoint batch once a minute', () => {
    const { world, leader, batches } = idle();
    const { appliedIndex } = leader.replica.status();
    world.time.advance(120_000);
    expect(leader.replica.status().appliedIndex - appliedIndex).toBeGreaterThan(70);
    expect(batches).toHaveBeenCalledTimes(2);
  });

  it('writes a command to the checkpoint without that wait', () => {
    const { world, leader, batches } = idle();
    leader.write('second');
    world.time.advance(300);
    expect(batches).toHaveBeenCalled();
  });

  it('opens a view of the checkpoint, as for a backup, without that wait', () => {
    const { world, leader } = idle();
    const opened = vi.fn();
    leader.replica.viewCheckpoint(opened);
    world.time.advance(300);
    expect(opened).toHaveBeenCalledWith(undefined, expect.anything());
  });

  it('writes every renewal while its disk is nearly full, to find out when it is full', () => {
    const { world, store, batches } = idle();
    Object.assign(store, { isShortOfSpace: true });
    world.time.advance(6200);
    expect(batches.mock.calls.length).toBeGreaterThanOrEqual(4);
  });

  it('replays the renewals that its checkpoints lack after a power loss', () => {
    const { world, leader } = idle();
    world.time.advance(30_000);
    const { appliedIndex } = leader.replica.status();
    for (const member of world.members) world.powerLoss(member);
    for (const member of world.members) world.start(member);
    expect(world.elect().replica.status().appliedIndex).toBeGreaterThan(appliedIndex);
  });
});
