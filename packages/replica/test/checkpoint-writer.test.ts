import { crc32 } from 'node:zlib';
import {
  BinaryFormatError,
  type CheckpointStore,
  type Done,
  UnknownFormatError,
} from '@lockstep/model';
import { describe, expect, it } from 'vitest';
import {
  CheckpointWriter,
  decodePosition,
  encodePosition,
} from '../src/checkpoint/checkpoint-writer.ts';
import { VirtualTime } from './virtual-time.ts';

/** A store whose writes end when the test says so. */
function slowStore() {
  const writes: Done[] = [];
  const store = {
    write: (_changes: unknown, _sync: boolean, done: Done) => void writes.push(done),
  } as unknown as CheckpointStore;
  return { store, writes };
}

const configuration = {
  voters: [1],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

function writerOf(store: CheckpointStore, said: string[]): CheckpointWriter {
  return new CheckpointWriter(store, {
    clock: new VirtualTime(),
    flushMs: 100,
    flushBytes: 1000,
    syncMs: 1000,
    syncBytes: 1000,
    written: () => said.push('written'),
    failed: () => said.push('failed'),
  });
}

describe('the position of a checkpoint', () => {
  const encoded = () => Buffer.from(encodePosition({ index: 300, term: 7, configuration }));

  it('is damaged, and not newer, whichever bit is flipped', () => {
    for (let bit = 0; bit < 8 * encoded().length; bit++) {
      const bytes = encoded();
      bytes[bit >> 3]! ^= 1 << (bit & 7);
      expect(() => decodePosition(bytes), `bit ${bit}`).toThrow(BinaryFormatError);
    }
  });

  it('is newer when the checksum vouches for another format', () => {
    const bytes = encoded();
    bytes[0] = 2;
    bytes.writeUInt32LE(crc32(bytes.subarray(0, -4)), bytes.length - 4);
    expect(() => decodePosition(bytes)).toThrow(UnknownFormatError);
  });
});

describe('the checkpoint writer', () => {
  it.each([
    { valueBytes: 100, expected: [500, 1000, 1200] },
    { valueBytes: 1024, expected: [500, 1000, 1200] },
    { valueBytes: 20_000, expected: [300, 600, 900, 1200] },
  ])('lets a growing batch wait, within limits: $valueBytes bytes', ({ valueBytes, expected }) => {
    const { store, writes } = slowStore();
    const clock = new VirtualTime();
    const limits = { flushMs: 100, flushBytes: 1 << 20, syncMs: 10_000, syncBytes: 1 << 20 };
    const writer = new CheckpointWriter(store, { clock, ...limits, written() {}, failed() {} });
    const writtenAt: number[] = [];
    for (let ms = 0; ms < 2000; ms += 10) {
      if (ms < 1100) {
        writer.set('', 'key', new Uint8Array(valueBytes));
        writer.entryDone({ index: ms + 1, term: 1, configuration });
      }
      clock.advance(10);
      for (const done of writes.splice(0)) {
        writtenAt.push(ms + 10);
        done(undefined);
      }
    }
    expect(writtenAt).toEqual(expected);
  });

  it.each([
    { valueBytes: 100, batches: 0 },
    { valueBytes: 2000, batches: 1 },
  ])(
    'lets renewals wait only below the backlog limit: $valueBytes bytes',
    ({ valueBytes, batches }) => {
      const { store, writes } = slowStore();
      const clock = new VirtualTime();
      const limits = { flushMs: 100, flushBytes: 1 << 20, syncMs: 10_000, syncBytes: 1 << 20 };
      const renewals = { renewalsMs: 60_000, backlogBytesMax: 1000 };
      const writer = new CheckpointWriter(store, {
        clock,
        ...limits,
        ...renewals,
        written() {},
        failed() {},
      });
      writer.set('', 'lease', new Uint8Array(valueBytes));
      writer.entryDone({ index: 1, term: 1, configuration }, true);
      clock.advance(1000);
      expect(writes.length, 'batches').toBe(batches);
    },
  );

  it('lets a drain end when the member stops in the middle of a write', () => {
    const { store } = slowStore();
    const said: string[] = [];
    const writer = writerOf(store, said);
    writer.set('', 'key', Uint8Array.of(1));
    writer.entryDone({ index: 1, term: 1, configuration });
    writer.drain(() => said.push('drained'));
    writer.close();
    expect(said).toEqual(['drained']);
  });

  it('lets a drain end when another checkpoint takes over in the middle of a write', () => {
    const { store, writes } = slowStore();
    const said: string[] = [];
    const writer = writerOf(store, said);
    writer.set('', 'key', Uint8Array.of(1));
    writer.entryDone({ index: 1, term: 1, configuration });
    writer.drain(() => said.push('drained'));
    writer.retire(() => said.push('given up'));
    expect(said).toEqual([]);
    writes[0]!(undefined);
    expect(said).toEqual(['given up', 'drained']);
  });
});
