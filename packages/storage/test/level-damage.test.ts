import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CheckpointStore, FileError } from '@lockstep/model';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { rounds } from '../../../test/support/rounds.ts';
import { LevelCheckpointDirectory } from '../src/level-checkpoint-directory.ts';
import { liveTables } from '../src/level-manifest.ts';

const root = temporaryDirectory(afterAll, 'lockstep-level-');
const checkpoints = new LevelCheckpointDirectory(root, { writeBufferBytes: 64 * 1024 });
const bytes = (text: string) => Buffer.from(text);

const open = (name: string, create = false) =>
  new Promise<{ error: FileError | undefined; store: CheckpointStore }>((resolve) =>
    checkpoints.open(name, create, (error, store) => resolve({ error, store })),
  );
const close = (store: CheckpointStore) =>
  new Promise<void>((resolve) => store.close(() => resolve()));

/** Several tables of several blocks each, some of them merged. */
beforeAll(async () => {
  const { store } = await open('whole', true);
  for (let round = 0; round < 40; round++) {
    const changes = Array.from({ length: 100 }, (_, i) => ({
      key: bytes(`key ${(i * 7919 + round) % 5000}`),
      value: bytes(`${round} `.repeat(20 + ((i * 31) % 60))),
    }));
    await new Promise<void>((resolve) => store.write(changes, false, () => resolve()));
  }
  await close(store);
  await close((await open('whole')).store);
});

it('opens a checkpoint that is whole', async () => {
  const { error, store } = await open('whole');
  expect(error).toBe(undefined);
  await close(store);
});

it('names the table that is damaged, wherever a bit flips, and the process lives', async () => {
  const current = readFileSync(join(root, 'whole', 'CURRENT'), 'latin1').trim();
  // A table that was merged into others may still be there, and nobody reads it.
  const live = liveTables(readFileSync(join(root, 'whole', current)));
  const tables = readdirSync(join(root, 'whole')).filter(
    (name) => name.endsWith('.ldb') && live.has(Number.parseInt(name, 10)),
  );
  expect(tables.length).toBeGreaterThan(1);
  const flips = rounds(15, 60);
  for (let i = 0; i < flips; i++) {
    const table = tables[i % tables.length]!;
    const damaged = readFileSync(join(root, 'whole', table));
    // The last 48 bytes hold padding that means nothing.
    const at = Math.floor(((i + 0.5) / flips) * (damaged.length - 48));
    damaged[at] = damaged[at]! ^ (1 << (i % 8));
    cpSync(join(root, 'whole'), join(root, 'damaged'), { recursive: true });
    writeFileSync(join(root, 'damaged', table), damaged);
    const { error } = await open('damaged');
    expect(error, `byte ${at} of ${table}`).toMatchObject({ code: 'EBADF' });
    expect(error!.message).toContain(table);
    rmSync(join(root, 'damaged'), { recursive: true });
  }
});

it.each([
  ['its end', 'ab', (log: Buffer, ends: number[]) => log.subarray(0, ends[1])],
  ['half a batch', 'ab', (log: Buffer, ends: number[]) => log.subarray(0, ends[2]! - 5)],
  ['a sector', 'a', (log: Buffer, ends: number[]) => log.fill(0, ends[0]! + 10, ends[1])],
  ['everything', '', (log: Buffer) => log.subarray(0, 0)],
  ['nothing', 'abcd', (log: Buffer) => log],
])('leaves no hole when the older of two logs has lost %s', async (name, kept, damage) => {
  const { store } = await open(name, true);
  const path = join(root, name, '000003.log');
  const ends: number[] = [];
  for (const key of 'abcd') {
    const changes = [{ key: bytes(key), value: bytes(key.repeat(50)) }];
    await new Promise<void>((resolve) => store.write(changes, true, () => resolve()));
    ends.push(readFileSync(path).length);
  }
  await close(store);
  const log = readFileSync(path);
  writeFileSync(join(root, name, '000004.log'), log.subarray(ends[2]));
  writeFileSync(path, damage(log.subarray(0, ends[2]), ends));
  const again = (await open(name)).store;
  const values = await new Promise<(Uint8Array | undefined)[]>((resolve) =>
    again.getMany([...'abcd'].map(bytes), (_error, found) => resolve(found)),
  );
  await close(again);
  // LevelDB drops the rest of a block after a damaged record.
  expect([...'abcd'].filter((_key, at) => values[at] !== undefined).join('')).toBe(kept);
});

it('passes over what a crash left behind', async () => {
  cpSync(join(root, 'whole'), join(root, 'crashed'), { recursive: true });
  writeFileSync(join(root, 'crashed', '999999.ldb'), 'half a table');
  const { error, store } = await open('crashed');
  expect(error).toBe(undefined);
  await close(store);
});
