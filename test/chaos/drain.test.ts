// @module-tag release

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster, type Member } from '../support/cluster.ts';
import { reportFigure } from '../support/figures.ts';
import { rounds } from '../support/rounds.ts';
import { pass, until } from '../support/until.ts';
import { type Journal, longestGapMs, startWriters } from './load.ts';

const RUNS = rounds(1, 20);
const NOISE_WATCHED_MS = rounds(0, 1000);
/** Each client is watched for so many answers after the leader is gone; the first may be its work. */
const ANSWERS_AFTER = rounds(20, 200);

describe('clients of the other members while the leader goes', () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start();
  });
  afterAll(() => cluster?.stop());

  it(
    `SIGTERM, ${RUNS} times: no write fails`,
    async () => {
      const runs: Departure[] = [];
      for (let run = 0; run < RUNS; run++) {
        runs.push(await leaderGoes(cluster, 'SIGTERM', `drain-${run}`, NOISE_WATCHED_MS));
      }
      console.log(`leader drained → longest gap of a client: ${told(runs, 'gapMs')}`);
      console.log(`in the second before: ${told(runs, 'noiseMs')}`);
      const writes = runs.flatMap(({ clients }) => clients.flatMap(({ history }) => history));
      expect(writes.filter(({ outcome }) => outcome !== 'ok')).toEqual([]);
      reportFigure('leader stopped: longest gap in commits, ms', worstGapMs(runs));
    },
    360_000 + RUNS * 20_000,
  );

  it(
    `SIGKILL, ${RUNS} times: commits go on`,
    async () => {
      const runs: Departure[] = [];
      for (let run = 0; run < RUNS; run++) {
        runs.push(await leaderGoes(cluster, 'SIGKILL', `kill-${run}`));
      }
      console.log(`leader killed → longest gap of a client: ${told(runs, 'gapMs')}`);
      reportFigure('leader killed: longest gap in commits, ms', worstGapMs(runs));
    },
    360_000 + RUNS * 20_000,
  );
});

const worstGapMs = (runs: readonly Departure[]): number =>
  Math.max(...runs.map(({ gapMs }) => gapMs));

function told(runs: readonly Departure[], figure: 'gapMs' | 'noiseMs'): string {
  return `${runs.map((run) => Math.round(run[figure])).join(', ')} ms`;
}

interface Departure {
  readonly gapMs: number;
  /** The same in the time watched before, while nothing was done to anybody. */
  readonly noiseMs: number;
  readonly clients: readonly Journal[];
}

/** Ends the leader under load on the protocols of the others, and starts it again afterwards. */
async function leaderGoes(
  cluster: Cluster,
  signal: 'SIGTERM' | 'SIGKILL',
  prefix: string,
  watchedBeforeMs = 0,
): Promise<Departure> {
  const leader: Member = await cluster.leader();
  const others = cluster.members.filter((member) => member !== leader);
  // The rest leaves the cores to the members: gaps are measured, not throughput.
  const writers = await startWriters(others, `${prefix}-`, 2);
  const clients = writers.map(({ journal }) => journal);
  await until(() => clients.every(({ acknowledgedMs }) => acknowledgedMs.length >= 20), 60_000);
  await pass(watchedBeforeMs);
  const fromMs = performance.now();
  await leader.stop(signal);
  const goneMs = performance.now();
  const unserved = () =>
    clients.filter(({ acknowledgedMs }) => (acknowledgedMs.at(-ANSWERS_AFTER) ?? 0) < goneMs);
  await until(
    () => unserved().length === 0,
    60_000,
    () => `${unserved()[0]?.history[0]?.client} is not served again`,
  );
  const toMs = performance.now();
  await Promise.all(writers.map((writer) => writer.stop()));
  const gapMs = Math.max(...clients.map((client) => longestGapMs(client, fromMs, toMs)));
  const noise = clients.map((client) => longestGapMs(client, fromMs - watchedBeforeMs, fromMs));
  leader.start();
  await cluster.allHealthy();
  return { gapMs, noiseMs: Math.max(...noise), clients };
}
