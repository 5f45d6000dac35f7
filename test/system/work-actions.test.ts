// What the person on call does to jobs and groups. The test server makes the jobs due.
import { once } from 'node:events';
import { join } from 'node:path';
import { type Client, connect, type Hold } from '@lockstep/client';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { lockstep } from '../../apps/lockstep/test/run-command.ts';
import { startTestServer, type TestServer } from '../../apps/lockstep/testing/index.cjs';
import { Cluster } from '../support/cluster.ts';
import { temporaryDirectory } from '../support/directories.ts';

const DAY = 86_400_000;
const DAILY = { every: DAY, ttl: 120_000, owner: 'web-1:7', attempts: 1 };
const YEARLY = { ...DAILY, every: 366 * DAY };
const TODAY = Math.floor(Date.now() / DAY) * DAY;
const utc = (at: number) => new Date(at).toISOString().replace('.000', '');
const untilStopping = ({ stopping }: Hold) => once(stopping, 'abort');

let server: TestServer;
beforeAll(async () => {
  server = await startTestServer();
});
afterAll(() => server?.stop());

async function open(secret?: string): Promise<Client> {
  const client = await connect({ endpoints: server.etcd, timeout: 60_000, grace: 0, secret });
  onTestFinished(() => client.close());
  return client;
}

async function api(path: string, body?: object, secret?: string, admin = server.admin) {
  const headers = {
    'content-type': 'application/json',
    ...(secret && { authorization: `Bearer ${secret}` }),
  };
  const options = { method: body ? 'POST' : 'GET', body: JSON.stringify(body), headers };
  const response = await fetch(`http://${admin}/api/${path}`, options);
  return { status: response.status, ...(await response.json()) };
}

async function run(...words: string[]): Promise<string> {
  const { out, err } = await lockstep(...words, '--admin', server.admin);
  return (out + err).replaceAll(/ *│$|│/gm, '');
}
const reaches = (name: string, job: object) =>
  expect.poll(() => api(`job?name=${name}`)).toMatchObject(job);
const groupIs = (name: string, group: object) =>
  expect.poll(async () => (await api(`work?name=${name}`)).groups[0]).toMatchObject(group);
const plant = (client: Client, name: string, record: object) =>
  client.put(`${name}.job/record`, JSON.stringify({ schedule: `every ${DAY} ms`, ...record }));

it('shows why a run failed, and runs it again as the command says', async () => {
  const client = await open();
  const { every } = YEARLY;
  const due = Math.floor(Date.now() / every) * every;
  await plant(client, 'bills', { schedule: `every ${every} ms`, after: due - 1, next: due });
  const seen: number[] = [];
  void client.schedule('bills', YEARLY, (_, one) => {
    if (seen.push(+one.due) === 1) throw new Error('no \x1b[2Jdatabase');
  });
  await reaches('bills', { last: { outcome: 'failed', error: expect.stringMatching(/database/) } });
  const shown = await run('jobs', 'show', 'bills');
  expect(shown).toMatch(/last run .* failed in attempt 1 on web-1:7 at .*: .*no \S+database/);
  expect(shown).not.toContain('\x1b');
  await run(.../again: lockstep (.*) --admin/.exec(shown)![1]!.split(' '));
  await reaches('bills', {
    next: due + every,
    history: [{ due, outcome: 'succeeded', isManual: true }, { outcome: 'failed' }],
  });
  expect(seen).toEqual([due, due]);
});

it('runs a range while a job is paused, and its missed time only after that', async () => {
  const client = await open();
  await plant(client, 'feed', { after: TODAY - DAY, next: TODAY, reading: TODAY });
  expect(await run('jobs', 'pause', 'feed', '--reason', 'new disk')).toContain('Paused');
  const range = ['--from', utc(TODAY - 3 * DAY), '--to', utc(TODAY - DAY)];
  expect(await run('jobs', 'run', 'feed', ...range)).toMatch(/3 runs .*\n.*No instance is live/);
  const seen: number[] = [];
  void client.schedule('feed', DAILY, (_, { due }) => void seen.push((TODAY - +due) / DAY));
  await reaches('feed', { state: 'paused', paused: { reason: 'new disk' }, history: [{}, {}, {}] });
  expect(seen).toEqual([3, 2, 1]);
  await run('jobs', 'resume', 'feed');
  await reaches('feed', { state: 'waiting', history: [{}, {}, {}, {}] });
});

it('stops a run for good, whereas an unlocked one is repeated', async () => {
  const client = await open();
  void client.schedule('hangs', YEARLY, (hold) =>
    untilStopping(hold).then(() => Promise.reject(1)),
  );
  await server.makeDue('hangs');
  await reaches('hangs', { state: 'running', holder: { owner: 'web-1:7' } });
  for (const command of ['history', 'inspect']) {
    expect(await run(command, 'hangs')).toMatch(/'hangs' is a job.*web-1:7/s);
  }
  expect(await run('unlock', 'hangs', '--force')).toMatch(/repeated.*lockstep jobs stop hangs/);
  await reaches('hangs', { state: 'running', run: { attempt: 2 } });
  expect(await run('jobs', 'stop', 'hangs')).toMatch(/^Stopped .* not repeated.\n$/);
  const job = await api('job?name=hangs');
  expect([job.state, job.run, job.holder]).toEqual(['waiting', undefined, undefined]);
  expect(job.history).toMatchObject([{ outcome: 'cancelled' }, { outcome: 'lost' }]);
});

it('makes one time after another due in a test', async () => {
  const client = await open();
  const seen: number[] = [];
  void client.schedule('tested', YEARLY, (_, { due }) => void seen.push(+due));
  await server.makeDue('tested');
  await server.makeDue('tested');
  await reaches('tested', { state: 'waiting', history: [{}, {}] });
  expect(seen[0]).toBeGreaterThan(Date.now());
  expect(seen[1]! - seen[0]!).toBe(YEARLY.every);
});

it('refuses what could have no effect, and writes nothing', async () => {
  const client = await open();
  await plant(client, 'idle', { after: TODAY, next: TODAY + DAY });
  const refusals: [object, number, RegExp][] = [
    [{ action: 'run', name: 'unknown' }, 404, /no job 'unknown'/],
    [{ action: 'toString' }, 400, /action must be/],
    [{ action: 'run', dew: TODAY }, 400, /no field "dew"/],
    [{ action: 'run', due: Date.now() + DAY }, 400, /future/],
    [{ action: 'run', due: TODAY - 1 }, 400, /was not due/],
    [{ action: 'run', due: TODAY, from: 0 }, 400, /either/],
    [{ action: 'run', from: TODAY - 2, to: TODAY - 1 }, 400, /never due/],
    [{ action: 'run', from: 0 }, 400, /more than 10000/],
    [{ action: 'pause', reason: 7 }, 400, /reason/],
    [{ action: 'stop' }, 409, /no run to stop/],
    [{ action: 'resume' }, 409, /not paused/],
    [{ action: 'reset' }, 409, /not recorded ahead/],
  ];
  for (const [body, status, why] of refusals) {
    const error = expect.stringMatching(why);
    expect(await api('job', { name: 'idle', ...body })).toMatchObject({ status, error });
  }
  expect(await client.get('idle.job/control')).toBeNull();

  const ask = (days: number) =>
    api('job', { action: 'run', name: 'idle', due: TODAY - days * DAY });
  const answers = await Promise.all([1, 2, 3].map(ask));
  expect(answers).toMatchObject(Array(3).fill({ warning: expect.stringContaining('0.11.0') }));
  expect(await ask(1)).toMatchObject({ status: 409 });
  expect((await api('job?name=idle')).requests).toHaveLength(3);
  const requests = Array.from({ length: 100 }, (_, due) => ({ due }));
  await client.put('idle.job/control', JSON.stringify({ format: 'lockstep/1', requests }));
  expect(await ask(1)).toMatchObject({ status: 429 });
  expect(await run('jobs', 'stop', 'idle')).toContain('Dropped 100');
});

it('repairs a job that is ahead, and forgets a gap that was asked for', async () => {
  const client = await open();
  await plant(client, 'ahead', { after: TODAY + 9 * DAY, next: TODAY + 10 * DAY });
  await reaches('ahead', { state: 'ahead' });
  await run('jobs', 'reset', 'ahead');
  await reaches('ahead', { state: 'waiting', next: TODAY + DAY });
  const gap = { from: TODAY - DAY, to: TODAY - 5 };
  await plant(client, 'restored', { after: TODAY, next: TODAY + DAY, gap });
  const shown = await run('jobs', 'show', 'restored');
  await run(.../skipped times: lockstep (.*) --admin/.exec(shown)![1]!.split(' '));
  await expect.poll(async () => `${await client.get('restored.job/record')}`).not.toContain('gap');
  await reaches('restored', { requests: [gap] });
});

it('drains a host, whose run goes on, and shows partitions under their real holder', async () => {
  const [one, two] = [await open(), await open()];
  const [finished, released] = [Promise.withResolvers(), Promise.withResolvers()];
  const options = { partitions: 2, ttl: 120_000, owner: 'old-1:7' };
  void one.schedule('d/job', { ...YEARLY, owner: 'old-1:7' }, () => finished.promise);
  void one.share('d/orders', options, () => released.promise);
  await server.makeDue('d/job');
  await groupIs('d/orders', { unheld: [] });
  const drained = await api('drains', { action: 'drain', who: 'old-1', reason: 'reboot' });
  expect(drained).toEqual({
    status: 200,
    message: expect.stringContaining('undrain old-1'),
    warning: expect.stringContaining("No instance is left for 'd/job' and 1 more"),
  });
  void two.share('d/orders', { ...options, owner: 'new-1:7' }, untilStopping);
  await groupIs('d/orders', {
    instances: [
      { state: 'drained', partitions: [], held: [0, 1] },
      { partitions: [0, 1], held: [] },
    ],
    moves: [{ from: 'old-1:7', to: 'new-1:7', partitions: [0, 1] }],
  });
  expect(await run('drain')).toMatch(
    /old-1 +- +the job d\/job, 2 partitions of d\/orders .*reboot/,
  );
  expect(await run('inspect', 'd/orders')).toMatch(/is a group.*yet to release partitions 0-1/s);
  expect(await run('history', 'd/orders')).toContain('d/orders.partition/1');
  await expect(run('unlock', 'd/orders', '--force')).rejects.toThrow('lockstep drain');
  for (const { resolve } of [finished, released]) resolve(undefined);
  await reaches('d/job', { state: 'no-instance', last: { outcome: 'succeeded' } });
  await groupIs('d/orders', { instances: [{ held: [] }, { held: [0, 1] }], moves: [] });
  await run('undrain', 'old-1');
  await reaches('d/job', { state: 'waiting' });
  expect(await api('drains', { action: 'undrain', who: 'old-1' })).toMatchObject({ status: 409 });
  expect(await run('drain', 'typo')).toMatch(/holds nothing.*No live instance/s);
  const misread = { action: 'drain', who: 'x.job/record' };
  expect(await api('drains', misread)).toMatchObject({ status: 400 });
});

it('counts what a drained instance holds while it stops, and names a drain that remains', async () => {
  const [client, stop, finished] = [await open(), new AbortController(), Promise.withResolvers()];
  onTestFinished(() => finished.resolve(undefined));
  const options = { partitions: 2, ttl: 120_000, owner: 'slow-1:7', instance: 'slow' };
  void client.share('stopping', { ...options, signal: stop.signal }, () => finished.promise);
  await groupIs('stopping', { instances: [{ state: 'serving' }], unheld: [] });
  void client.share(
    'stopping',
    { ...options, owner: 'twin:7', signal: stop.signal },
    untilStopping,
  );
  await groupIs('stopping', { instances: [{ state: 'serving' }, { state: 'duplicate' }] });
  await api('drains', { action: 'drain', who: 'twin' });
  stop.abort();
  await groupIs('stopping', { instances: [], reserved: [{ name: 'slow', partitions: [0, 1] }] });
  expect(await run('groups', 'stopping')).toContain('restart is awaited for partitions 0-1');
  for (const who of ['slow-1', 'slow']) await api('drains', { action: 'drain', who });
  const groups = [{ name: 'stopping', held: 2 }];
  expect((await api('work?only=drains')).drains).toEqual(
    expect.arrayContaining(
      ['slow-1', 'slow'].map((who) => expect.objectContaining({ who, groups })),
    ),
  );
  await groupIs('stopping', { reserved: [] });
  await api('drains', { action: 'drain', who: 'slow', prefix: 'stop' });
  expect(await run('undrain', 'slow')).toMatch(/has ended.*Another drain/s);
  expect(await run('undrain', 'slow', '--prefix', 'stop')).toContain('gets work again');
});

it('shows why an instance is sick, and a partition that fails at all but the drained', async () => {
  const client = await open();
  const join = (name: string, owner: string, fails: (partition: number) => boolean) =>
    void client.share(name, { partitions: 4, ttl: 120_000, owner }, (hold, partition) =>
      fails(partition) ? Promise.reject(new Error('no such table')) : untilStopping(hold),
    );
  await api('drains', { action: 'drain', who: 'away' });
  for (const owner of ['here-1', 'here-2', 'away']) join('poisoned', owner, (one) => one === 0);
  join('wrong', 'good', () => false);
  await groupIs('wrong', { unheld: [] });
  join('wrong', 'bad', () => true);
  const sick = { state: 'sick', failing: [], error: 'no such table' };
  await groupIs('wrong', { instances: [{ held: [0, 1, 2, 3] }, sick] });
  await groupIs('poisoned', { failing: [0], unheld: [0] });
});

it("expires a group's partitions in a test", async () => {
  const client = await open();
  const holds: Hold[] = [];
  void client.share('e', { partitions: 2, ttl: 120_000 }, (hold) => {
    holds.push(hold);
    return untilStopping(hold);
  });
  await expect.poll(() => holds.length).toBe(2);
  await server.expire('e');
  await expect.poll(() => holds.slice(0, 2).every(({ signal }) => signal.aborted)).toBe(true);
});

it('shows a job of 0.11.0 by its former lock, and says that it does not obey', async () => {
  const client = await open();
  const record = { after: TODAY, next: TODAY + DAY };
  await plant(client, 'old', record);
  await reaches('old', { state: 'waiting', isOld: true });
  await client.lock('old.job/run', { ttl: 120_000, owner: 'web-0' });
  const begun = { due: TODAY, attempt: 1, failures: 0, outcome: 'running', owner: 'web-0' };
  await plant(client, 'old', { ...record, run: { ...begun, startedAt: Date.now() } });
  await reaches('old', { state: 'running', holder: { owner: 'web-0' } });
  expect(await run('jobs', 'pause', 'old')).toContain('does not obey');
  expect(await run('inspect', 'old')).toContain("'old.job/run' is held");
  expect(await run('unlock', 'old', '--force')).toContain("released etcd lock 'old.job/run'");
});

it('lets a tenant act on its own names only, within its quota', async () => {
  await plant(await open(), 'theirs', { after: TODAY, next: TODAY + DAY });
  const { secret } = await api('tenants', { action: 'add', name: 'pay', quotaBytes: 2 ** 20 });
  void (await open(secret)).schedule('pay/report', YEARLY, () => undefined);
  await reaches('pay/report', { state: 'waiting' });
  const ask = (path: string, body?: object) => api(path, body, secret);
  for (const name of ['theirs', 'absent']) {
    expect(await ask('job', { action: 'pause', name })).toMatchObject({ status: 403 });
    expect(await ask(`job?name=${name}`)).toMatchObject({ status: 404 });
  }
  const drain = { action: 'drain', who: 'web-1' };
  expect(await ask('drains', { ...drain, prefix: 't' })).toMatchObject({ status: 403 });
  await api('drains', { action: 'drain', who: 'hidden' });
  expect(await ask('drains', drain)).toMatchObject({ status: 200 });
  const { drains, jobs } = await ask('work');
  expect(jobs).toMatchObject([{ name: 'pay/report', state: 'no-instance' }]);
  expect(drains).toContainEqual(expect.objectContaining({ prefix: 'pay/', by: 'tenant pay' }));
  expect(JSON.stringify(drains)).not.toContain('hidden');
  const pause = { action: 'pause', name: 'pay/report' };
  expect(await ask('job', pause)).toMatchObject({ job: { state: 'paused' } });
  // Ever smaller values fill the quota up to its last bytes.
  for (let bytes = 2 ** 19; bytes >= 1; bytes /= 2) {
    const value = { text: 'x'.repeat(bytes) };
    await ask('key', { action: 'put', key: `pay/${bytes}`, value });
  }
  const large = { action: 'drain', who: 'web-2', reason: 'x'.repeat(500) };
  expect(await ask('drains', large)).toMatchObject({ status: 507 });
});

it('refuses actions below the level of the controller, and audits them above', async () => {
  const cluster = await Cluster.start(1, ['--max-feature-level', '11']);
  onTestFinished(() => cluster.stop());
  const member = await cluster.leader();
  const ask = (path: string, body: object) =>
    api(path, body, undefined, `127.0.0.1:${member.ports.admin}`);
  const value = { text: JSON.stringify({ schedule: `every ${DAY} ms`, after: 0, next: DAY }) };
  await ask('key', { action: 'put', key: 'a.job/record', value });
  const actions = () =>
    Promise.all([
      ask('job', { action: 'pause', name: 'a', reason: 'why' }),
      ask('drains', { action: 'drain', who: 'web-1' }),
    ]);
  const refused = { status: 409, hint: expect.stringContaining('upgrade finalize') };
  expect(await actions()).toMatchObject([refused, refused]);
  await ask('upgrade/finalize', {});
  expect(await actions()).toMatchObject([{ status: 200 }, { status: 200 }]);
  await expect.poll(() => member.output).toMatch(/Audit: pause job "a" by .*; reason: "why"/);
  await expect.poll(() => member.output).toContain('Audit: drain "web-1" by');
});

it('lists the times that a restore skips, at a bounded length', async () => {
  const client = await open();
  for (let at = 10; at < 35; at++) await plant(client, `0/${at}`, { after: 0, next: DAY });
  const directory = temporaryDirectory(onTestFinished, 'lockstep-test-');
  const file = join(directory, 'file');
  await run('snapshot', 'save', file);
  const where = ['--data-dir', join(directory, 'new'), '--initial-cluster', 'n1=127.0.0.1:1'];
  const { out } = await lockstep('snapshot', 'restore', file, ...where);
  expect(out).toContain(`0/10: ${[1, 2, 3].map((days) => utc(days * DAY)).join(', ')}, and so`);
  expect(out).toMatch(/0\/29: .*\n {2}and \d+ more jobs\n.*only on `lockstep jobs run`/);
});
