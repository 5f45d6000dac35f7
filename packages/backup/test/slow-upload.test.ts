import { expect, it } from 'vitest';
import { VirtualTime } from '../../replica/test/virtual-time.ts';
import { Job } from '../src/archiver/job.ts';
import type { Bytes, Target } from '../src/target/target.ts';

it.each([
  [165_000, undefined],
  [400_000, expect.stringContaining('no progress')],
])('a part of 5 MiB that takes %i ms fails only far below 256 kbit/s', async (ms, failure) => {
  async function put(_name: string, bytes: Bytes): Promise<boolean> {
    for await (const _ of bytes) job.tick(ms);
    return true;
  }
  const limits = { idleMsMax: 120_000, pauseMsMax: 1000 };
  const job = new Job(new VirtualTime(), { url: 's3://b', put } as Target, limits);
  await job.start(async (run) => void (await run.put('a', [new Uint8Array(5 * 2 ** 20)])));
  expect(job.failure).toEqual(failure);
});
