// What every client does as the worker of a job. When a run is due, and what follows from its end,
// is decided by the cluster, and tested in packages/controller.
import { beforeAll, describe, expect, it } from 'vitest';
import { EtcdFixture } from '../../../packages/adapter-etcd/test/etcd-fixture.ts';
import { useMember } from '../../../packages/client/test/harness.ts';
import { DAILY, DAY, jobKeys, LAST } from '../../../packages/client/test/jobs.ts';
import { type JobOptions, LANGUAGES, WORK_ERROR } from './programs.ts';
import { reach } from './shares.ts';
import { useStage } from './stage.ts';

const member = useMember();
let older: EtcdFixture;
beforeAll(async () => {
  older = await EtcdFixture.open({ featureLevel: 11 });
  return () => older.close();
});

describe.each(LANGUAGES)('a job in $language', ({ command, has }) => {
  let name: string;
  const { connect, queued, remove, other } = useStage(command, member, (next) => {
    name = next;
  });
  const { miss, ask, recorded, history } = jobKeys(member, () => name);
  const offers = () => `${name}.job/instances`;
  const start = async (options: JobOptions = {}) =>
    (await connect()).schedule({ ...DAILY, ...options });

  it('runs each due time on one instance, and reports its owner and token', async () => {
    await miss(4);
    const options = { missed: 'all', endings: Array(4).fill('return'), owner: 'web-1' } as const;
    const calls = await Promise.all([start(options), start(options)]);
    const dues = [3, 2, 1, 0].map((days) => LAST - days * DAY);
    await recorded(...dues.map((due) => ({ due, outcome: 'succeeded' as const, owner: 'web-1' })));
    const turns = (await Promise.all(calls.map((call) => call.turns()))).flat();
    expect(turns.sort((a, b) => a.token - b.token)).toMatchObject(
      (await history()).map(({ due, token }) => ({ subject: due, attempt: 1, token })),
    );
  });

  it('refuses a wrong schedule at the call, and writes nothing', async () => {
    const client = await connect();
    const wrong = [{}, { every: 999 }, { ...DAILY, cron: '60 * * * *' }, { ...DAILY, backoff: -1 }];
    for (const options of wrong) await client.schedule(options).endsWith('invalid');
    expect(await client.list(name)).toEqual([]);
  });

  it('is refused by a cluster below feature level 12', async () => {
    const client = await connect({ endpoints: `127.0.0.1:${older.handle.port}` });
    await client.schedule(DAILY).endsWith('RefusedError');
    await client.share({ partitions: 1 }).endsWith('RefusedError');
  });

  it('ends the call when its order is a refusal', async () => {
    await member.put(`${name}.job/record`, '{"after":"yesterday"}');
    await (await start()).endsWith('RefusedError');
    await queued(0, offers());
  });

  it('reports a throw of any kind as a failed attempt, with its message, and goes on', async () => {
    await miss();
    const call = await start({ attempts: 3, backoff: 1, endings: ['throw', 'fatal', 'return'] });
    const failed = { outcome: 'failed', error: expect.stringContaining(WORK_ERROR) } as const;
    await recorded(failed, failed, { due: LAST, attempt: 3, outcome: 'succeeded' });
    await reach(call, { attempt: 1 }, { attempt: 2 }, { attempt: 3 });
    await call.endsWith('pending');
  });

  it('reports a refused lock as a failed attempt, and refuses it at a call', async () => {
    const call = await start({ attempts: 1 });
    await queued(1, offers());
    await member.put(`${name}/data`, '');
    await ask({ requests: [{ due: LAST }] });
    await recorded({ outcome: 'failed', error: expect.stringContaining(`${name}/data`) });
    await call.endsWith('pending');
    await reach(call);
    await (await start()).endsWith('RefusedError');
  });

  it("refuses the job's own lock to its work, and no other", async () => {
    await miss();
    const call = await start({ attempts: 1, takes: name });
    const failed = { outcome: 'failed', error: expect.stringContaining('already holds') } as const;
    await recorded(failed);
    await call.cancel();
    await call.endsWith('ok');
    await start({ takes: `${name}-other`, endings: ['return'] });
    await ask({ requests: [{ due: LAST }] });
    await recorded(failed, { outcome: 'succeeded' });
  });

  it('runs under the lock of its name, for which a stand-by does not wait', async () => {
    await miss();
    const holder = await other();
    const first = await start();
    await queued(2);
    const standBy = await start();
    await queued(2, offers());
    await reach(first);
    await holder.release();
    await reach(first, { subject: LAST, flags: 'valid' });
    const [{ token }] = (await first.turns()) as [{ token: number }];
    expect(await member.queue(name)).toMatchObject([{ createRevision: token }]);
    await reach(standBy);
  });

  it('stops waiting for the lock when its order or its offer goes', async () => {
    await miss(2);
    const holder = await other();
    const call = await start({ missed: 'all' });
    const waiter = async () => (await member.queue(name))[1]?.createRevision ?? 0;
    for (const takeAway of [() => ask({ cancel: LAST - DAY }), () => remove(0, offers())]) {
      await queued(2);
      const before = await waiter();
      await takeAway();
      await expect.poll(waiter).toBeGreaterThan(before);
    }
    await holder.release();
    await reach(call, { subject: LAST, attempt: 1, flags: 'valid' });
  });

  it('asks the work to stop when an operator stops the run, and takes the next', async () => {
    await miss(2);
    const call = await start({ missed: 'all', onStop: 'stay' });
    await reach(call, { flags: 'valid' });
    await ask({ cancel: LAST - DAY });
    await reach(call, { flags: 'stopping valid' });
    await call.end();
    await reach(call, { flags: 'ended' }, { subject: LAST, flags: 'valid' });
    await recorded({ due: LAST - DAY, outcome: 'cancelled' });
  });

  it('asks the work to stop at its time limit, and then its return does not count', async () => {
    await miss();
    const call = await start({ timeLimit: 300, attempts: 1, onStop: 'stay' });
    await reach(call, { flags: 'stopping valid' });
    await call.end();
    await queued(0);
    await recorded({ outcome: 'failed', error: expect.stringContaining('time limit of 300 ms') });
  });

  it('does not count what work returns after it was told of a loss', async () => {
    await miss();
    const call = await start({ onStop: 'stay', attempts: 1 });
    await reach(call, { flags: 'valid' });
    await remove(0);
    await reach(call, { flags: 'stopping signal' });
    await call.end();
    await reach(call, { flags: 'ended' }, { subject: LAST, attempt: 2, flags: 'valid' });
    await recorded({ attempt: 1, outcome: 'lost' });
  });

  it.each([
    ['return', 60_000, 'stopping valid', 'succeeded'],
    ['throw', 60_000, 'stopping valid', 'stopped'],
    ['return', 1, 'stopping signal', 'stopped'],
  ] as const)(
    'at a close, reports a %s with a grace of %i ms and the flags %j as %s',
    async (ending, grace, flags, outcome) => {
      await miss();
      const client = await connect({ grace });
      const call = client.schedule({ ...DAILY, onStop: 'stay' });
      await reach(call, { flags: 'valid' });
      const closing = client.close();
      await reach(call, { flags });
      await call.end(ending);
      await closing;
      await call.endsWith('ok');
      await recorded({ outcome });
      for (const lock of [name, offers()]) await queued(0, lock);
    },
  );

  it('keeps its lock after a cancellation, and that clean stop is no failure', async () => {
    await miss();
    const call = await start({ attempts: 1, onStop: 'stay' });
    await reach(call, { flags: 'valid' });
    await call.cancel();
    const flags = has.includes('cancelled work') ? 'stopping signal valid' : 'stopping valid';
    await reach(call, { flags });
    await call.endsWith('pending');
    await call.end('throw');
    await call.endsWith('ok');
    await reach(await start({ attempts: 1 }), { subject: LAST, attempt: 2, flags: 'valid' });
    await recorded({ outcome: 'stopped' });
  });

  it('withdraws its offer when a waiting call is cancelled', async () => {
    const call = await start();
    await queued(1, offers());
    await call.cancel();
    await call.endsWith('ok');
    await queued(0, offers());
  });

  it('starts in an outage, and reports a run that ends in another', async () => {
    await miss();
    const wire = await member.wire();
    wire.reset('refuse');
    const client = await connect({ endpoints: wire.address, lazy: true, timeout: 1000 });
    const call = client.schedule(DAILY);
    const retries = async () => {
      const { connections } = wire;
      await expect.poll(() => wire.connections).toBeGreaterThan(connections + 1);
      wire.reset();
    };
    await retries();
    await reach(call, { flags: 'valid' });
    wire.reset('refuse');
    await call.end();
    await retries();
    await recorded({ due: LAST, attempt: 1, outcome: 'succeeded' });
  });
});
