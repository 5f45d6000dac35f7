import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { Redis } from '../support/redis.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

describe('keys and leases at the admin port', () => {
  let cluster: Cluster;
  let etcd: Etcd;
  let redis: Redis;
  let zookeeper: ZooKeeper;
  let base: string;
  beforeAll(async () => {
    cluster = await Cluster.start(1);
    const { ports } = cluster.members[0]!;
    base = `http://127.0.0.1:${ports.admin}/api`;
    etcd = new Etcd(ports.etcd);
    redis = await Redis.open(ports.redis);
    zookeeper = await ZooKeeper.open(ports.zookeeper, 40_000);
  });
  afterAll(async () => {
    for (const client of [etcd, redis, zookeeper]) client?.close();
    await cluster?.stop();
  });

  const ask = (path, query) => fetch(`${base}/${path}?${new URLSearchParams(query)}`);
  const get = async (path, query = {}) => (await ask(path, query)).json();
  const post = async (change) => {
    const headers = { 'content-type': 'application/json' };
    const init = { method: 'POST', headers, body: JSON.stringify(change) };
    const response = await fetch(`${base}/key`, init);
    return { status: response.status, ...(await response.json()) };
  };
  const put = (protocol, key, text, more = {}) =>
    post({ protocol, key, action: 'put', value: { text }, ...more });
  const pages = async (query) => {
    const keys: string[] = [];
    for (let after = ''; ;) {
      const { entries, next } = await get('keys', { ...query, after });
      keys.push(...entries.map(({ key }) => key));
      if (next === undefined) return keys;
      after = next;
    }
  };
  const watch = async (query) => {
    const stream = Readable.fromWeb((await ask('watch', query)).body as never);
    const lines = createInterface({ input: stream })[Symbol.asyncIterator]();
    const next = async () => JSON.parse((await lines.next()).value);
    expect(await next()).toMatchObject({ type: 'start' });
    return { next, close: () => stream.destroy() };
  };

  describe.each(['etcd', 'zookeeper', 'redis'])('%s', (protocol) => {
    const native = {
      etcd: async (key) => (await etcd.range({ key: Buffer.from(key) })).kvs[0]?.value.toString(),
      zookeeper: async (key) => (await zookeeper.get(key))?.data,
      redis: async (key) => (await redis.call('GET', key)) ?? undefined,
    }[protocol]!;

    it('puts and deletes what its own clients read', async () => {
      const { revision } = await put(protocol, '/app/mode', 'on');
      expect(await native('/app/mode')).toBe('on');
      expect(await get('key', { protocol, key: '/app/mode' })).toMatchObject({
        value: { text: 'on' },
        modRevision: revision,
      });
      const stale = await put(protocol, '/app/mode', 'off', { ifRevision: revision - 1 });
      expect(stale.status).toBe(409);
      expect(await native('/app/mode')).toBe('on');
      const remove = { protocol, key: '/app/mode', action: 'delete' };
      expect(await post({ ...remove, ifRevision: revision })).toMatchObject({ changed: true });
      expect(await native('/app/mode')).toBeUndefined();
      expect(await post(remove)).toMatchObject({ status: 200, changed: false });
      expect((await ask('key', { protocol, key: '/app/mode' })).status).toBe(404);
    });

    it('lists a level or all keys, the same in pages of any size', async () => {
      const names = ['a', 'b', 'b/1', 'b/2', 'b0', 'c', 'c/d', 'c/d/e', 'é', 'z'];
      for (const name of names) await put(protocol, `/tree/${name}`, name);
      const under = (all) => all.map((name) => `/tree/${name}`);
      for (const limit of [1, 2, 100]) {
        expect(await pages({ protocol, prefix: '/tree/', limit })).toEqual(
          under(['a', 'b', 'b/', 'b0', 'c', 'c/', 'z', 'é']),
        );
        expect(await pages({ protocol, prefix: '/tree/b', limit, flat: 1 })).toEqual(
          under(['b', 'b/1', 'b/2', 'b0']),
        );
      }
      expect(await pages({ protocol })).toContain('/tree/');
      const { entries } = await get('keys', { protocol, prefix: '/tree/c/d/', flat: 1 });
      expect(entries).toMatchObject([{ record: { value: { text: 'c/d/e' } } }]);
    });

    it('streams the changes of a prefix, and no others', async () => {
      await put(protocol, '/seen/a', '0');
      const { next, close } = await watch({ protocol, prefix: '/seen' });
      await put(protocol, '/unseen', '1');
      const { revision } = await put(protocol, '/seen/b', '2');
      await post({ protocol, key: '/seen/a', action: 'delete' });
      const record = { key: '/seen/b', value: { text: '2' } };
      expect(await next()).toMatchObject({ type: 'put', revision, record });
      expect(await next()).toMatchObject({ type: 'delete', key: '/seen/a' });
      close();
    });

    it('refuses a value that is too large', async () => {
      const { status, error } = await put(protocol, '/large', 'x'.repeat(5 * 1024 * 1024));
      expect([status, error]).toEqual([400, expect.stringMatching(/exceed \d+ bytes/)]);
    });
  });

  it('names keys that are no text so that they can be asked for again', async () => {
    const key = 'bytes/\\xff\\x5cx41 \\n é';
    await post({ key, action: 'put', value: { base64: '/wA=' } });
    const [stored] = (await etcd.prefix('bytes/')).kvs;
    expect(stored!.key.toString('latin1')).toBe('bytes/\xff\\x41 \\n \xc3\xa9');
    expect(await pages({ prefix: 'bytes/' })).toEqual([key]);
    expect((await get('key', { key })).value).toEqual({ base64: '/wA=' });
  });

  it('shows the history of an etcd key, replays it and rolls back to a version', async () => {
    const { revision: first } = await put('etcd', 'config', 'one');
    const { revision: second } = await put('etcd', 'config', 'two');
    const { revision: gone } = await post({ key: 'config', action: 'delete' });
    expect(await get('key/history', { key: 'config', limit: 2 })).toEqual({
      versions: [
        { revision: gone, deleted: true },
        { revision: second, deleted: false },
      ],
      more: true,
    });
    const { next, close } = await watch({ key: 'config', since: first });
    await post({ key: 'config', action: 'rollback', revision: first });
    const seen = [await next(), await next(), await next()];
    expect(seen.map(({ type, record }) => record?.value.text ?? type)).toEqual([
      'two',
      'delete',
      'one',
    ]);
    close();

    const lease = await etcd.grant(600);
    await etcd.put('config', 'leased', undefined, lease);
    await post({ key: 'config', action: 'rollback', revision: second });
    const [kept] = (await etcd.prefix('config')).kvs;
    expect([kept!.value.toString(), kept!.lease]).toEqual(['two', lease]);
    await etcd.revoke(lease);

    await etcd.compact(second);
    expect(await post({ key: 'config', action: 'rollback', revision: first })).toMatchObject({
      status: 410,
      hint: `use ${second} or later`,
    });
    expect((await get('key/history', { key: 'config' })).versions.at(-1).revision).toBe(second);
    expect((await get('key/history', { protocol: 'redis', key: 'k' })).error).toMatch(/no history/);
  });

  it('reads and restores a listed version that is older than the last compaction', async () => {
    const revisionOf = async (value: string) =>
      Number((await etcd.put('settled', value)).header!.revision);
    const [gone, kept] = [await revisionOf('gone'), await revisionOf('kept')];
    await etcd.compact(Number((await etcd.put('unrelated', 'x')).header!.revision));
    await revisionOf('mistake');
    expect((await get('key/history', { key: 'settled' })).versions.at(-1).revision).toBe(kept);
    expect((await get('key', { key: 'settled', revision: kept })).value).toEqual({ text: 'kept' });
    expect((await get('key', { key: 'settled', revision: gone })).error).toMatch(/compacted/);
    await post({ key: 'settled', action: 'rollback', revision: kept });
    expect((await get('key', { key: 'settled' })).value).toEqual({ text: 'kept' });
  });

  it('shows Redis collections, TTLs and further databases', async () => {
    await redis.call('HSET', 'user:1', 'name', 'é', '__proto__', 'x');
    await redis.call('RPUSH', 'list', ...Array.from({ length: 500 }, (_, at) => at));
    await redis.call('PEXPIRE', 'list', 600_000);
    expect((await get('key', { protocol: 'redis', key: 'user:1' })).value.text).toBe(
      '{"name":"é","__proto__":"x"}',
    );
    const list = await get('key', { protocol: 'redis', key: 'list' });
    expect(list.facts).toEqual({ type: 'list', size: '500', shown: '100' });
    expect(list.leaseMsLeft).toBeGreaterThan(400_000);
    expect(await pages({ protocol: 'redis', prefix: 'user' })).toEqual(['user:']);
    await put('redis/3', 'other', 'x');
    const names = (await get('protocols')).protocols.map(({ name }) => name);
    expect(names).toEqual(['etcd', 'zookeeper', 'redis', 'redis/3', 'consul']);
  });

  it('keeps the rules of the ZooKeeper tree', async () => {
    await zookeeper.call(Op.create, body.create('/mine', '', 1));
    const errors = [
      await put('zookeeper', 'no-slash', ''),
      await put('zookeeper', '/zookeeper/config', ''),
      await put('zookeeper', '/mine/child/below', ''),
      await post({ protocol: 'zookeeper', key: '/tree', action: 'delete' }),
    ].map(({ error }) => error);
    expect(errors).toEqual([
      'a ZooKeeper path looks like /app/config',
      'this node belongs to the server',
      'an ephemeral node cannot have children',
      'the node has children; delete them first',
    ]);
  });

  it('lists the leases and sessions of every protocol', async () => {
    const lease = await etcd.grant(600);
    await etcd.put('leased', '', undefined, lease);
    await redis.call('LOCK', 'ACQUIRE', 'job', 'me', 'SESSION');
    const { total, leases } = await get('leases');
    expect(total).toBe(3);
    expect(leases).toMatchObject([
      { protocol: 'etcd', id: lease.toString(16).padStart(16, '0'), ttlMs: 600_000, keys: 1 },
      { protocol: 'zookeeper', kind: 'session', id: `0x${zookeeper.sessionId.toString(16)}` },
      { protocol: 'redis', kind: 'connection', id: String(await redis.call('CLIENT', 'ID')) },
    ]);
    expect((await get('leases', { protocol: 'chubby' })).hint).toMatch(/etcd, zookeeper, redis/);
  });
});
