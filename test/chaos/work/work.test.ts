// @module-tag release
// @module-tag first

// A job and a group, with an instance in each language, through kills, freezes and outages.
import { type ChildProcess, execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect } from '@lockstep/client';
import * as fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { jars, java } from '../../interop/drivers/runners.ts';
import { FaultyCluster } from '../../support/faulty-cluster.ts';
import { spawnTied } from '../../support/processes.ts';
import { pythonWithClient } from '../../support/python-client.ts';
import { rounds } from '../../support/rounds.ts';
import { pass } from '../../support/until.ts';
import { type Step, startFencedTable } from './fenced-table.ts';

const FAULTS = rounds(20, 100);
/** As in the instances' programs. */
const EVERY_MS = 2000;
/** Longer than the instances' TTL. */
const AWAY_MS = 4000;
const PATIENCE = { timeout: 240_000, interval: 1000 };

const here = (file: string): string => join(import.meta.dirname, file);

async function programs(): Promise<string[][]> {
  const built = mkdtempSync(join(tmpdir(), 'lockstep-instances-'));
  onTestFinished(() => rmSync(built, { recursive: true }));
  const run = promisify(execFile);
  const flags = ['-trimpath', '-gcflags=all=-l -dwarf=false -c=1', '-o', join(built, 'go')];
  const env = { ...process.env, CGO_ENABLED: '0' };
  await run('go', ['build', ...flags, here('instance.go')], { cwd: here('../../interop'), env });
  await run('javac', ['-cp', jars('lockstep-java'), '-d', built, here('Instance.java')]);
  return [
    [process.execPath, here('instance.mjs')],
    [...pythonWithClient(), here('instance.py')],
    [join(built, 'go')],
    java([jars('lockstep-java'), built], 'Instance'),
  ];
}

it('keeps one holder, and runs each time once', { timeout: 1_800_000 }, async () => {
  const commands = await programs();
  const faulty = await FaultyCluster.start();
  onTestFinished(() => faulty.stop());
  const table = await startFencedTable();
  const { members } = faulty.cluster;
  const endpoints = members.map(({ ports }) => `127.0.0.1:${ports.etcd}`).join();
  const observer = await connect({ endpoints });
  /** The tokens of the runs that were recorded as finished, by due time. */
  const finished = new Map<number, number>();
  await observer.config('report.job/record', (keys) => {
    const { last } = JSON.parse(`${keys.get('') ?? '{}'}`);
    if (last && !finished.has(last.due)) finished.set(last.due, last.token);
  });

  const starts: ChildProcess[] = [];
  function start(at: number): ChildProcess {
    const [program, ...words] = commands[at]!;
    const child = spawnTied(program!, [...words, endpoints, `${table.url}/${starts.length}`]);
    child.stderr!.resume();
    starts.push(child);
    return child;
  }
  const instances = commands.map((_, at) => start(at));
  onTestFinished(async () => {
    for (const child of instances) child.kill('SIGKILL');
    await observer.close();
  });
  async function shares(): Promise<number[]> {
    const latest = (await table.steps()).filter(({ kind }) => kind === 'batch').slice(-60);
    const byInstance = Map.groupBy(latest, ({ instance }) => instance).values();
    return [...byInstance].map((own) => new Set(own.map(({ resource }) => resource)).size).sort();
  }
  await expect.poll(shares, PATIENCE).toEqual([2, 2, 2, 3]);

  const frozen = new Set<number>();
  async function kill(at: number): Promise<void> {
    const exit = once(instances[at]!, 'exit');
    instances[at]!.kill('SIGKILL');
    await exit;
    instances[at] = start(at);
    await pass(1500);
  }
  const away = (fault: 'kill' | 'freeze', count: number) => async (at: number) => {
    for (let next = 0; next < count; next++) await faulty.inject(fault, members[(at + next) % 3]!);
    await pass(count === 1 ? 1500 : AWAY_MS);
    await faulty.heal();
  };
  async function freeze(at: number): Promise<void> {
    frozen.add(starts.indexOf(instances[at]!));
    instances[at]!.kill('SIGSTOP');
    await pass(AWAY_MS);
    instances[at]!.kill('SIGCONT');
  }
  const faults = [
    ...[kill, kill, freeze, freeze],
    ...[away('kill', 1), away('freeze', 1), away('kill', 3), away('freeze', 2)],
  ];
  const draws = fc.tuple(fc.noBias(fc.nat(faults.length - 1)), fc.noBias(fc.nat(3)));
  for (const [fault, at] of await fc.sample(draws, { seed: 1, numRuns: FAULTS })) {
    expect(instances.map(({ exitCode }) => exitCode)).toEqual([null, null, null, null]);
    await faults[fault]!(at);
    await pass(700);
  }

  const end = Math.floor(Date.now() / EVERY_MS) * EVERY_MS;
  await expect.poll(() => Math.max(...finished.keys()), PATIENCE).toBeGreaterThanOrEqual(end);
  await expect.poll(shares, PATIENCE).toEqual([2, 2, 2, 3]);

  const steps = await table.steps();
  const refused = steps.filter(({ kind }) => kind === 'refused');
  expect(refused.filter(({ instance }) => !frozen.has(instance))).toEqual([]);
  const latest = new Map<string, Step>();
  for (const step of steps.filter(({ kind }) => kind !== 'refused')) {
    const before = latest.get(step.resource) ?? step;
    const isSameHolder = step.token === before.token && step.instance === before.instance;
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
