import { describe, expect, it } from 'vitest';
import { commandTable } from '../src/commands/command-table.ts';
import { ReadQueue } from '../src/session/read-queue.ts';
import { ReadBatch, ReadSlot, type SlotOwner } from '../src/session/slot.ts';
import { ManualClock } from './node-ports.ts';

const nobody = {} as SlotOwner;

function batchOf(...names: string[]): ReadBatch {
  const batch = new ReadBatch(nobody);
  for (const name of names) {
    const spec = commandTable.get(name)!;
    batch.slots.push(
      new ReadSlot({ spec, sizeBytes: 0, silent: false, tracked: false, startedMs: 0 }, [name], 0),
    );
  }
  return batch;
}

describe('reads whose barrier was reached', () => {
  it('give way after each slice, and keep their order over batches', () => {
    const posted: (() => void)[] = [];
    const answered: string[] = [];
    const clock = new ManualClock();
    const owner = {
      closed: false,
      answerRead: ({ spec }: ReadSlot) => {
        answered.push(spec.name);
        if (spec.name === 'eval_ro' || spec.name === 'keys') clock.advance(5);
      },
      readsAnswered: () => void answered.push('-'),
    };
    const queue = new ReadQueue(owner, clock, { post: (callback) => void posted.push(callback) });
    const round = () => {
      for (let i = 0; i < 2; i++) posted.shift()!();
    };
    const times = { clusterMs: 0, wallMs: 0 };
    queue.push(batchOf('get', 'eval_ro', 'get', 'keys', 'get'), times);
    queue.push(batchOf('exists'), times);
    expect(answered).toEqual(['get', 'eval_ro']);
    round();
    expect(answered).toEqual(['get', 'eval_ro', 'get', 'keys']);
    round();
    expect(answered).toEqual(['get', 'eval_ro', 'get', 'keys', 'get', 'exists', '-']);
    expect(posted).toEqual([]);
    queue.push(batchOf('get', 'eval_ro', 'get'), times);
    owner.closed = true;
    round();
    expect(answered.slice(7)).toEqual(['get', 'eval_ro', '-']);
  });
});
