// @module-tag release

// Jobs and groups as an operator sees them.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type Client, connect, type Hold } from '@lockstep/client';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { Cluster, MAIN } from '../support/cluster.ts';

const DAY = 86_400_000;
let cluster: Cluster;
let client: Client;
let variables: Record<string, string>;

beforeAll(async () => {
  cluster = await Cluster.start(1);
  const { ports } = await cluster.leader();
  variables = {
    LOCKSTEP_ENDPOINTS: `127.0.0.1:${ports.etcd}`,
    LOCKSTEP_ADMIN: `127.0.0.1:${ports.admin}`,
  };
  client = await open();
});
afterAll(async () => {
  await client?.close();
  await cluster?.stop();
});

const open = (secret?: string) =>
  connect({ endpoints: variables.LOCKSTEP_ENDPOINTS, timeout: 60_000, secret });

function start(words: string[], more = {}) {
  const env = { PATH: process.env.PATH, ...variables, ...more };
  const child = spawn(process.execPath, [MAIN, ...words], { env });
  onTestFinished(() => void child.kill('SIGKILL'));
  const run = { child, stdout: '', stderr: '', exit: once(child, 'close').then(([code]) => code) };
  child.stdout.on('data', (chunk) => (run.stdout += chunk));
  child.stderr.on('data', (chunk) => (run.stderr += chunk));
  return run;
}

async function output(words: string[], more = {}) {
  const run = start(words, more);
  await run.exit;
  return (run.stdout + run.stderr).replaceAll(/ *│$|│/gm, '');
}

const ask = (path: string) => fetch(`http://${variables.LOCKSTEP_ADMIN}${path}`);
const listed = async (prefix: string) => (await ask(`/api/work?prefix=${prefix}`)).json();
const untilStopping = ({ stopping }: Hold) => once(stopping, 'abort');
const YEAR = { every: 366 * DAY, ttl: 120_000 };
/** The last due time of `YEAR`. A record from before it has one run to make up. */
const DUE = Math.floor(Date.now() / YEAR.every) * YEAR.every;
const plant = (name: string, more = {}) =>
  client.put(
    `${name}.job/record`,
    JSON.stringify({ schedule: `every ${YEAR.every} ms`, after: DUE - 1, next: DUE, ...more }),
  );

it('shows jobs and groups, and reports those that nobody serves', async () => {
  const service = await open();
  await Promise.all(['a/done', 'a/broken', 'a/busy', 'a/left'].map((name) => plant(name)));
  await plant('a/ahead', { after: Date.now() + DAY });
  for (const key of ['a/x.job/record', 'a/x.group/plan']) await client.put(key, 'null');
  const soon = { after: DUE, next: DUE + YEAR.every, reading: DUE + YEAR.every };
  const past = { due: DUE, attempt: 1, failures: 1, outcome: 'failed', endedAt: DUE + 1000 };
  await plant('a/lonely', soon);
  await plant('a/of-0.11.0', { after: DUE, next: soon.next });
  await plant('a/restored', { after: DUE, next: soon.next, gap: { from: DUE, to: DUE } });
  await plant('a/paused', { last: past });
  await output(['jobs', 'pause', 'a/paused']);
  await client.lock('a/slow.job/run', { ttl: 120_000 });
  const begun = { ...past, failures: 0, outcome: 'running', startedAt: Date.now() - DAY };
  await plant('a/slow', { run: begun, last: { ...past, outcome: 'succeeded' } });
  // These come first by name, and must not take the troubled jobs' series.
  const calm = { after: DUE, next: soon.next };
  await Promise.all(Array.from({ length: 200 }, (_, at) => plant(`0/${at}`, calm)));
  const options = { ...YEAR, owner: 'web-1', attempts: 1 };
  const calls = [
    service.schedule('a/done', options, () => undefined),
    service.schedule('a/broken', options, () => Promise.reject(new Error('as planned'))),
    service.schedule('a/busy', options, untilStopping),
    service.share('a/orders', { partitions: 4, owner: 'web-1', value: '\x1b[2J' }, untilStopping),
    service.share('b/batches', { partitions: 4 }, () => undefined),
    service.share('b/wrong', { partitions: 1, owner: 'web-2' }, () =>
      Promise.reject(new Error('no such table')),
    ),
  ];
  await client.put('a/retired.group/plan', '{"partitions":3,"shares":{"gone":[0,1,2]}}');
  const next = DUE + YEAR.every;
  await expect
    .poll(() => listed('a/'))
    .toMatchObject({
      jobs: [
        { name: 'a/ahead', state: 'ahead' },
        { name: 'a/broken', state: 'waiting', last: { outcome: 'failed' } },
        { name: 'a/busy', state: 'running', holder: { owner: 'web-1' }, run: { due: DUE } },
        { name: 'a/done', state: 'waiting', next, last: { due: DUE, outcome: 'succeeded' } },
        { name: 'a/left', state: 'overdue' },
        { name: 'a/lonely', state: 'no-instance' },
        { name: 'a/of-0.11.0', state: 'waiting' },
        { name: 'a/paused', state: 'paused' },
        { name: 'a/restored', state: 'waiting' },
        { name: 'a/slow', state: 'long-running', usualMs: 1000 },
      ],
      groups: [
        { name: 'a/orders', instances: [{ partitions: [0, 1, 2, 3] }], unheld: [] },
        { name: 'a/retired', instances: [], unheld: [0, 1, 2] },
      ],
    });

  const [jobs, groups] = await Promise.all([output(['jobs']), output(['groups'])]);
  const utc = (at: number) => new Date(at).toISOString().replace('.000', '');
  expect(jobs).toMatch(
    new RegExp(`a/done +every 366 d +waiting +${utc(DUE)} +succeeded +- +${utc(next)}`),
  );
  expect(jobs).toMatch(/a\/busy .* running .* web-1/);
  expect(groups).toMatch(/a\/orders +web-1 +\S+\[2J +\S+ +4 of 4 +0-3\n/);
  expect(groups).not.toContain('\x1b');
  expect(groups).toMatch(/a\/retired +no holder +- +- +3 of 3 +0-2\n/);

  const gauges = async () => (await (await ask('/metrics')).text()).match(/^lockstep_.*/gm)!;
  const expected = [
    ...['jobs 210', 'jobs_overdue 2', 'jobs_failed 1', 'jobs_long_running 1', 'jobs_no_instance 1'],
    ...['jobs_paused 1', 'partitions 12', 'partitions_failing 1', 'job_failed{name="a/broken"} 1'],
    ...['job_long_running{name="a/slow"} 1', 'group_partitions_unheld{name="a/retired"} 3'],
    ...['group_instances_sick{name="b/wrong"} 1', 'group_partitions_unheld{name="b/wrong"} 1'],
    'group_partitions_unheld{name="b/batches"} 0',
  ].map((line) => `lockstep_${line}`);
  await expect.poll(gauges, { interval: 250 }).toEqual(expect.arrayContaining(expected));
  const series = (await gauges()).filter((line) => line.startsWith('lockstep_job_failed{'));
  expect(series).toHaveLength(200);
  // The alarms follow the metrics at the next tick.
  let doctor = '';
  await expect.poll(async () => (doctor = await output(['doctor']))).toContain('[job-ahead]');
  expect(doctor).toMatch(/'a\/ahead' is recorded as done .*\n.*\n.*lockstep jobs reset a\/ahead/);
  expect(doctor).toMatch(/'a\/left' has not begun .*: no instance runs it. \[job-overdue\]/);
  expect(doctor).toMatch(/'a\/broken' gave up .*as planned'. \[job-failed\]/);
  expect(doctor).toMatch(/'a\/lonely', due at \S+ \[job-no-instance\]/);
  expect(doctor).toMatch(/'a\/slow' has been running .* \[job-long-running\]\n.*jobs stop a\/slow/);
  expect(doctor).toMatch(
    /'a\/restored' .* \[job-gap\]\n.*jobs run a\/restored --from .*jobs reset/,
  );
  expect(doctor).toMatch(/'b\/wrong', all work of 'web-2' fails: .*table'. \[instance-sick\]/);
  expect(doctor).toMatch(/'b\/wrong', the work on partition 0 fails .* \[partition-failing\]/);
  expect(doctor).toMatch(/'a\/retired', 3 of 3 partitions have no holder.* \[partition-unheld\]/);
  await output(/`lockstep (del a\/retired[^`]*)`/.exec(doctor)![1]!.split(' '));
  expect((await listed('a/retired')).groups).toEqual([]);
  await service.close();
  await Promise.all(calls);
});

it('confines a tenant to its own jobs and groups', async () => {
  await plant('other');
  const added = await output(['tenant', 'add', 'pay', '--output', 'json']);
  const { secret } = JSON.parse(added.split('\n')[0]!);
  const tenant = await open(secret);
  const calls = [
    tenant.schedule('pay/report', YEAR, () => undefined),
    tenant.share('pay/orders', { partitions: 2 }, untilStopping),
  ];
  await expect(tenant.schedule('other', YEAR, () => undefined)).rejects.toThrow(/needs the right/);
  await expect(tenant.share('other', { partitions: 2 }, untilStopping)).rejects.toThrow(
    /needs the right/,
  );
  const headers = { authorization: `Bearer ${secret}` };
  const own = async () =>
    (await fetch(`http://${variables.LOCKSTEP_ADMIN}/api/work`, { headers })).json();
  await expect.poll(own).toMatchObject({
    jobs: [{ name: 'pay/report' }],
    groups: [{ name: 'pay/orders', unheld: [] }],
  });
  await tenant.close();
  await Promise.all(calls);
});

it('records a run whose work has released its own hold', async () => {
  await plant('d/released');
  const service = await open();
  const call = service.schedule('d/released', YEAR, (hold) => hold.release());
  await expect
    .poll(() => listed('d/'))
    .toMatchObject({ jobs: [{ last: { outcome: 'succeeded', attempt: 1 } }] });
  await service.close();
  await call;
});

it("leaves a job's record out of a rollback", async () => {
  await output(['track', 'b/']);
  await client.put('b/limit', '1');
  const revision = await plant('b/report');
  await client.put('b/limit', '2');
  const finished = await plant('b/report', { after: DUE });
  const text = await output(['rollback', 'b/', '--to', `${revision}`, '--yes', '--partial']);
  expect(`${await client.get('b/limit')}`, text).toBe('1');
  expect((await client.entry('b/report.job/record'))!.revision).toBe(finished);
});
