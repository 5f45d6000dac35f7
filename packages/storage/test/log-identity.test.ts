import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { NodeFileSystem, openWal } from '../src/index.ts';

let path: string;
beforeEach(() => {
  path = mkdtempSync(join(tmpdir(), 'lockstep-identity-'));
});
afterEach(() => rmSync(path, { recursive: true }));

const FIRST = { voters: [1], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
const options = {
  scheduler: { post: setImmediate },
  clock: { monotonicMs: () => 0, setTimer: () => ({ cancel() {} }) },
  firstSegmentBytes: 64 * 1024,
};
const handlers = { failed() {}, available() {}, space() {} };

const open = (cluster: string, member = 1) =>
  new Promise((resolve) =>
    openWal(new NodeFileSystem(path), options)(
      { cluster, member },
      FIRST,
      handlers,
      (error, log) => (error ? resolve(error.message) : log.close(() => resolve('opened'))),
    ),
  );

it.each(['1', 'ABCDEF0123456789', 'aa\n'])('opens the log of cluster %j again', async (cluster) => {
  expect([await open(cluster), await open(cluster)]).toEqual(['opened', 'opened']);
  expect(await open('2')).toContain('belongs to member 1 of cluster');
});

it.each([
  ['jobs', 1, 'the cluster id "jobs"'],
  ['', 1, 'the cluster id ""'],
  ['f'.repeat(17), 1, 'must be 1 to 16 hex digits'],
  ['1', 2 ** 32, 'the member id 4294967296'],
  ['1', 1.5, 'the member id 1.5'],
  ['1', -1, 'the member id -1'],
])('refuses cluster %j with member %d, and writes no log', async (cluster, member, message) => {
  expect(await open(cluster, member)).toContain(message);
  expect(await open('3')).toBe('opened');
});

it('opens a log in which release 0.9.0 stored the end of a longer id', async () => {
  await open('0123456789abcdef');
  expect(await open('ffff0123456789abcdef')).toBe('opened');
});
