// @module-tag change

import { randomBytes } from 'node:crypto';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { CheckpointSnapshot } from '@lockstep/model';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { encryptTo, newKeyPair, openTarget } from '../src/index.ts';
import { ArchivedWorld } from './archived-world.ts';

const MIB = 1024 * 1024;
const ROW_BYTES = 64 * 1024;
const STORE_BYTES = 14 * MIB;

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

function usedBytes(): number {
  // The second collection waits until the first has freed its buffers.
  collect();
  collect();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

test("the memory for an encrypted snapshot does not grow with the store's size", async () => {
  const directory = temporaryDirectory(onTestFinished, 'lockstep-test-');
  const target = Object.assign(await openTarget(directory), { reading: 0 });
  // Virtual time must wait for the real files, or the jobs' limits run out.
  const awaited = <T>(call: Promise<T>): Promise<T> => {
    target.reading++;
    return call.finally(() => target.reading--);
  };
  const [put, list] = [target.put.bind(target), target.list.bind(target)];
  target.put = (...args) => awaited(put(...args));
  target.list = (...args) => awaited(list(...args));
  const recipients = [(await newKeyPair()).publicKey];
  const encryption = { recipients, cipher: await encryptTo(recipients) };
  const samples: number[] = [];
  let made = 0;
  /** Continues a checkpoint with rows that exist only while they are read. */
  const enlarged = (view: CheckpointSnapshot): CheckpointSnapshot => ({
    seek: (key) => view.seek(key),
    close: () => view.close(),
    next: (bytes, done) =>
      view.next(bytes, (error, rows) => {
        if (rows.length > 0 || made === STORE_BYTES) return done(error, rows);
        made += ROW_BYTES;
        if (made === 2 * MIB || made === STORE_BYTES) samples.push(usedBytes());
        done(undefined, [{ key: randomBytes(16), value: randomBytes(ROW_BYTES) }]);
      }),
  });
  const cluster = new ArchivedWorld({ members: 1 }, ({ replica }) => {
    const open = replica.viewCheckpoint.bind(replica);
    replica.viewCheckpoint = (done) => open((error, view) => done(error, enlarged(view)));
    return { target, encryption };
  });
  cluster.world.elect();
  const stored = () => cluster.status().progress?.snapshot;
  while (made === 0) await cluster.run(10);
  await cluster.whileStill(() => stored() === undefined && cluster.status().failures === 0);

  const [file] = await target.list(stored()!.name);
  expect(file!.size).toBeGreaterThan(STORE_BYTES);
  expect(samples[1]! - samples[0]!).toBeLessThan(5 * MIB);
});
