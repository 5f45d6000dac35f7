// @module-tag release

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer as createTlsServer } from 'node:tls';
import { promisify } from 'node:util';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { MAIN } from '../support/cluster.ts';
import { useOneMember } from '../support/interop-cluster.ts';
import { closedAddress } from '../support/ports.ts';
import { Relay } from '../support/relay.ts';
import {
  REDIS_SERVER,
  type RedisTarget,
  startOurs,
  startReference,
  startSentinel,
} from './redis-targets.ts';

/** `lockstep import redis` from the real thing. Database 9 is nobody else's. */

const DB = 9;
const bytes = Buffer.from([0, 255, 13, 10, 128]);

describe.runIf(REDIS_SERVER !== undefined || process.env.CI !== undefined)('import', () => {
  let reference: RedisTarget;
  let ours: RedisTarget[] = [];
  let from: Redis;
  let to: Redis;

  beforeAll(async () => {
    reference = await startReference();
    useOneMember();
    ours = await startOurs();
    from = new Redis({ port: reference.port, db: DB });
    to = new Redis({ port: ours[0]!.port, db: DB });
    await to.flushdb();
  });

  afterAll(async () => {
    from.disconnect();
    to.disconnect();
    await Promise.all([reference, ...ours].map((target) => target.close()));
  });

  const run = (...flags: string[]) => runFrom(`127.0.0.1:${reference.port}`, ...flags);

  async function runFrom(source: string, ...flags: string[]) {
    const target = `127.0.0.1:${ours[0]!.port}`;
    const args = [MAIN, 'import', 'redis', source, '--redis', target, ...flags];
    return promisify(execFile)(process.execPath, args).then(
      ({ stdout, stderr }) => ({ code: 0, stdout: stdout + stderr }),
      ({ code, stdout, stderr }) => ({ code, stdout: stdout + stderr }),
    );
  }

  it('takes every type over with its time, and names what stays behind', async () => {
    const many = Array.from({ length: 1000 }, (_, i) => `item ${i}`);
    await from.set('text', 'Grüße');
    await from.set(bytes, bytes);
    await from.set('lock', 'me', 'PX', 600_000);
    await from.rpush('list', ...many);
    await from.hset('hash', { name: 'a', [bytes.toString('latin1')]: 'b' });
    await from.pexpire('hash', 600_000);
    await from.sadd('set', ...many);
    await from.zadd('scores', 1.5, 'half', '-inf', 'least', 3, 'three');
    for (const item of many) await from.xadd('events', '*', 'field', item);
    await from.xadd('groups', '*', 'field', 'value');
    await from.xgroup('CREATE', 'groups', 'group', '$');
    await from.set('large', 'x'.repeat(4 * 1024 * 1024));

    const first = await run();
    expect(first.stdout).toContain('imported 8 keys in');
    expect(first.stdout).toContain('NOT imported: 1 key of type stream with consumer groups');
    expect(first.stdout).toMatch(/NOT imported: 1 key of more than 4 MiB.*: large\n/);
    expect(first.code).toBe(1);

    expect(await to.get('text')).toBe('Grüße');
    expect(await to.getBuffer(bytes)).toEqual(bytes);
    expect(await to.get('lock')).toBe('me');
    for (const key of ['lock', 'hash']) {
      const left = await to.pttl(key);
      expect(left).toBeGreaterThan(300_000);
      expect(left).toBeLessThanOrEqual(600_000);
    }
    expect(await to.pttl('text')).toBe(-1);
    expect(await to.lrange('list', 0, -1)).toEqual(many);
    expect(await to.hgetall('hash')).toEqual(await from.hgetall('hash'));
    expect((await to.smembers('set')).sort()).toEqual([...many].sort());
    const scores = ['ZRANGE', 'scores', 0, -1, 'WITHSCORES'] as const;
    expect(await to.call(...scores)).toEqual(await from.call(...scores));
    expect(await to.xrange('events', '-', '+')).toEqual(await from.xrange('events', '-', '+'));
    expect(await to.dbsize()).toBe(8);
  });

  it('leaves what is here already, unless told to replace it', async () => {
    await from.del('groups', 'large');
    await from.set('text', 'newer');
    await from.rpush('list', 'one more');

    const again = await run();
    expect(again.stdout).toContain('left 8 keys as they were');
    expect(again.code).toBe(0);
    expect(await to.get('text')).toBe('Grüße');

    const replaced = await run('--replace', '--match', '[tl]*', '--db', String(DB));
    expect(replaced.stdout).toContain('imported 3 keys');
    expect(await to.get('text')).toBe('newer');
    expect(await to.llen('list')).toBe(1001);
    expect(await to.dbsize()).toBe(8);
  });

  it('takes a list whose items together are more than a command may hold', async () => {
    const jobs = Array.from({ length: 200 }, (_, i) => `${i}`.padEnd(50_000));
    await from.rpush('jobs', ...jobs);
    expect((await run('--match', 'jobs')).stdout).toContain('imported 1 key');
    expect(await to.lrange('jobs', 0, -1)).toEqual(jobs);
    await Promise.all([from.del('jobs'), to.del('jobs')]);
  });

  /** The source behind a proxy that awaits `before` for each piece of a request. */
  async function withProxy(before, use) {
    const server = await Relay.open((client, relay) => {
      const upstream = relay.connect(reference.port);
      upstream.pipe(client);
      let sent = Promise.resolve();
      client.on('close', () => sent.then(() => upstream.end()));
      client.on('data', (chunk) => {
        sent = sent.then(async () => {
          await before(chunk.toString('latin1'));
          upstream.write(chunk);
        });
      });
    });
    return use(server.address).finally(() => server.close());
  }

  const items = (name: string) => Array.from({ length: 1500 }, (_, i) => `${name}${i}`);
  const FILLS = {
    set: (name) => [['SADD', 'c:set', ...items(name)]],
    list: (name) => [['RPUSH', 'c:list', ...items(name)]],
    hash: (name) => [['HSET', 'c:hash', ...items(name).flatMap((item) => [item, name])]],
    zset: (name) => [['ZADD', 'c:zset', ...items(name).flatMap((item) => [1, item])]],
    stream: (name) => items(name).map((item, i) => ['XADD', 'c:stream', i + 1, 'f', item]),
    string: (name) => [['SET', 'c:string', name]],
  };
  const CONTENTS = {
    set: (key) => to.smembers(key),
    list: (key) => to.lrange(key, 0, -1),
    hash: (key) => to.hkeys(key),
    zset: (key) => to.zrange(key, 0, -1),
    stream: async (key) => (await to.xrange(key, '-', '+')).map(([, fields]) => fields[1]),
    string: async (key) => items(await to.get(key)),
  };
  const changingKeys = Object.keys(FILLS).map((type) => `c:${type}`);
  /** Version `a` has a TTL and version `b` has none. */
  const fill = (name: string) =>
    from
      .multi([
        ['del', ...changingKeys],
        ...Object.values(FILLS).flatMap((of) => of(name).map((words) => ['call', ...words])),
        ...(name === 'a' ? changingKeys.map((key) => ['pexpire', key, 600_000]) : []),
      ])
      .exec();

  it('takes one whole version, with its TTL, of keys that are replaced all the time', async () => {
    let turn = 0;
    await fill('a');
    const replace = () => fill(++turn % 2 ? 'b' : 'a');
    const { stdout } = await withProxy(replace, (source) => runFrom(source, '--match', 'c:*'));
    expect(stdout).toContain('imported 6 keys');
    for (const [type, read] of Object.entries(CONTENTS)) {
      const version = (await to.pttl(`c:${type}`)) > 0 ? 'a' : 'b';
      expect((await read(`c:${type}`)).sort(), type).toEqual(items(version).sort());
    }
    await Promise.all([from.del(changingKeys), to.del(changingKeys)]);
  });

  it('takes all or nothing of keys that expire while they are read', async () => {
    await fill('a');
    let reads = 0;
    const expire = async (request) => {
      if (/[SHZ]SCAN|RANGE|SMEMBERS|HGETALL/.test(request) && ++reads === 2) {
        await from.del(changingKeys);
      }
    };
    await withProxy(expire, (source) => runFrom(source, '--match', 'c:*'));
    expect(reads).toBeGreaterThan(1);
    for (const [type, read] of Object.entries(CONTENTS)) {
      if (await to.exists(`c:${type}`)) expect(await read(`c:${type}`), type).toHaveLength(1500);
    }
    expect(await to.keys('lockstep-import:*')).toEqual([]);
    await to.del(changingKeys);
  });

  it('needs no more than read access, and says what that hid', async () => {
    const as = (user) => ['--source-user', user, '--source-password', 'p', '--replace'];
    await from.acl('SETUSER', 'reader', 'on', '>p', '~*', '+@read', '+select');
    expect(await run(...as('reader'))).toEqual({
      code: 0,
      stdout: expect.stringMatching(/^imported 8 keys/),
    });
    await from.acl('SETUSER', 'reader', 'resetkeys', '~[tl]*');
    const some = await run(...as('reader'), '-o', 'json');
    expect(some.code).toBe(1);
    expect(JSON.parse(some.stdout)).toMatchObject({
      imported: 3,
      leftOut: [{ keys: 5, reason: expect.stringMatching(/source user may not/) }],
    });
    await from.acl('SETUSER', 'reader', '-select');
    expect((await run(...as('reader'))).stdout).toMatch(/only database 0 .*SELECT/);
  });

  it('does not take a refused HPTTL for a server without expiring fields', async () => {
    // This Redis may be older than HPTTL, so a command that the user lacks stands in for it.
    await from.acl('SETUSER', 'limited', 'on', '>p', '~*', '+@all', '-hmget');
    const server = await Relay.open((client, relay) => {
      const upstream = relay.connect(reference.port);
      upstream.pipe(client);
      client.setEncoding('latin1').on('close', () => upstream.end());
      client.on('data', (text) => upstream.write(text.replaceAll('HPTTL', 'HMGET'), 'latin1'));
    });
    const flags = ['--source-user', 'limited', '--source-password', 'p', '--replace'];
    const result = await runFrom(server.address, ...flags, '--match', 'hash');
    server.close();
    expect(result.code).toBe(1);
    expect(result.stdout).toMatch(/NOT imported: 1 key .*may not.*: hash/);
  });

  it('refuses a Sentinel, and names its masters', async () => {
    const sentinel = await startSentinel(reference.port);
    const { code, stdout } = await runFrom(`127.0.0.1:${sentinel.port}`);
    await sentinel.close();
    expect(stdout).toContain(
      `this is a Sentinel; import from its master: main at 127.0.0.1:${reference.port}`,
    );
    expect(code).toBe(1);
  });

  it('sends the host name with rediss://', async () => {
    let name: string | undefined;
    const server = createTlsServer({
      SNICallback(servername, done) {
        name = servername;
        done(new Error('seen'));
      },
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    await runFrom(`rediss://localhost:${server.address().port}`);
    server.close();
    expect(name).toBe('localhost');
  });

  it('says what is wrong with a source that does not answer or wants a password', async () => {
    await from.config('SET', 'requirepass', 'secret');
    expect((await run()).stdout).toMatch(/NOAUTH .*--source-password/);
    expect((await run('--source-password', 'secret')).code).toBe(0);
    const closed = await closedAddress();
    const args = [MAIN, 'import', 'redis', closed];
    const failure = promisify(execFile)(process.execPath, args);
    await expect(failure).rejects.toThrow(`no Redis answers at ${closed}`);
  });
});
