// What only this client's jobs and groups do. test/interop/clients has the scenarios of all clients.
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { WatchOutput } from '../../adapter-etcd/src/services/watch/output.ts';
import { EtcdFixture } from '../../adapter-etcd/test/etcd-fixture.ts';
import { Session } from '../src/connection/session.ts';
import { type JobOptions, type JobWork, RUN_DETAILS } from '../src/index.ts';
import { Place } from '../src/queue/place.ts';
import { aborted, LONG, useMember } from './harness.ts';
import { DAILY, jobKeys, LAST } from './jobs.ts';

const member = useMember();
let name: string;
let warnings: string[];
const { miss, ask, recorded, history } = jobKeys(member, () => name);

beforeEach(({ task }) => {
  [name, warnings] = [task.id, []];
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((text) => {
    warnings.push(`${text}`);
  });
  return () => spy.mockRestore();
});

/** Starts a job that is due. */
async function start(work: JobWork, options: JobOptions = {}) {
  await miss();
  const client = await member.connect();
  void client.schedule(name, { ...DAILY, ...LONG, ...options }, work);
  return client;
}

it('runs work once that blocks the event loop beyond the TTL, and logs the loss', async () => {
  const work = vi.fn(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2100));
  await start(work, { ttl: 2000 });
  await expect.poll(async () => (await history()).at(-1)?.outcome).toBe('succeeded');
  expect(work).toHaveBeenCalledOnce();
  await expect.poll(() => warnings.join()).toMatch(/has lost its hold in attempt/);
  await expect.poll(() => member.queue(`${name}.job/instances`)).toHaveLength(1);
});

it('logs each loss', async () => {
  let attempts = 0;
  await miss();
  // The order may go before the new hold watches its key. Without grace, that ends the hold first.
  const client = await member.connect({ grace: LONG.ttl });
  void client.schedule(name, { ...DAILY, ...LONG }, async ({ signal }) => {
    if (++attempts > 2) return;
    await member.delete((await member.queue(name))[0]!.key);
    throw await aborted(signal);
  });
  await recorded({ outcome: 'lost' }, { outcome: 'lost' }, { outcome: 'succeeded' });
  expect(warnings).toEqual([1, 2].map((n) => expect.stringContaining(`its hold in attempt ${n}`)));
});

it('judges work that releases its own hold by how it ends', async () => {
  const work: JobWork = async (hold, { attempt }) => {
    await hold.release();
    if (attempt === 1) throw new Error('as planned');
  };
  await start(work, { backoff: 0 });
  await recorded({ outcome: 'failed', error: 'as planned' }, { outcome: 'succeeded' });
});

it('reports any thrown value, and the details of a run, within their limits', async () => {
  const details = (exitCode: number) => ({
    [RUN_DETAILS]: { exitCode, output: `start${'\0'.repeat(4093)}end` },
  });
  const thrown = [undefined, Object.create(null), new TypeError()];
  thrown.push(Object.assign(new Error('x'.repeat(100_000)), details(3)));
  await start(
    (_, { attempt }) =>
      attempt > thrown.length ? details(0) : Promise.reject(thrown[attempt - 1]),
    { backoff: 0 },
  );
  const output = `${'\0'.repeat(4093)}end`;
  await recorded(
    { error: 'undefined' },
    { error: '[Object: null prototype] {}' },
    { error: 'TypeError' },
    { error: 'x'.repeat(500), exitCode: 3, output },
    { outcome: 'succeeded', exitCode: 0, output },
  );
});

it('begins a run whose first report was written and not answered', async () => {
  await miss();
  const wire = await member.wire();
  const client = await member.connect({ endpoints: wire.address });
  wire.onRequest = (chunk) => {
    if (!chunk.includes('"running"')) return;
    [wire.state, wire.onRequest] = ['deaf', () => undefined];
  };
  void client.schedule(name, { ...DAILY, ...LONG }, () => undefined);
  const reader = await member.connect();
  await expect.poll(async () => `${await reader.get(`${name}.job/report`)}`).toContain('running');
  wire.reset();
  await recorded({ due: LAST, attempt: 1, outcome: 'succeeded' });
});

it('sends two transactions for a run, and leaves no key of its lock', async () => {
  const client = await member.connect();
  void client.schedule(name, { ...DAILY, ...LONG }, () => undefined);
  await expect.poll(() => member.queue(`${name}.job/instances`)).toHaveLength(1);
  const calls = vi.spyOn(Session.prototype, 'call');
  onTestFinished(() => calls.mockRestore());
  await ask({ requests: [{ due: LAST }] });
  await recorded({ outcome: 'succeeded' });
  expect(await member.queue(name)).toEqual([]);
  await client.close();
  const sent = calls.mock.calls.map(([{ encode }, request]) => Buffer.from(encode(request)));
  expect(sent.filter((bytes) => bytes.includes(`${name}/`))).toHaveLength(2);
  expect(sent.filter((bytes) => bytes.includes(`${name}.job/report`))).toHaveLength(2);
});

it('counts the success of work whose lock was removed just before it returned', async () => {
  const work = vi.fn(async () => {
    const [own] = await member.queue(name);
    await member.delete(own!.key);
  });
  // The holder must not hear of it.
  const watch = vi.spyOn(Place.prototype, 'watchAfter').mockReturnValue();
  onTestFinished(() => watch.mockRestore());
  const client = await start(work);
  await expect.poll(async () => (await history()).at(-1)?.outcome).toBe('succeeded');
  await client.close();
  expect(work).toHaveBeenCalledOnce();
});

it('counts no loss if it is stopped while its first report has no answer', async () => {
  await miss();
  const [wire, stop, work] = [await member.wire(), new AbortController(), vi.fn()];
  const client = await member.connect({ endpoints: wire.address });
  wire.onRequest = (chunk) => {
    if (!chunk.includes('"running"')) return;
    [wire.state, wire.onRequest] = ['deaf', () => undefined];
  };
  const call = client.schedule(name, { ...DAILY, ...LONG, signal: stop.signal }, work);
  await expect.poll(() => member.queue(name)).toHaveLength(1);
  stop.abort();
  wire.reset();
  await call;
  await recorded({ attempt: 1, outcome: 'stopped' });
  expect(work).not.toHaveBeenCalled();
});

it('opens at most 64 watches at a time, and all of them in the end', async () => {
  const client = await member.connect();
  const [replies, started] = [[] as (() => void)[], new Set<number>()];
  const { notice } = WatchOutput.prototype;
  const heldBack = vi.spyOn(WatchOutput.prototype, 'notice');
  heldBack.mockImplementation(function (this: WatchOutput, ...words) {
    if (words[1].created) replies.push(() => notice.apply(this, words));
  });
  onTestFinished(() => heldBack.mockRestore());
  for (let job = 0; job < 100; job++) {
    void client.schedule(`${name}-${job}`, { every: 1000, ...LONG }, () => started.add(job));
  }
  await expect.poll(() => member.queue(`${name}-99.job/instances`)).toHaveLength(1);
  await expect.poll(() => replies.length).toBeGreaterThanOrEqual(64);
  // An answer on the same connection shows that the member has read all that was sent before.
  await client.get(name);
  expect(replies).toHaveLength(64);
  heldBack.mockRestore();
  for (const reply of replies) reply();
  await expect.poll(() => started.size).toBe(100);
});

it('keeps offers out of the events and the status', async () => {
  const names: string[] = [];
  const note = (message: unknown) => names.push((message as { name: string }).name);
  subscribe('lockstep:grant', note);
  onTestFinished(() => void unsubscribe('lockstep:grant', note));
  const client = await start(({ stopping }) => aborted(stopping));
  await expect.poll(() => client.status().holding).toEqual([name]);
  expect(names).toEqual([name]);
});

it('sends no transaction for a waiting job or a settled group', async () => {
  const client = await start(() => undefined);
  void client.share(name, { partitions: 3, ...LONG }, ({ stopping }) => aborted(stopping));
  const report = async () => `${(await member.queue(`${name}.group/reports`))[0]?.value}`;
  await expect.poll(report).toContain('"answer":3');
  await recorded({ outcome: 'succeeded' });
  const calls = vi.spyOn(Session.prototype, 'call');
  onTestFinished(() => calls.mockRestore());
  // Longer than any pause or interval of a worker
  await new Promise((resolve) => setTimeout(resolve, 1100));
  expect(calls.mock.calls).toEqual([]);
});

it('says what is wrong with a call, and what to do about an old cluster', async () => {
  const work = () => undefined;
  const client = await member.connect();
  await expect(client.schedule(name, { ...DAILY, timeLimit: 0 }, work)).rejects.toEqual(
    new RangeError('timeLimit must be whole milliseconds, 1 ms to 366 days, not 0'),
  );
  await expect(client.share(name, { partitions: 1, every: 1 } as never, work)).rejects.toThrow(
    TypeError,
  );
  const older = await EtcdFixture.open({ featureLevel: 11 });
  onTestFinished(() => older.close());
  const other = await member.connect({ endpoints: `127.0.0.1:${older.handle.port}` });
  await expect(other.schedule(name, DAILY, work)).rejects.toThrow(/Upgrade all members.*finalize/);
});
