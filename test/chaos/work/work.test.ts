// @module-tag release
// @module-tag long

// A job and a group through kills, freezes and outages, judged by a fenced table in PostgreSQL.
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { connect } from '@lockstep/client';
import * as fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import * as database from '../../../packages/fencing/examples/postgresql.ts';
import { FaultyCluster } from '../../support/faulty-cluster.ts';
import { spawnTied } from '../../support/processes.ts';
import { isLong } from '../../support/rounds.ts';
import { pass } from '../../support/until.ts';

const FAULTS = 100;
const PARTITIONS = 9;
/** As in instance.mjs. */
const EVERY_MS = 2000;
const SKEWS_MS = [120_000, 119_700, 0, -120_000];
/** Longer than the instances' TTL. */
const AWAY_MS = 4000;

interface Step {
  readonly resource: string;
  readonly token: number;
  readonly due: number;
  readonly kind: string;
  readonly pid: number;
}

it.runIf(isLong)('keeps one holder, and runs each time once', { timeout: 1_800_000 }, async () => {
  const faulty = await FaultyCluster.start();
  onTestFinished(() => faulty.stop());
  const server = (await database.postgresql.start(true, ''))!;
  const { client: db } = await database.connect(server.address);
  await db.query(
    'CREATE TABLE steps (id SERIAL, resource TEXT, token FLOAT8, due FLOAT8, kind TEXT, pid INT)',
  );
  const { members } = faulty.cluster;
  const endpoints = members.map(({ ports }) => `127.0.0.1:${ports.etcd}`).join();
  const observer = await connect({ endpoints });
  /** The tokens of the runs that were recorded as finished, by due time. */
  const finished = new Map<number, number>();
  await observer.config('report.job/record', (keys) => {
    const { last } = JSON.parse(`${keys.get('') ?? '{}'}`);
    if (last && !finished.has(last.due)) finished.set(last.due, last.token);
  });

  const program = join(import.meta.dirname, 'instance.mjs');
  const start = (skewMs: number): ChildProcess => {
    const words = [program, endpoints, server.address, `${skewMs}`, `${PARTITIONS}`];
    const child = spawnTied(process.execPath, words);
    child.stderr!.resume();
    return child;
  };
  // The slowest clock makes the record, so that the others begin with minutes to make up.
  const instances = [start(SKEWS_MS.at(-1)!)];
  onTestFinished(async () => {
    for (const child of instances) child.kill('SIGKILL');
    await Promise.all([observer.close(), db.end()]);
    await server.stop();
  });
  await expect.poll(() => finished.size).toBeGreaterThan(0);
  instances.unshift(...SKEWS_MS.slice(0, -1).map(start));

  const frozen = new Set<number>();
  const restart = (signal: NodeJS.Signals) => async (at: number) => {
    const exit = once(instances[at]!, 'exit');
    instances[at]!.kill(signal);
    expect(await exit).toEqual(signal === 'SIGTERM' ? [0, null] : [null, signal]);
    instances[at] = start(SKEWS_MS[at]!);
    await pass(1500);
  };
  const away = (fault: 'kill' | 'freeze', count: number) => async (at: number) => {
    for (let next = 0; next < count; next++) await faulty.inject(fault, members[(at + next) % 3]!);
    await pass(count === 1 ? 1500 : AWAY_MS);
    await faulty.heal();
  };
  async function freeze(at: number): Promise<void> {
    frozen.add(instances[at]!.pid!);
    instances[at]!.kill('SIGSTOP');
    await pass(AWAY_MS);
    instances[at]!.kill('SIGCONT');
  }
  const faults = [
    ...[restart('SIGKILL'), restart('SIGKILL'), freeze, freeze],
    ...[away('kill', 1), away('freeze', 1), away('kill', 3), away('freeze', 2)],
  ];
  const draws = fc.tuple(fc.noBias(fc.nat(faults.length - 1)), fc.noBias(fc.nat(3)));
  for (const [fault, at] of await fc.sample(draws, { seed: 1, numRuns: FAULTS })) {
    expect(instances.map(({ exitCode }) => exitCode)).toEqual([null, null, null, null]);
    await faults[fault]!(at);
    await pass(700);
  }

  const end = Math.floor((Date.now() + SKEWS_MS[0]!) / EVERY_MS) * EVERY_MS;
  const patience = { timeout: 180_000, interval: 500 };
  await expect.poll(() => Math.max(...finished.keys()), patience).toBeGreaterThanOrEqual(end);
  const working = `SELECT count(DISTINCT resource)::INT AS held FROM steps
    WHERE kind = 'batch' AND id > (SELECT max(id) - 60 FROM steps) GROUP BY pid ORDER BY held`;
  const shares = async () => (await db.query(working)).rows.map(({ held }) => held);
  await expect.poll(shares, patience).toEqual([2, 2, 2, 3]);
  await restart('SIGTERM')(0);

  const steps: Step[] = (await db.query('SELECT * FROM steps ORDER BY id')).rows;
  const refused = steps.filter(({ kind }) => kind === 'refused');
  expect(refused.filter(({ pid }) => !frozen.has(pid))).toEqual([]);
  const latest = new Map<string, Step>();
  for (const step of steps.filter(({ kind }) => kind !== 'refused')) {
    const before = latest.get(step.resource) ?? step;
    const isSameHolder = step.token === before.token && step.pid === before.pid;
    expect(isSameHolder || step.token > before.token, JSON.stringify(step)).toBe(true);
    expect(step.due).toBeGreaterThanOrEqual(before.due);
    expect(step.token).toBeLessThanOrEqual(finished.get(step.due) ?? Infinity);
    latest.set(step.resource, step);
  }
  const done = steps.filter(({ kind, due }) => kind === 'done' && due <= end).map(({ due }) => due);
  const all = Array.from(
    { length: (end - done[0]!) / EVERY_MS + 1 },
    (_, at) => done[0]! + EVERY_MS * at,
  );
  expect([...new Set(done)]).toEqual(all);
  const holds = new Set(steps.map(({ resource, token }) => `${resource} ${token}`)).size;
  console.log(
    `${FAULTS} faults, ${holds} holds, ${all.length} due times, ${refused.length} refused writes, ` +
      `${done.length - all.length} runs that ended but were not recorded`,
  );
});
