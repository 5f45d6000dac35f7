import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { FencedResource, MemoryFenceStore } from '../../fencing/src/index.ts';
import type { Client } from '../src/index.ts';
import { aborted, b, LONG, useMember } from './harness.ts';

const member = useMember();
const PATIENT = { grace: 120_000 };

describe.each([
  ['closed', (client: Client) => client.close()],
  ['step-down', (client: Client) => client.requestStepDown('step-down')],
])('asked to stop (%s)', (name, stop) => {
  it('work can read, write and succeed', async () => {
    const client = await member.connect(PATIENT);
    const result = await client.withLock(name, LONG, async (hold) => {
      const reading = client.get('nothing');
      void stop(client);
      await Promise.all([reading, aborted(hold.stopping)]);
      expect(hold.signal.aborted).toBe(false);
      await hold.commit([{ put: 'paid', value: name }]);
      return new FencedResource(name, new MemoryFenceStore()).guard(hold, () => client.get('paid'));
    });
    expect([result, await member.queue(name)]).toEqual([b(name), []]);
  });

  it('work that the signal cuts short is rejected, and records nothing', async () => {
    const client = await member.connect({ grace: 20 });
    const running = client.withLock(name, LONG, async (hold) => {
      void stop(client);
      await aborted(hold.signal);
      await hold.commit([{ put: 'done', value: '' }]).catch(() => undefined);
    });
    await expect(running).rejects.toMatchObject({ code: 'LOCK_LOST', reason: name });
    expect(await (await member.connect()).get('done')).toBeNull();
  });
});

it('renews the lock of work that is finishing', async () => {
  const client = await member.connect(PATIENT);
  await client.withLock('renewed', { ttl: 60_000, margin: 52_000 }, async (hold) => {
    void client.close();
    const expiry = () => performance.now() + hold.expiresIn;
    await expect.poll(expiry).toBeGreaterThan(expiry() + 1000);
  });
});

it('rejects work that gives up, or loses its lock, during a close', async () => {
  const [one, other] = [await member.connect(PATIENT), await member.connect(PATIENT)];
  const cancelled = one.withLock('cancelled', LONG, ({ stopping: signal }) => {
    void one.close();
    return sleep(120_000, 0, { signal });
  });
  await expect(cancelled).rejects.toMatchObject({ reason: 'closed' });
  const lost = other.withLock('lost', LONG, async (hold) => {
    void other.close();
    await member.delete((await member.queue('lost'))[0]!.key);
    await hold.commit([]).catch(() => undefined);
  });
  await expect(lost).rejects.toMatchObject({ reason: 'removed' });
});

it.each([
  ['leader', (client: Client) => client.campaign('leader', 'me', LONG)],
  ['holder', (client: Client) => client.lock('holder', LONG)],
  ['permit', (client: Client) => client.semaphore('permit', 1, LONG)],
])("the next %s starts after the closed one's clean-up", async (_, take) => {
  const [old, next] = [await member.connect(PATIENT), await member.connect()];
  const hold = await take(old);
  const steps: string[] = [];
  const cleaned = aborted(hold.signal).then(async () => {
    await sleep(200);
    steps.push('cleaned up');
    await hold.release();
  });
  await Promise.all([take(next).then(() => steps.push('next')), old.close(), cleaned]);
  expect(steps).toEqual(['cleaned up', 'next']);
});

it('waits for the release of a holder that never reads its signal', async () => {
  const client = await member.connect({ grace: 2 ** 30 });
  const hold = await client.lock('unwatched', LONG);
  const closing = client.close();
  expect(await (await member.connect()).tryLock('unwatched')).toBeNull();
  await hold.commit([]);
  await Promise.all([hold.release(), closing]);
  expect(await member.queue('unwatched')).toEqual([]);
});

it('does not wait for ever for a release, or for work', async () => {
  const client = await member.connect({ grace: 50 });
  const { signal } = await client.lock('kept', LONG);
  const stuck = client.withLock('stuck', { ttl: 3000 }, () => client.close());
  await expect(stuck).rejects.toMatchObject({ code: 'LOCK_LOST' });
  expect([signal.aborted, await member.queue('kept')]).toMatchObject([true, [{ version: 1 }]]);
});
