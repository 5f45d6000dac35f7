// @module-tag search

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { reportFigure } from '../support/figures.ts';
import { Redis } from '../support/redis.ts';
import { isLong } from '../support/rounds.ts';
import { pass } from '../support/until.ts';

const LOCKS = 1_000_000;
const BATCH = 500;
const MEBIBYTE = 1024 * 1024;
/** Nothing expires while it fills, which takes half a minute; then all of it within a minute. */
const FILL_MS = 120_000;
const EXPIRE_MS = 60_000;

/** Takes minutes: part of the long run, on a machine that does nothing else. */
describe.runIf(isLong)('a million Redis locks with a time to live', () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start(1);
  });
  afterAll(() => cluster?.stop());

  /** Each scrape resets the longest stall, so both figures come from the same one. */
  const scrape = async () => {
    const answer = await fetch(`http://127.0.0.1:${cluster.members[0]!.ports.admin}/metrics`);
    const text = await answer.text();
    const metric = (name: string) => Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(text)?.[1]);
    return {
      resident: metric('process_resident_memory_bytes') / MEBIBYTE,
      stallMs: metric('lockstep_event_loop_delay_max_seconds') * 1000,
    };
  };

  it('take less than 600 MiB and all expire', async () => {
    const client = await Redis.open((await cluster.leader()).ports.redis);
    const startedAt = Date.now();
    const from = startedAt + FILL_MS;
    for (let first = 0; first < LOCKS; first += BATCH) {
      const commands = Array.from({ length: BATCH }, (_, i) => {
        const number = first + i;
        const owner = `${number.toString(16).padStart(8, '0')}-3f1b-4c2e-9d7a-5b6c7d8e9f00`;
        // Spread over the minute in no order.
        const until = from + ((number * 7919) % EXPIRE_MS);
        return ['SET', `lock:order:${number}`, owner, 'NX', 'PX', until - Date.now()];
      });
      await Promise.all(client.pipeline(commands));
    }
    const filledAt = Date.now();
    expect(await client.call('DBSIZE')).toBe(LOCKS);
    const { resident } = await scrape();
    console.log(`filled in ${(filledAt - startedAt) / 1000} s: ${resident.toFixed(0)} MiB`);
    expect(resident).toBeLessThan(600);

    await pass(Math.max(0, from - Date.now()));
    await scrape();
    const stalls: number[] = [];
    let left = LOCKS;
    let most = resident;
    while (left > 0 && Date.now() < from + 2 * EXPIRE_MS) {
      await pass(1000);
      const now = await scrape();
      stalls.push(now.stallMs);
      most = Math.max(most, now.resident);
      left = Number(await client.call('DBSIZE'));
    }
    const tookMs = Date.now() - from;
    const sorted = stalls.toSorted((a, b) => a - b);
    const middle = sorted[sorted.length >> 1]!;
    console.log(
      `gone after ${(tookMs / 1000).toFixed(1)} s; longest stall of each second: ` +
        `median ${middle.toFixed(0)}, worst ${sorted.at(-1)!.toFixed(0)} ms; ` +
        `at most ${most.toFixed(0)} MiB`,
    );
    expect(left).toBe(0);
    reportFigure('a million locks expire: delay of the last, ms', tookMs - EXPIRE_MS);
    reportFigure('a million locks expire: longest stall, ms', sorted.at(-1));
    client.close();
  }, 900_000);
});
