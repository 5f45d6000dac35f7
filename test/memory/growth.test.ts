// @module-tag release

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { Redis } from '../support/redis.ts';
import { isLong, rounds } from '../support/rounds.ts';

const MEBIBYTE = 1024 * 1024;
const OVERWRITE_MS = 60_000;
/** A heap grows further where others leave its collector little time. */
const SMALL_KEYS_MIB = isLong ? 300 : 500;

describe('memory', () => {
  let cluster: Cluster;
  beforeAll(async () => {
    // A leader and a follower.
    cluster = await Cluster.start(rounds(2, 3));
  });
  afterAll(() => cluster?.stop());

  const resident = async (): Promise<number[]> =>
    Promise.all(
      cluster.members.map(async (member) => {
        const answer = await fetch(`http://127.0.0.1:${member.ports.admin}/metrics`);
        const text = await answer.text();
        return Number(/^process_resident_memory_bytes (\S+)$/m.exec(text)?.[1]) / MEBIBYTE;
      }),
    );

  it(`100,000 small keys: under ${SMALL_KEYS_MIB} MiB a member`, async () => {
    const client = await Redis.open((await cluster.leader()).ports.redis);
    for (let batch = 0; batch < 100; batch++) {
      const commands = Array.from({ length: 1000 }, (_, i) => [
        ...['SET', `key:${batch * 1000 + i}`, `value-${i}`],
      ]);
      await Promise.all(client.pipeline(commands));
    }
    expect(await client.call('DBSIZE')).toBe(100_000);
    const sizes = await resident();
    console.log(`100,000 keys: ${sizes.map((size) => size.toFixed(0)).join(', ')} MiB`);
    for (const size of sizes) expect(size).toBeLessThan(SMALL_KEYS_MIB);
    client.close();
  });

  // Gross leaks are found in each run: `noise.test.ts`.
  it.runIf(isLong)(
    'overwriting 10,000 keys: less than 32 MiB more after second 20',
    async () => {
      const client = await Redis.open((await cluster.leader()).ports.redis);
      const startedAt = performance.now();
      let warm: number[] | undefined;
      let count = 0;
      while (performance.now() - startedAt < OVERWRITE_MS) {
        const commands = Array.from({ length: 500 }, () => {
          count++;
          return ['SET', `key:${count % 10_000}`, `${count}`.padEnd(256, 'x')];
        });
        await Promise.all(client.pipeline(commands));
        if (warm === undefined && performance.now() - startedAt > 20_000) warm = await resident();
      }
      const sizes = await resident();
      const grown = sizes.map((size, i) => size - (warm?.[i] ?? 0));
      console.log(
        `${count} overwrites: ${sizes.map((size) => size.toFixed(0)).join(', ')} MiB, ` +
          `since second 20: ${grown.map((size) => size.toFixed(1)).join(', ')} MiB`,
      );
      for (const growth of grown) expect(growth).toBeLessThan(32);
      client.close();
    },
    180_000,
  );
});
