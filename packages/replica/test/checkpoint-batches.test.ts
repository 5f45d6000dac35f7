import {
  type CheckpointChange,
  type CheckpointStore,
  type FileError,
  toByteString,
  utf8Bytes,
} from '@lockstep/model';
import { describe, expect, it } from 'vitest';
import {
  CheckpointWriter,
  decodePosition,
  POSITION_KEY,
} from '../src/checkpoint/checkpoint-writer.ts';
import { VirtualTime } from './virtual-time.ts';

const body = (text: string) => utf8Bytes(text);

const configuration = {
  voters: [1, 2, 3],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

describe('the checkpoint writer', () => {
  function writing() {
    const time = new VirtualTime();
    const batches: { sync: boolean; index: number; keys: string[] }[] = [];
    const pending: ((error: FileError | undefined) => void)[] = [];
    const durable: number[] = [];
    const write = (batch: Iterable<CheckpointChange>, sync: boolean, finish: () => void) => {
      const changes = [...batch];
      const position = changes.find(({ key }) => key.length === POSITION_KEY.length)!;
      const keys = changes.filter(({ key }) => key.length > 1).map(({ key }) => toByteString(key));
      batches.push({ sync, index: decodePosition(position.value!).index, keys });
      pending.push(finish);
    };
    const writer = new CheckpointWriter({ write } as unknown as CheckpointStore, {
      clock: time,
      flushMs: 100,
      flushBytes: 10_000,
      syncMs: 1000,
      syncBytes: 1 << 20,
      written: (position) => position !== undefined && durable.push(position.index),
      failed: () => {},
    });
    const entry = (index: number, ...keys: string[]) => {
      writer.entryBegun();
      for (const key of keys) writer.set('', key, body(`value of ${index}`));
      writer.entryDone({ index, term: 1, configuration });
    };
    return { time, writer, batches, pending, durable, entry };
  }

  it('gathers rows for a while and cuts only at the end of an entry', () => {
    const { time, writer, batches, pending, entry } = writing();
    entry(1, 'k1', 'k2');
    entry(2, 'k1');
    writer.entryBegun();
    writer.set('', 'k3', body('half'));
    time.advance(150);
    expect(batches).toEqual([]);
    writer.entryDone({ index: 3, term: 1, configuration });
    time.advance(100);
    expect(batches).toEqual([{ sync: true, index: 3, keys: ['k1', 'k2', 'k1', 'k3'] }]);
    expect(toByteString(writer.unflushed('k1')!)).toBe('value of 2');
    pending.shift()!(undefined);
    expect(writer.unflushed('k1')).toBe(null);
    expect(writer.backlogBytes).toBe(0);
  });

  it('syncs every batch, and reports a durable position now and then, also when idle', () => {
    const { time, batches, pending, durable, entry } = writing();
    entry(1, 'k1');
    time.advance(100);
    pending.shift()!(undefined);
    expect(durable).toEqual([]);
    time.advance(1500);
    pending.shift()!(undefined);
    expect(batches.map(({ sync }) => sync)).toEqual([true, true]);
    expect(durable).toEqual([1]);
    time.advance(5000);
    expect(batches).toHaveLength(2);
  });

  it('writes one batch at a time and drains everything when asked', () => {
    const { writer, batches, pending, durable, entry } = writing();
    entry(1, 'x'.repeat(10_000));
    entry(2, 'y'.repeat(10_000));
    expect(batches).toHaveLength(1);
    let drained = false;
    writer.drain(() => {
      drained = true;
    });
    pending.shift()!(undefined);
    expect(drained).toBe(false);
    pending.shift()!(undefined);
    expect(drained).toBe(true);
    expect(durable).toEqual([2]);
  });
});
