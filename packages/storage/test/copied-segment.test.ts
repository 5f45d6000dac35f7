import { linkSync, readdirSync, readFileSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { NodeFileSystem, openWal } from '../src/index.ts';
import { temporaryDirectory } from './disk-fixtures.ts';

const FIRST = { voters: [1], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
const SEGMENT_BYTES = 256 * 1024;
const options = {
  scheduler: { post: setImmediate },
  clock: { monotonicMs: () => 0, setTimer: () => ({ cancel() {} }) },
  firstSegmentBytes: SEGMENT_BYTES,
  copiedBytesMax: 0,
};
const handlers = { failed() {}, available() {}, space() {} };

const openAndClose = (path: string) =>
  new Promise((resolve, reject) =>
    openWal(new NodeFileSystem(path), options)(
      { cluster: '1', member: 1 },
      FIRST,
      handlers,
      (error, log) => (error ? reject(error) : log.close(resolve)),
    ),
  );

/** Whether a start after `change` replaces the last segment's file. Its bytes must stay the same. */
async function isCopiedAfter(change: (file: string, root: string) => void) {
  const { path, dispose } = await temporaryDirectory();
  onTestFinished(dispose);
  await openAndClose(path);
  const name = readdirSync(join(path, 'wal')).find((one) => /^\d+\./.test(one));
  const segment = join(path, 'wal', name);
  change(segment, path);
  const [{ ino, blocks, size }, bytes] = [statSync(segment), readFileSync(segment)];
  await openAndClose(path);
  expect(readFileSync(segment).equals(bytes)).toBe(true);
  return { isCopied: statSync(segment).ino !== ino, isCompressed: blocks * 512 < size };
}

it('a start continues in a plain last segment, unless the file system compresses it', async () => {
  const { isCopied, isCompressed } = await isCopiedAfter(() => {});
  expect(isCopied).toBe(isCompressed);
});

it.each([
  ['another hard link', (file: string, root: string) => linkSync(file, join(root, 'link'))],
  [
    'holes',
    (file: string) => {
      truncateSync(file, 4096);
      truncateSync(file, SEGMENT_BYTES);
    },
  ],
])('a start continues in a new file if the last segment has %s', async (_, change) => {
  expect((await isCopiedAfter(change)).isCopied).toBe(true);
});
