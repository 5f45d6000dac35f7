import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { aborted, LONG, useMember } from './harness.ts';

const member = useMember();

it('campaigns again after each kind of loss, until the work ends by itself', async () => {
  const wire = await member.wire();
  const client = await member.connect({ endpoints: wire.address });
  const remove = async () => member.delete((await member.queue('again'))[0]!.key);
  const terms: ((signal: AbortSignal) => Promise<unknown>)[] = [
    (signal) => remove().then(() => sleep(120_000, 0, { signal })),
    (signal) => client.requestStepDown('again').then(() => aborted(signal)),
    async () => {
      wire.replyDelayMs = 50;
      await remove();
      throw new Error('the database has noticed it first');
    },
    async () => expect(await client.leader('again')).toMatchObject({ value: 'ann' }),
  ];
  await client.lead('again', { ...LONG, value: 'ann' }, ({ signal }) => terms.shift()!(signal));
  expect([terms, await member.queue('again')]).toEqual([[], []]);
});

it("resigns and rejects with the error of a leader's work", async () => {
  const client = await member.connect();
  await expect(client.lead('fails', () => Promise.reject('mine'))).rejects.toBe('mine');
  expect(await member.queue('fails')).toEqual([]);
});

it('keeps campaigning while the cluster is unreachable', async () => {
  const wire = await member.wire();
  const client = await member.connect({ endpoints: wire.address, timeout: 3000 });
  wire.reset('refuse');
  let terms = 0;
  const leading = client.lead('outage', () => terms++);
  await expect(client.get('x')).rejects.toMatchObject({ code: 'UNREACHABLE' });
  await sleep(100);
  wire.reset();
  await leading;
  expect(terms).toBe(1);
});

it.each(['close', 'signal'])('resigns after the clean-up that a %s starts', async (how) => {
  const [old, next] = [await member.connect(), await member.connect()];
  const stop = new AbortController();
  const options = { ...LONG, signal: stop.signal };
  const steps: string[] = [];
  const others: Promise<void>[] = [];
  await old.lead(how, options, async (leadership) => {
    others.push(old.lead(how, options, () => steps.push('a cancelled candidate')));
    others.push(next.lead(how, LONG, () => steps.push('next')));
    await expect.poll(() => member.queue(how)).toHaveLength(3);
    void (how === 'close' ? old.close() : stop.abort());
    await aborted(leadership.signal);
    await leadership.proclaim('leaving');
    await sleep(100);
    steps.push('cleaned up');
  });
  await Promise.all(others);
  expect(steps).toEqual(['cleaned up', 'next']);
});

it('returns with its work, even if the release finds the key gone', async () => {
  const wire = await member.wire();
  const client = await member.connect({ endpoints: wire.address });
  const leading = client.lead('ended', LONG, async () => {
    wire.replyDelayMs = 50;
    await member.delete((await member.queue('ended'))[0]!.key);
  });
  await expect(leading).resolves.toBeUndefined();
});
