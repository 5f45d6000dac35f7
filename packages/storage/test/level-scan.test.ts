// @module-tag change

import { readdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import type { CheckpointSnapshot } from '@lockstep/model';
import { ClassicLevel } from 'classic-level';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { LevelCheckpointStore, type LevelDatabase } from '../src/level-checkpoint-store.ts';
import { temporaryDirectory } from './disk-fixtures.ts';

const KEYS = 8000;
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

function page(snapshot: CheckpointSnapshot): Promise<string[]> {
  return new Promise((resolve, reject) =>
    snapshot.next(20_000, (error, rows) => {
      if (error !== undefined) reject(new Error(error.message));
      else resolve(rows.map(({ key, value }) => `${hex(key)} ${hex(value)}`));
    }),
  );
}

async function rest(snapshot: CheckpointSnapshot): Promise<string[]> {
  const all: string[] = [];
  for (let rows = await page(snapshot); rows.length > 0; rows = await page(snapshot)) {
    all.push(...rows);
  }
  snapshot.close();
  return all;
}

/** Counts the iterators that read a snapshot. Another one only keeps the files. */
const reads = (calls: unknown[][]): number =>
  calls.filter(([options]) => 'snapshot' in Object(options)).length;

describe('a snapshot of a checkpoint that was just opened', () => {
  let directory: Awaited<ReturnType<typeof temporaryDirectory>>;
  let database: LevelDatabase;
  let expected: string[];
  let state = 1;
  const below = (limit: number): number => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
    return (state >>> 8) % limit;
  };

  /** Some keys are long, and some are prefixes of others. */
  const keyOf = (n: number): Buffer =>
    Buffer.from(`\xff\n${n >> 2}${'\0'.repeat(n % 50 === 3 ? 700 : n % 4)}`, 'latin1');

  async function change(count: number, isCompressible: boolean): Promise<void> {
    const batch = database.batch();
    for (let i = 0; i < count; i++) {
      const value = Buffer.alloc(below(100) === 0 ? 9000 : below(500), `value ${i}`);
      if (!isCompressible) for (let at = 0; at < value.length; at++) value[at] = below(256);
      if (below(5) === 0) batch.del(keyOf(below(KEYS)));
      else batch.put(keyOf(below(KEYS)), value);
    }
    await batch.write();
  }

  beforeAll(async () => {
    directory = await temporaryDirectory();
    const options = { keyEncoding: 'view', valueEncoding: 'view', maxFileSize: 2 ** 20 };
    database = new ClassicLevel(directory.path, options);
    await database.open();
    await change(2 * KEYS, false);
    // A compaction that merges two tables cuts its output into files.
    await database.compactRange(Uint8Array.of(0), Uint8Array.of(255, 255));
    await change(2 * KEYS, false);
    await database.compactRange(Uint8Array.of(0), Uint8Array.of(255, 255));
    // Each opening adds a table that overlaps the others. Two are too few for a compaction.
    for (const isCompressible of [true, false]) {
      await change(1500, isCompressible);
      await database.close();
      await database.open();
    }
    const pairs = await database.iterator().all();
    expected = pairs.map(([key, value]) => `${hex(key)} ${hex(value)}`);
  });

  afterAll(async () => {
    await database.close();
    await directory.dispose();
  });

  const tables = (): string[] => readdirSync(directory.path).filter((one) => one.endsWith('.ldb'));

  it("has LevelDB's rows, without using its iterator", async () => {
    expect(tables().length).toBeGreaterThan(3);
    const iterator = vi.spyOn(database, 'iterator').mockClear();
    expect(await rest(new LevelCheckpointStore(database).snapshot())).toEqual(expected);
    expect(reads(iterator.mock.calls)).toBe(0);
  });

  it('continues through LevelDB if it cannot read a table', async () => {
    const snapshot = new LevelCheckpointStore(database).snapshot();
    const first = await page(snapshot);
    // LevelDB has them open already.
    const paths = tables().map((name) => join(directory.path, name));
    for (const path of paths) renameSync(path, `${path}.away`);
    const iterator = vi.spyOn(database, 'iterator').mockClear();
    expect([...first, ...(await rest(snapshot))]).toEqual(expected);
    expect(reads(iterator.mock.calls)).toBe(1);
    for (const path of paths) renameSync(`${path}.away`, path);
  });

  it('keeps its files through later writes and a compaction', async () => {
    const snapshot = new LevelCheckpointStore(database).snapshot();
    await change(500, true);
    await database.compactRange(Uint8Array.of(0), Uint8Array.of(255, 255));
    const iterator = vi.spyOn(database, 'iterator').mockClear();
    expect(await rest(snapshot)).toEqual(expected);
    expect(reads(iterator.mock.calls)).toBe(0);
  });
});
