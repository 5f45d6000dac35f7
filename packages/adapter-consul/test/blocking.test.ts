// @module-tag change

import { SINCE } from '@lockstep/model';
import { encodeAdvanceRevision, encodeForceNewCluster } from '@lockstep/state-machine';
import { describe, expect, it, onTestFinished } from 'vitest';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { BlockingQueries } from '../src/local/blocking-queries.ts';
import { encodeTxn, NEVER_OUTDATED } from '../src/procedures/txn.ts';
import { TOMBSTONES_MAX } from '../src/state/entry-writes.ts';
import { keyIndexes } from '../src/state/indexes.ts';
import { DELETED_PREFIXES, ENTRIES, TOMBSTONES } from '../src/state/keyspaces.ts';
import { operation, type Verb } from '../src/state/operation.ts';
import { TRUE } from '../src/wire/call.ts';
import { apply, openPort, openReplica, random, scheduler } from './open-port.ts';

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
  ])('of %s ends at %s, and at no other write', async (target, write) => {
    const { ask, queries, replica } = await openPort();
    for (const key of ['a/1', 'a/2']) await ask(`PUT kv/${key}`, 'v');
    await ask('PUT kv/b', 'before');
    const { index } = await ask(`GET kv/${target}`);
    const waiting = ask(`GET kv/${target}${target.includes('?') ? '&' : '?'}index=${index}`);
    await expect.poll(queries).toBe(1);
    for (const other of ['PUT kv/b', 'DELETE kv/b', 'PUT session/create']) await ask(other);
    expect(queries()).toBe(1);
    await ask(write);
    expect((await waiting).index).toBe(replica.state.revision);
  });

  it.each(['a/?recurse', 'a/?keys', 'a?raw'])(
    'of the absent %s does not wait with an index that is behind',
    async (target) => {
      const { ask } = await openPort();
      await ask('PUT kv/b', '1');
      const { index } = await ask(`GET kv/${target}`);
      await ask('PUT kv/b', '2');
      const answer = await ask(`GET kv/${target}&index=${index}`);
      expect(answer).toMatchObject({ status: 404, index: index + 1 });
    },
  );

  it.each([
    ['config/app,dev/', 'config/app/a', ['other']],
    ['config/app/deep/er/', 'config/app/b', ['other', 'config/b']],
    ['none/app/', 'other', []],
    ['new', 'new', []],
  ])('of the empty prefix %s ends at a write of %s, and not of %j', async (prefix, key, others) => {
    const { ask, queries, replica } = await openPort();
    await ask('PUT kv/config/app/a', '1');
    const waiting = ask(`GET kv/${prefix}?recurse&index=${replica.state.revision}`);
    await expect.poll(queries).toBe(1);
    for (const other of others) await ask(`PUT kv/${other}`);
    expect(queries()).toBe(1);
    await ask(`PUT kv/${key}`, '2');
    expect((await waiting).index).toBe(replica.state.revision);
  });

  it('of an emptied prefix follows other keys once the deletion is old', async () => {
    const { ask, clock } = await openPort();
    for (const line of ['PUT kv/a/1', 'DELETE kv/a/1', 'PUT kv/b']) await ask(line);
    const { index } = await ask('GET kv/a/?recurse');
    clock.advance(15 * 60_000);
    expect((await ask('GET kv/a/?recurse')).index).toBe(index);
    clock.advance(15 * 60_000);
    expect((await ask(`GET kv/a/?recurse&index=${index}`)).index).toBe(index + 1);
  });

  it('is stale with max_stale, until the member has been out of contact for longer', async () => {
    const { ask, queries, clock, replica } = await openPort();
    await ask('PUT kv/a');
    const [short, long] = ['2s', '1h'].map((max) => ask(`GET kv/a?index=5&max_stale=${max}`));
    await expect.poll(queries).toBe(2);
    replica.setContact(false);
    expect((await ask('GET kv/a?max_stale=2s')).headers['x-consul-knownleader']).toBe('false');
    clock.advance(3000);
    replica.failPending('NO_LEADER');
    expect([(await short!).status, queries()]).toEqual([500, 1]);
    const refused = ask('GET kv/a?stale&max_stale=2s');
    const failing = setInterval(() => replica.failPending('NO_LEADER'), 5);
    expect((await refused.finally(() => clearInterval(failing))).status).toBe(500);
    clock.advance(600_000);
    expect((await long!).status).toBe(200);
  });

  it('with max_stale is answered at that age, and fails 1 ms later', async () => {
    const { ask, clock, replica } = await openPort();
    await ask('PUT kv/a');
    replica.setContact(false);
    const failing = setInterval(() => replica.failPending('NO_LEADER'), 5);
    onTestFinished(() => clearInterval(failing));
    clock.advance(2000);
    expect((await ask('GET kv/a?max_stale=2s')).status).toBe(200);
    clock.advance(1);
    expect((await ask('GET kv/a?max_stale=2s')).status).toBe(500);
  });

  it("of a Go lock's holder ends early only if it is the first of its connection", async () => {
    const { ask, queries, clock } = await openPort();
    const watch = () =>
      ask('GET kv/a?consistent&index=1', '', { 'User-Agent': 'Go-http-client/1.1' });
    const first = watch();
    await expect.poll(queries).toBe(1);
    clock.advance(99);
    expect(queries()).toBe(1);
    clock.advance(8);
    expect((await first).status).toBe(404);
    const second = watch();
    await expect.poll(queries).toBe(1);
    clock.advance(200);
    expect(queries()).toBe(1);
    await ask('PUT kv/a');
    expect((await second).status).toBe(200);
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

  const scattered = (i: number): string => (Math.imul(i, 0x9e3779b1) >>> 0).toString(36);

  it.each([
    ['in another folder', (i: number) => `locks/order-${i}`],
    ['with a folder each', (i: number) => `locks/${scattered(i)}/.lock`],
    ['in the same folder', (i: number) => `config/${[...scattered(i)].reverse().join('')}-`],
    ['with long names', (i: number) => `${'x'.repeat(200)}${i}`],
  ])('keeps its index while many keys %s come and go, and misses no delete', async (_, keyOf) => {
    const { ask, replica } = await openPort({}, SINCE.consulDeletedPrefixes);
    const indexOf = async (prefix: string) => (await ask(`GET kv/${prefix}?recurse`)).index;
    const quiet = ['config/shop/', 'config/web.', 'zone/'];
    for (const prefix of quiet) for (const name of 'ab') await ask(`PUT kv/${prefix}${name}`);
    await ask('DELETE kv/config/shop/b');
    const before = await Promise.all(quiet.map(indexOf));
    // Each of these prefixes keeps a key, so its index can rise only by the delete.
    const watched = [0, 500, 999].map(keyOf);
    for (const key of watched) await ask(`PUT kv/${key}+`);
    let deletedAt = 0;
    for (let from = 0; from < 2.2 * TOMBSTONES_MAX; from += 1000) {
      const keys = Array.from({ length: 1000 }, (_, i) => keyOf(from + i));
      await apply(replica, all('set', keys));
      await apply(replica, all('delete', keys));
      deletedAt ||= replica.state.revision;
      const { state } = replica;
      const count = state.size(TOMBSTONES) + state.size(DELETED_PREFIXES);
      expect(count).toBeLessThanOrEqual(TOMBSTONES_MAX);
    }
    expect(await Promise.all(quiet.map(indexOf))).toEqual(before);
    for (const key of watched) expect(await indexOf(key)).toBeGreaterThanOrEqual(deletedAt);
    const first = Array.from({ length: 1000 }, (_, i) => keyOf(i));
    expect(first.filter((key) => keyIndexes(replica.state, key).changedAt < deletedAt)).toEqual([]);
  });

  it('sees the delete of a large folder under its prefix', async () => {
    const { ask, replica } = await openPort({}, SINCE.consulDeletedPrefixes);
    const keys = Array.from({ length: 2 * TOMBSTONES_MAX }, (_, i) => `p/${'x'.repeat(130)}/${i}`);
    await apply(replica, all('set', ['p/kept', 'q/kept', ...keys]));
    await ask('DELETE kv/p/x?recurse');
    const { revision } = replica.state;
    await apply(
      replica,
      all(
        'set',
        keys.map((key) => `r${key}`),
      ),
    );
    await ask('DELETE kv/r?recurse');
    expect((await ask('GET kv/p/?keys')).index).toBe(revision);
    expect((await ask('GET kv/q/?keys')).index).toBe(revision - 1);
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

  it('ends at once if a recovery kept an uncommitted write with the index of its client', async () => {
    const { ask, queries, replica } = await openPort();
    await ask('PUT kv/a');
    const recovery = { member: 1, clusterId: 9n, peerAddress: '', committed: 1 };
    await apply(replica, encodeForceNewCluster(recovery));
    const { index } = await ask('GET kv/a?index=2');
    const waiting = ask(`GET kv/a?index=${index}`);
    await expect.poll(queries).toBe(1);
    expect(await ask('GET kv/a')).toMatchObject({ index: 2 });
    await ask('PUT kv/a?cas=2', 'v');
    expect(await waiting).toMatchObject({ index: index + 1 });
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
