import { Histogram, Registry } from 'prom-client';
import { expect, it } from 'vitest';
import { Instruments } from '../src/instruments.ts';

it('prints the times of log writes as a histogram with the buckets of etcd does', async () => {
  const name = 'etcd_disk_wal_fsync_duration_seconds';
  const [own, reference] = [new Registry(), new Registry()];
  const instruments = new Instruments();
  instruments.register(own);
  const histogram = new Histogram({
    name,
    help: 'Time to write and sync a log record.',
    buckets: Array.from({ length: 14 }, (_, i) => 0.001 * 2 ** i),
    registers: [reference],
  });
  for (const seconds of [0, 0.001, 0.001, 0.002, 0.5, 9]) {
    instruments.logSynced(seconds);
    histogram.observe(seconds);
  }
  const expected = await reference.getSingleMetricAsString(name);
  expect(await own.getSingleMetricAsString(name)).toBe(expected);
});
