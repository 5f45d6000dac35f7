import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { LevelCheckpointDirectory } from '../src/level-checkpoint-directory.ts';
import { runCheckpointStoreSuite } from '../src/testing/checkpoint-store-suite.ts';
import { MemoryCheckpointDisk } from '../src/testing/memory-checkpoint-store.ts';
import { temporaryDirectory } from './disk-fixtures.ts';
import { seededRandom, Turns } from './turns.ts';

const framework = { describe, it, expect };

runCheckpointStoreSuite(framework, 'the memory checkpoint', async () => {
  const turns = new Turns();
  const disk = new MemoryCheckpointDisk({ random: seededRandom(1), scheduler: turns });
  return { directory: disk.mount(), drive: () => void turns.drain(), dispose: async () => {} };
});

runCheckpointStoreSuite(framework, 'classic-level', async () => {
  const { path, dispose } = await temporaryDirectory();
  return { directory: new LevelCheckpointDirectory(path), drive: () => {}, dispose };
});

it.each([64, 65, 200])('classic-level stores %i changes from an iterator', async (count) => {
  const { path, dispose } = await temporaryDirectory();
  const directory = new LevelCheckpointDirectory(path);
  const store = await promisify(directory.open.bind(directory))('a', true);
  const keys = Array.from({ length: count }, (_, i) => Uint8Array.of(i));
  await promisify(store.write.bind(store))(keys.map((key) => ({ key, value: key })).values(), true);
  const values = await promisify(store.getMany.bind(store))(keys);
  await new Promise((done) => store.close(done));
  await dispose();
  expect(values.map((value) => value?.[0])).toEqual(keys.map(([first]) => first));
});

it('classic-level lets other work run while a batch is slow to build', async () => {
  const { path, dispose } = await temporaryDirectory();
  const directory = new LevelCheckpointDirectory(path);
  const store = await promisify(directory.open.bind(directory))('a', true);
  let built = 0;
  // Each change takes a millisecond.
  const now = vi.spyOn(performance, 'now').mockImplementation(() => built);
  onTestFinished(() => now.mockRestore());
  function* changes() {
    for (; built < 900; built++) yield { key: Buffer.from(`${built}`), value: Uint8Array.of(1) };
  }
  const builtAtOtherWork = new Promise((resolve) => setImmediate(() => resolve(built)));
  await promisify(store.write.bind(store))(changes(), true);
  const [last] = await promisify(store.getMany.bind(store))([Buffer.from('899')]);
  await new Promise((done) => store.close(done));
  await dispose();
  expect(await builtAtOtherWork).toBeLessThan(200);
  expect(last?.[0]).toBe(1);
});

describe('memory checkpoint under a power loss', () => {
  it('loses only a suffix of what was not synced', () => {
    const kept = new Set<number>();
    for (let seed = 1; seed < 60; seed++) {
      const turns = new Turns();
      const disk = new MemoryCheckpointDisk({ random: seededRandom(seed), scheduler: turns });
      const directory = disk.mount();
      directory.open('a', true, (_error, store) => {
        const write = (number: number): void => {
          if (number > 6) return;
          const key = Uint8Array.of(number);
          store.write([{ key, value: key }], number === 2, () => write(number + 1));
        };
        write(1);
      });
      turns.drain();
      disk.crash();
      let count = 0;
      disk.mount().open('a', false, (_error, store) => {
        store.snapshot().next(1000, (_failure, records) => {
          count = records.length;
          expect(records.map(({ key }) => key[0])).toEqual([1, 2, 3, 4, 5, 6].slice(0, count));
        });
      });
      turns.drain();
      kept.add(count);
    }
    expect([...kept].sort()).toEqual([2, 3, 4, 5, 6]);
  });
});

describe('memory checkpoint that begins another log file', () => {
  it('may lose unsynced batches of the closed log and keep a later, synced one', () => {
    const kept = new Set<string>();
    for (let seed = 1; seed < 30; seed++) {
      const turns = new Turns();
      const disk = new MemoryCheckpointDisk({ random: seededRandom(seed), scheduler: turns });
      disk.logBytesMax = 5;
      disk.mount().open('a', true, (_error, store) => {
        const write = (number: number): void => {
          const key = Uint8Array.of(number);
          const sync = number === 1 || number === 4;
          if (number <= 4) store.write([{ key, value: key }], sync, () => write(number + 1));
        };
        write(1);
      });
      turns.drain();
      disk.crash();
      kept.add([...disk.checkpoints.get('a')!.records.values()].map((value) => value[0]).join(''));
    }
    expect([...kept].sort()).toEqual(['1234', '124', '14']);
  });
});
