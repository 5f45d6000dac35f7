import { createHistogram } from 'node:perf_hooks';
import type { LoadResult } from './load.ts';
import { answered, ZooKeeperConnection } from './zookeeper-client.ts';

const PATH = '/bench-watched';
const ROUND_MS_MAX = 30_000;
/** The most sessions opened at once. A listen backlog holds only a few hundred. */
const OPENING_MAX = 200;

/**
 * Sessions on all members watch one node. A round lasts from sending a change until every session
 * has its event. The rate counts events.
 */
export async function measureFanOut(
  ports: readonly number[],
  watchers: number,
  rounds: number,
): Promise<LoadResult> {
  const writer = new ZooKeeperConnection(ports[0] ?? 0);
  const value = Buffer.from('x');
  await answered((done) => writer.create(PATH, value, done));
  const sessions: ZooKeeperConnection[] = [];
  let lost = 0;
  const watch = (session: ZooKeeperConnection): Promise<void> =>
    answered((done) => session.getData(PATH, done, true));
  while (sessions.length < watchers) {
    const count = Math.min(OPENING_MAX, watchers - sessions.length);
    const opened = Array.from({ length: count }, (_, i) => {
      return new ZooKeeperConnection(ports[i % ports.length] ?? 0);
    });
    await Promise.all(opened.map(watch));
    for (const session of opened) session.onLoss = () => lost++;
    sessions.push(...opened);
  }
  const histogram = createHistogram();
  let totalMs = 0;
  for (let round = 0; round < rounds; round++) {
    // The first round's watches were set above.
    if (round > 0) await Promise.all(sessions.map(watch));
    let left = watchers;
    const told = new Promise<void>((resolve) => {
      const one = (): void => {
        if (--left === 0) resolve();
      };
      for (const session of sessions) session.onEvent = one;
    });
    const sentAt = performance.now();
    writer.setData(PATH, value, () => undefined);
    await Promise.race([told, timeout()]);
    if (left > 0) throw new Error(`${left} watchers heard nothing, ${lost} connections were lost`);
    const tookMs = performance.now() - sentAt;
    histogram.record(Math.max(1, Math.round(tookMs * 1000)));
    totalMs += tookMs;
  }
  for (const session of [writer, ...sessions]) session.close();
  return {
    clients: watchers,
    operations: watchers * rounds,
    perSecond: (watchers * rounds * 1000) / totalMs,
    p50Ms: histogram.percentile(50) / 1000,
    p99Ms: histogram.percentile(99) / 1000,
    maxMs: histogram.max / 1000,
    errors: 0,
    cpuMicros: Number.NaN,
  };
}

const timeout = (): Promise<void> =>
  new Promise((resolve) => setTimeout(resolve, ROUND_MS_MAX).unref());
