import { describe, expect, it } from 'vitest';
import { ELECTION, KV } from '../../adapter-etcd/src/wire/api.ts';
import { LockLostError } from '../src/index.ts';
import { aborted, b, LONG, useMember } from './harness.ts';

const member = useMember();

describe('an election', () => {
  it('shows each leader and each proclamation to observers', async () => {
    const client = await member.connect();
    const stop = new AbortController();
    const leaders = client.leaders('seen', { signal: stop.signal })[Symbol.asyncIterator]();
    const next = async () => (await leaders.next()).value;
    expect(await next()).toBeNull();
    const ann = await client.campaign('seen', 'ann', LONG);
    expect(await next()).toEqual({ value: 'ann', token: ann.token });
    const bob = client.campaign('seen', 'bob', LONG);
    await expect.poll(() => member.queue('seen')).toHaveLength(2);
    await Promise.all(['ann', 'ann:1', 'ann:1', 'ann:2'].map((value) => ann.proclaim(value)));
    await expect.poll(next).toEqual({ value: 'ann:2', token: ann.token });
    const { kv } = await member.server.call(ELECTION.leader, { name: b('seen') });
    expect(kv).toMatchObject({ value: b('ann:2'), version: 3 });
    ann.assertHeld();
    await ann.release();
    expect(await next()).toEqual({ value: 'bob', token: (await bob).token });
    await expect(ann.proclaim('late')).rejects.toThrow(LockLostError);
    const last = leaders.next();
    stop.abort();
    expect(await last).toMatchObject({ done: true });
  });

  it('lets a leader that is asked to step down finish before the next one leads', async () => {
    const client = await member.connect();
    expect(await client.requestStepDown('asked')).toBeNull();
    const ann = await client.campaign('asked', 'ann', LONG);
    await ann.proclaim('ann:1');
    const bob = client.campaign('asked', 'bob', LONG);
    const leader = { value: 'ann:1', token: ann.token };
    expect(await client.requestStepDown('asked')).toEqual(leader);
    expect(await aborted(ann.signal)).toMatchObject({ reason: 'step-down' });
    expect(await client.leader('asked')).toEqual(leader);
    await ann.release();
    (await bob).assertHeld();
  });

  it('does not take a request to step down for its own proclamation', async () => {
    const client = await member.connect();
    const ann = await client.campaign('raced', 'ann', LONG);
    const { key } = (await member.queue('raced'))[0]!;
    const request = member.server.call(KV.put, { key, ignoreValue: true, ignoreLease: true });
    await Promise.allSettled([request, ann.proclaim('ann:1')]);
    expect(await aborted(ann.signal)).toMatchObject({ reason: 'step-down' });
  });
});

describe('configuration', () => {
  const numbers = (keys: Map<string, Buffer>) =>
    Object.fromEntries([...keys].map(([key, value]) => [key, JSON.parse(String(value))]));

  it('changes by whole transactions, and keeps the last value that parsed', async () => {
    const client = await member.connect();
    await member.put('app/min', '1');
    await member.put('apple', 'outside');
    const parsed: unknown[] = [];
    const config = await client.config('app/', (keys) => parsed[parsed.push(numbers(keys)) - 1]);
    const values = config[Symbol.asyncIterator]();
    expect((await values.next()).value).toEqual({ min: 1 });
    const revision = await client.withLock('editor', (hold) =>
      hold.commit([
        { put: 'app/min', value: '5' },
        { put: 'app/max', value: '9' },
      ]),
    );
    expect((await values.next()).value).toEqual({ min: 5, max: 9 });
    await member.put('app/max', '{');
    await expect.poll(() => config.error).toBeInstanceOf(SyntaxError);
    expect([config.value, config.revision]).toEqual([{ min: 5, max: 9 }, revision]);
    await expect(client.config('app/', numbers)).rejects.toThrow(SyntaxError);
    await member.delete('app/max');
    expect((await values.next()).value).toEqual({ min: 5 });
    expect(config.error).toBeUndefined();
    expect(parsed).toHaveLength(3);
    const last = values.next();
    await client.close();
    expect(await last).toMatchObject({ done: true });
  });

  it.each([false, true])('catches up after an outage (compacted: %s)', async (isCompacted) => {
    const wire = await member.wire();
    const client = await member.connect({ endpoints: wire.address });
    const prefix = `outage-${isCompacted}`;
    await member.put(`${prefix}/old`, '1');
    const config = await client.config(`${prefix}/`, numbers);
    const hold = await client.lock(`${prefix}-lock`, LONG);
    await expect.poll(() => config.connected).toBe(true);
    wire.reset('refuse');
    await expect.poll(() => config.connected).toBe(false);
    await member.delete(`${prefix}/old`);
    await member.delete((await member.queue(`${prefix}-lock`))[0]!.key);
    const { header } = await member.put(`${prefix}/new`, '2');
    if (isCompacted) await member.server.call(KV.compact, { revision: header!.revision });
    wire.reset();
    await expect.poll(() => config.value).toEqual({ new: 2 });
    await member.put(`${prefix}/new`, '3');
    await expect.poll(() => [config.value, config.connected]).toEqual([{ new: 3 }, true]);
    expect(await aborted(hold.signal)).toMatchObject({ reason: 'removed' });
  });

  it('leaves a member that has gone silent', async () => {
    const wire = await member.wire();
    const client = await member.connect({ endpoints: [wire.address, member.address] });
    const config = await client.config('silent/', numbers);
    await expect.poll(() => config.connected).toBe(true);
    wire.state = 'cut';
    await member.put('silent/n', '1');
    await expect.poll(() => config.value).toEqual({ n: 1 });
  });
});
