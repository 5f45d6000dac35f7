// @module-tag change

import { expect, it } from 'vitest';
import { SegmentFiles } from '../src/wal/segment-files.ts';
import { SpareSegment } from '../src/wal/spare-segment.ts';
import { memoryWorld } from './virtual-fixtures.ts';

const MEBIBYTE = 1024 * 1024;

it('who needs a segment on a slow disk gets what there is of it', () => {
  const { turns, disk } = memoryWorld();
  const spares = new SpareSegment(new SegmentFiles(disk.mount(), ''), {
    firstBytes: 64 * MEBIBYTE,
    sizeBytesMax: 64 * MEBIBYTE,
    clock: turns,
    retryMs: 1000,
    failed: () => expect.unreachable(),
    space: () => {},
  });
  // Four mebibytes a second.
  disk.delayMs = ({ kind }) => (kind === 'write' ? 250 : 0);
  const sizes: number[] = [];
  const take = () => spares.take(4096, ({ sizeBytes }) => sizes.push(sizeBytes / MEBIBYTE));
  spares.prepare();
  turns.advance(2000);
  take();
  turns.advance(300);
  expect(sizes, 'what was made in two seconds').toEqual([9]);
  take();
  turns.advance(1100);
  expect(sizes, 'at once: no less than four').toEqual([9, 4]);
  spares.prepare();
  turns.advance(20_000);
  take();
  expect(sizes, 'with time enough').toEqual([9, 4, 64]);
});
