import { describe, expect, it } from 'vitest';
import { LOCK } from '../../adapter-etcd/src/wire/api.ts';
import { parseToken } from '../../fencing/src/index.ts';
import { LockBusyError } from '../src/index.ts';
import { aborted, b, LONG, useMember } from './harness.ts';

const member = useMember();
const SHARED = { ...LONG, shared: true };
const queued = (name: string, length: number) =>
  expect.poll(() => member.queue(name)).toHaveLength(length);
const numbered = (length: number) => Array.from({ length }, (_, n) => `n${n}`);

describe('withLocks', () => {
  it('holds each name once, under one token', async () => {
    const client = await member.connect();
    await client.withLocks([...numbered(40), 'n0'], LONG, async ({ names, token }) => {
      expect(names).toEqual(numbered(40));
      for (const name of names) {
        expect(await member.queue(name)).toMatchObject([{ createRevision: token }]);
      }
    });
    expect([await member.queue('n0'), await member.queue('n39')]).toEqual([[], []]);
  });

  it('excludes writers in any order of names, with rising tokens', async () => {
    const client = await member.connect();
    const inside = new Set<{ names: string[]; shared: boolean }>();
    const marks: Record<string, number> = { x: 0, y: 0, z: 0 };
    const orders = ['xy', 'yx', 'yz', 'zx', 'zyx', 'y', 'xz'];
    const contend = (_: unknown, n: number) => {
      const me = { names: [...orders[n % 7]!], shared: n % 5 < 2 };
      return client.withLocks(me.names, { ...LONG, shared: me.shared }, async (hold) => {
        const rivals = [...inside].filter(({ shared }) => !shared || !me.shared);
        for (const name of me.names) {
          expect(rivals.flatMap(({ names }) => names)).not.toContain(name);
          expect(hold.token).toBeGreaterThan(marks[name]!);
          if (!me.shared) marks[name] = hold.token;
        }
        inside.add(me);
        await hold.commit([]);
        inside.delete(me);
      });
    };
    await Promise.all(Array.from({ length: 70 }, contend));
  });

  it('is not overtaken by a single locker of a name that is free', async () => {
    const client = await member.connect();
    const first = await client.lock('busy', LONG);
    const order: string[] = [];
    const both = client.withLocks(['free', 'busy'], LONG, () => order.push('both'));
    await queued('free', 1);
    const single = member.server.call(LOCK.lock, { name: b('free') }).then(() => order.push('one'));
    await queued('free', 2);
    expect(order).toEqual([]);
    await Promise.all([first.release(), both, single]);
    expect(order).toEqual(['both', 'one']);
  });

  it.each([0, 30])('keeps none after a wait of %i ms, and names the busy one', async (wait) => {
    const client = await member.connect();
    const taken = await client.lock('taken', LONG);
    const both = client.withLocks(['spare', 'taken'], { ...LONG, wait }, () => 0);
    await expect(both).rejects.toMatchObject({ code: 'LOCK_BUSY', lock: 'taken' });
    await Promise.all([queued('spare', 0), queued('taken', 1)]);
    await taken.release();
  });

  it('queues again for all after losing one place, and ends after losing one lock', async () => {
    const client = await member.connect();
    const first = await client.lock('p', LONG);
    const both = client.withLocks(['p', 'q'], LONG, async (hold) => {
      const [own] = await member.queue('q');
      expect(own!.createRevision).toBe(hold.token);
      await member.delete(own!.key);
      await aborted(hold.signal);
      expect(await member.queue('p')).toHaveLength(1);
    });
    await queued('q', 1);
    await member.delete((await member.queue('q'))[0]!.key);
    await first.release();
    await expect(both).rejects.toMatchObject({ reason: 'removed', lock: 'q' });
  });

  it.each([
    [[], {}, /1 to 40/],
    [numbered(41), {}, /1 to 40/],
    ['ab', {}, /must be an array/],
    [['a', 7], {}, /must be a string/],
    [['a'], { shared: 'no' }, /true or false/],
    [['a'], { owner: 'lockstep/shared x' }, /marks a reader/],
    [['a', 'b'], {}, /is a contender/],
  ])('refuses the arguments of case %#', async (names, options, message) => {
    const client = await member.connect();
    const running = client.withLocks(names as never, options as never, (hold) =>
      hold.commit([{ delete: 'b/key' }]),
    );
    await expect(running).rejects.toThrow(message);
  });
});

it('readers hold together, and those after a writer wait for it', async () => {
  const client = await member.connect();
  const readers = [await client.lock('rw', SHARED), (await client.tryLock('rw', SHARED))!];
  expect(() => parseToken(readers[0]!)).toThrow('shared hold');
  await expect(client.semaphore('rw', 9, { wait: 0 })).rejects.toThrow(LockBusyError);
  await queued('rw', 2);
  const order: string[] = [];
  const writer = member.server.call(LOCK.lock, { name: b('rw') }).finally(() => order.push('w'));
  await queued('rw', 3);
  const late = [1, 2].map(() => client.lock('rw', SHARED).then(() => order.push('r')));
  await queued('rw', 5);
  await readers[1]!.release();
  expect([await client.tryLock('rw', SHARED), order]).toEqual([null, []]);
  await readers[0]!.release();
  await member.server.call(LOCK.unlock, { key: (await writer).key });
  await Promise.all(late);
  expect(order).toEqual(['w', 'r', 'r']);
});
