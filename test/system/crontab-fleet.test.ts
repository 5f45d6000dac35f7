// @module-tag alone

// A crontab of 100 lines on three machines, through kills.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '@lockstep/client';
import { expect, it, onTestFailed, onTestFinished } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { startScheduler } from '../support/scheduler.ts';

const LINES = 100;
const EVERY_MS = 5000;
const MIB_MAX = 150;

/** The memory of a process and its watchdog in MiB. Both map the same Node.js, which counts once. */
function memoryOf(pid: number): number {
  const proc = (id: unknown, file: string) => readFileSync(`/proc/${id}/${file}`, 'utf8');
  const size = (id: unknown, field: string) =>
    Number(new RegExp(`${field}:\\s+(\\d+)`).exec(proc(id, 'status'))?.[1] ?? 0) / 1024;
  let total = size(pid, 'VmRSS');
  for (const child of proc(pid, `task/${pid}/children`).match(/\d+/g) ?? []) {
    try {
      if (proc(child, 'cmdline').includes('watchdog')) total += size(child, 'RssAnon');
    } catch {
      // The child has just ended.
    }
  }
  return total;
}

it.runIf(process.platform === 'linux')(
  'runs each due time once, in one small process on each machine',
  { timeout: 300_000 },
  async ({ annotate }) => {
    const cluster = await Cluster.start(1);
    const endpoints = `127.0.0.1:${(await cluster.leader()).ports.etcd}`;
    const client = await connect({ endpoints, timeout: 60_000 });
    onTestFinished(async () => {
      await client.close();
      await cluster.stop();
    });
    const [file, log] = ['crontab', 'log'].map((name) => join(cluster.directory, name));
    const line = (at: number) =>
      `@every ${EVERY_MS}ms echo $LOCKSTEP_LOCK $LOCKSTEP_DUE $LOCKSTEP_TOKEN $PPID >>${log}; sleep 0.5; : ${at}`;
    writeFileSync(file, Array.from({ length: LINES }, (_, at) => line(at)).join('\n'));
    writeFileSync(log, '');
    const starts = () =>
      [...readFileSync(log, 'utf8').matchAll(/^(\S+) (\S+) (\d+) (\d+)$/gm)].map(
        ([, name, due, token, pid]) => ({ name, due: Date.parse(due), token: +token, pid: +pid }),
      );

    const words = ['crontab', file, '--prefix', 'shop/', '--missed', 'all', '--ttl', '15s'];
    const start = () => startScheduler(words, { LOCKSTEP_ENDPOINTS: endpoints });
    const machines = [start(), start(), start()];
    onTestFailed(() => console.error(machines.map(({ stderr }) => stderr.slice(-1000)).join('\n')));
    let peak = 0;
    const measuring = setInterval(() => {
      peak = Math.max(peak, ...machines.map(({ child }) => memoryOf(child.pid!)));
    }, 100);
    onTestFinished(() => clearInterval(measuring));
    const patiently = { timeout: 90_000, interval: 100 };

    // Each machine is killed just after it has begun some runs.
    for (const [at, { child }] of machines.entries()) {
      const seen = starts().length;
      const ownSince = () => starts().filter(({ pid }, n) => n >= seen && pid === child.pid).length;
      await expect.poll(ownSince, patiently).toBeGreaterThan(5);
      child.kill('SIGKILL');
      machines[at] = start();
    }
    const lastDue = Math.ceil(Date.now() / EVERY_MS + 1) * EVERY_MS;
    await expect
      .poll(
        () => new Set(starts().flatMap(({ name, due }) => (due > lastDue ? name : []))).size,
        patiently,
      )
      .toBe(LINES);
    clearInterval(measuring);
    for (const { child } of machines) child.kill('SIGTERM');
    expect(await Promise.all(machines.map(({ exit }) => exit))).toEqual([0, 0, 0]);

    const history = await client.list('shop/');
    let repeats = 0;
    for (const [name, runs] of Map.groupBy(starts(), (one) => one.name)) {
      const attempts = history
        .filter(({ key }) => key.startsWith(`${name}.job/history/`))
        .flatMap(({ value }) => JSON.parse(`${value}`).attempts);
      const dues = [...new Set(runs.map(({ due }) => due))];
      expect(dues).toEqual(dues.map((_, at) => dues[0] + at * EVERY_MS));
      for (const due of dues.filter((one) => one <= lastDue)) {
        // A time begins again only after an attempt that has lost its hold, as in a kill.
        const outcomes = runs
          .filter((run) => run.due === due)
          .map(({ token }) => attempts.find((attempt) => attempt.token === token)?.outcome);
        expect(outcomes, name).toEqual([...outcomes.slice(1).map(() => 'lost'), 'succeeded']);
        repeats += outcomes.length - 1;
      }
    }
    await annotate(`${starts().length} runs, ${repeats} repeats, ${peak.toFixed(0)} MiB at most`);
    expect(repeats).toBeGreaterThan(0);
    expect(peak).toBeLessThan(MIB_MAX);
  },
);
