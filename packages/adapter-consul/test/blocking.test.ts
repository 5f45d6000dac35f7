import { encodeAdvanceRevision } from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import { BlockingQueries } from '../src/local/blocking-queries.ts';
import { encodeTxn, NEVER_OUTDATED } from '../src/procedures/txn.ts';
import { TOMBSTONES_MAX } from '../src/state/entry-writes.ts';
import { keyIndexes } from '../src/state/indexes.ts';
import { ENTRIES, TOMBSTONES } from '../src/state/keyspaces.ts';
import { operation, type Verb } from '../src/state/operation.ts';
import { TRUE } from '../src/wire/call.ts';
import { apply, ManualClock, openPort, openReplica, random, scheduler } from './open-port.ts';

const all = (verb: Verb, keys: string[]) =>
  encodeTxn({
    seen: NEVER_OUTDATED,
    operations: keys.map((key) => operation(verb, key)),
  });

describe('a blocking query', () => {
  it.each([
    ['a/1', 'PUT kv/a/1'],
    ['a/1', 'DELETE kv/a/1'],
    ['a/3', 'PUT kv/a/3'],
    ['a/?recurse', 'DELETE kv/a/1'],
    ['a/?keys', 'DELETE kv/a?recurse'],
    ['c?keys', 'PUT kv/c'],
  ])('of %s ends at %s, and at no other write', async (target, write) => {
    const { ask, queries, replica } = await openPort();
    for (const key of ['a/1', 'a/2']) await ask(`PUT kv/${key}`, 'v');
    const { index } = await ask(`GET kv/${target}`);
    await ask('PUT kv/b', 'before');
    const waiting = ask(`GET kv/${target}${target.includes('?') ? '&' : '?'}index=${index}`);
    await expect.poll(queries).toBe(1);
    for (const other of ['PUT kv/b', 'DELETE kv/b', 'PUT session/create']) await ask(other);
    expect(queries()).toBe(1);
    await ask(write);
    expect((await waiting).index).toBe(replica.state.revision);
  });

  it('of sessions ends when one does', async () => {
    const { ask, queries, session } = await openPort();
    const id = await session();
    const { index } = await ask('GET session/list');
    const waiting = [`info/${id}`, 'list'].map((one) => ask(`GET session/${one}?index=${index}`));
    await expect.poll(queries).toBe(2);
    await ask(`PUT session/destroy/${id}`);
    for (const one of waiting) expect(await one).toMatchObject({ text: '[]', index: index + 1 });
  });

  it('waits for an index from the future until its time is over', async () => {
    const { ask, queries, clock } = await openPort();
    const waiting = ask('GET kv/a?index=18446744073709551615&wait=16s');
    await expect.poll(queries).toBe(1);
    await ask('PUT kv/a');
    clock.advance(15_999);
    await ask('GET kv/a');
    expect(queries()).toBe(1);
    clock.advance(1001);
    expect(await waiting).toMatchObject({ status: 200, index: 2 });
  });

  it('ends with 500 without a quorum, unless it is stale', async () => {
    const { ask, queries, clock, replica, server } = await openPort();
    const [current, stale] = [ask('GET kv/a?index=5'), ask('GET kv/a?index=5&stale')];
    await expect.poll(queries).toBe(2);
    replica.setContact(false);
    clock.advance(3000);
    replica.failPending('NO_LEADER');
    expect(await current).toMatchObject({ status: 500, text: expect.stringContaining('leader') });
    server.drain(() => {});
    expect((await stale).headers).toMatchObject({
      'x-consul-knownleader': 'false',
      'x-consul-lastcontact': '3000',
      connection: 'close',
    });
  });

  it('is forgotten when its client leaves, also behind another on its connection', async () => {
    const { raw, queries } = await openPort();
    const socket = raw('GET /v1/kv/a?index=5 HTTP/1.1\r\nHost: a\r\n\r\n'.repeat(3));
    await expect.poll(queries).toBe(3);
    socket.destroy();
    await expect.poll(queries).toBe(0);
  });

  it('never sees an index fall, although tombstones are dropped', async () => {
    const { ask, replica } = await openPort();
    for (const key of ['p/kept', 'p/deleted']) await ask(`PUT kv/${key}`);
    const before = await ask('GET kv/p/?recurse');
    await ask('DELETE kv/p/deleted');
    const { index } = await ask('GET kv/p/?recurse');
    const keys = Array.from({ length: TOMBSTONES_MAX }, (_, i) => `other/${i}`);
    await apply(replica, all('set', keys));
    await apply(replica, all('delete', keys));
    expect(replica.state.size(TOMBSTONES)).toBe(1);
    const after = await ask(`GET kv/p/?recurse&index=${before.index}`);
    expect(after.index).toBeGreaterThanOrEqual(index);
    expect((await ask(`GET kv/p/deleted?index=${before.index}`)).status).toBe(404);
  });

  it('ends at once if a restore has dropped what its client saw, and otherwise waits', async () => {
    const { ask, queries, replica } = await openPort();
    await ask('PUT kv/a');
    await apply(replica, encodeAdvanceRevision(1_000_000));
    expect(await ask('GET kv/a?index=500')).toMatchObject({ status: 200, index: 2 });
    expect(await ask('GET kv/b?index=500')).toMatchObject({ status: 404, index: 1_000_000 });
    const waiting = [ask('GET kv/a?index=2'), ask('GET kv/b?index=1000000')];
    await expect.poll(queries).toBe(2);
    for (const key of ['a', 'b']) await ask(`PUT kv/${key}`, 'v');
    expect(await Promise.all(waiting)).toMatchObject([{ index: 1_000_001 }, { index: 1_000_002 }]);
  });

  it('is not even looked at for the write of another key, with 10,000 open', async () => {
    const clock = new ManualClock();
    const replica = await openReplica(clock);
    const queries = new BlockingQueries(replica, { clock, random, scheduler });
    const looked: string[] = [];
    const answered: string[] = [];
    for (let i = 0; i < 10_000; i++) {
      const key = `k${i}/`;
      const call = { isAbandoned: false, reply: () => answered.push(key) } as never;
      const indexes = (state) => {
        looked.push(key);
        return keyIndexes(state, key);
      };
      const read = { keyspace: ENTRIES, key, isPrefix: i % 2 === 0, indexes, answer: () => TRUE };
      queries.serve(call, { consistency: 'stale', index: 1, waitMs: 60_000 }, read);
    }
    await expect.poll(() => queries.size, { timeout: 60_000 }).toBe(10_000);
    looked.length = 0;
    await apply(replica, all('set', ['k7/', 'k8/', 'k9/x']));
    await expect.poll(() => answered).toEqual(['k7/', 'k8/']);
    expect([looked, queries.size]).toEqual([answered, 9998]);
    queries.close();
  });
});
