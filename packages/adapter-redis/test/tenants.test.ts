// @module-tag change

import { BinaryReader, BinaryWriter } from '@lockstep/model';
import { gateOf, tenantsOf } from '@lockstep/tenants';
import {
  type AddedTenant,
  addSecret,
  addTenant,
  revokeSecrets,
  setAuth,
} from '@lockstep/tenants/testing';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { commandTable, RedisServer, scriptKeyspace } from '../src/index.ts';
import { scanHash } from '../src/state/scan.ts';
import { nodeRandom, nodeScheduler } from './node-ports.ts';
import { type OpenServer, openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

let server: OpenServer;
let pay: AddedTenant;
let shop: AddedTenant;
/** Anonymous, and the two tenants. */
let [admin, a, b] = [] as unknown as [RawClient, RawClient, RawClient];

const OK = '+OK\r\n';
const say = (client: RawClient, line: string) => client.call(...line.split(' '));
const connect = () => RawClient.open(server.port);

async function logIn({ secret }: AddedTenant): Promise<RawClient> {
  const client = await connect();
  expect(await client.call('AUTH', secret)).toBe(OK);
  return client;
}

/** The answer to a wrong secret waits for the clock. */
async function delayed(reply: Promise<string>): Promise<string> {
  const timer = setInterval(() => server.clock.advance(100), 1);
  return reply.finally(() => clearInterval(timer));
}

async function start(level?: number): Promise<void> {
  server = await openServer({}, undefined, level);
  pay = await addTenant(server.replica, 'pay');
  const prefixes = [{ space: 'redis', prefix: 'common:', isReadOnly: true }];
  shop = await addTenant(server.replica, 'shop', { prefixes });
  [admin, a, b] = [await connect(), await logIn(pay), await logIn(shop)];
}

beforeEach(() => start());
afterEach(() => server.close());

it.each([4, 5])(
  "a prefix gives the server's channels only below level 5: level %i",
  async (level) => {
    await server.close();
    server = await openServer({}, undefined, level);
    const prefixes = ['__lock', '+'].map((prefix) => ({
      space: 'redis',
      prefix,
      isReadOnly: false,
    }));
    const client = await logIn(await addTenant(server.replica, 'old', { prefixes }));
    // A script can store this text, so members of every release must agree on it.
    const text = await client.call('EVAL', "return redis.pcall('GET', 'a b').err", '0');
    expect(text).toContain(level === 4 ? 'redis=PREFIX' : "redis='a\\x20b'");
    for (const line of [
      'PUBLISH __lock@0__:pay:x free',
      'PUBLISH +switch-master elsewhere',
      "EVAL return(redis.call('PUBLISH','__lock@0__:pay:x','free')) 0",
      'PSUBSCRIBE __lock*',
    ]) {
      expect(await say(client, line), line).toMatch(level === 4 ? /^[:*]/ : /^-/);
    }
  },
);

it("a tenant's script gets less credit for a large collection", async () => {
  await a.call('RPUSH', 'pay:l', ...Array<string>(3000).fill('x'));
  const script = "for i = 1, ARGV[1] do redis.call('lpos', 'pay:l', 'y') end return 1";
  expect(await a.call('EVAL', script, '0', '30')).toBe(':1\r\n');
  expect(await a.call('EVAL', script, '0', '120')).toContain('transaction-steps');
  expect(await admin.call('EVAL', script, '0', '120')).toBe(':1\r\n');
});

it('a refused pattern is advised the prefix before its wildcard', async () => {
  expect(await say(a, 'PSUBSCRIBE __lock@0__:jobs*')).toMatch(/--add-prefix redis=jobs\r/);
  expect(await say(a, 'PSUBSCRIBE *')).toMatch(/^-NOPERM .*must begin with/);
});

const each = (names: string, rest: string) => names.split(' ').map((name) => `${name} ${rest}`);

/** Each @ is a key or channel. */
const NAMED = [
  ...each('get strlen incr decr increx getdel getex delex digest scard smembers spop', '@'),
  ...each('srandmember hlen hkeys hvals hgetall hrandfield lpop rpop llen zcard zpopmin', '@'),
  ...each('zpopmax zrandmember sort sort_ro xlen type dump ttl pttl expiretime', '@'),
  ...each('pexpiretime persist fence memory|usage xinfo|stream xinfo|groups', '@'),
  ...each('object|encoding object|refcount object|idletime object|freq', '@'),
  ...each('lock|token lock|info lock|queue lock|force lock|history lock|unfence', '@'),
  ...each('append incrby decrby incrbyfloat set setnx getset delifeq sadd srem sismember', '@ 1'),
  ...each('smismember sscan hget hmget hexists hstrlen hdel hscan lpush rpush lpushx', '@ 1'),
  ...each('rpushx lindex lpos zrem zscore zmscore zrank zrevrank zscan xdel xsetid move', '@ 1'),
  ...each('expire pexpire expireat pexpireat publish spublish client|fence', '@ 1'),
  ...each('lock|release lock|check lock|cancel lock|watch', '@ 1'),
  ...each('getrange substr setrange setex psetex hset hmset hsetnx hincrby hincrbyfloat', '@ 1 1'),
  ...each('lrange ltrim lset lrem zadd zincrby zrange zrevrange zrangebyscore zcount', '@ 1 1'),
  ...each('zrevrangebyscore zremrangebyrank zremrangebyscore xrange xrevrange restore', '@ 1 1'),
  ...each('bitfield bitfield_ro', '@ GET u8 0'),
  ...each('zrangebylex zrevrangebylex zlexcount zremrangebylex', '@ - +'),
  ...each('mget lcs sinter sunion sdiff rpoplpush del unlink exists touch rename', '@ @'),
  ...each('renamenx copy watch pubsub|numsub pubsub|shardnumsub', '@ @'),
  ...each('subscribe psubscribe ssubscribe', '@'),
  ...each('sinterstore sunionstore sdiffstore', '@ @ @'),
  ...each('mset msetnx', '@ 1 @ 1'),
  ...each('sintercard zintercard zunion zinter zdiff', '2 @ @'),
  ...each('zunionstore zinterstore zdiffstore', '@ 2 @ @'),
  ...each('smove blpop brpop brpoplpush bzpopmin bzpopmax', '@ @ 1'),
  ...each('eval eval_ro evalsha evalsha_ro', 'return 2 @ @'),
  'msetex 2 @ 1 @ 1 PX 100',
  'linsert @ BEFORE 1 1',
  'lmove @ @ LEFT LEFT',
  'blmove @ @ LEFT LEFT 1',
  'lmpop 2 @ @ LEFT',
  'blmpop 1 2 @ @ LEFT',
  'zmpop 2 @ @ MIN',
  'bzmpop 1 2 @ @ MIN',
  'zrangestore @ @ 0 1',
  'sort @ STORE @',
  'xadd @ * f v',
  'xtrim @ MAXLEN 0',
  'xread STREAMS @ @ 0 0',
  'lock|acquire @ me PX 1000',
  'lock|hold @ me PX 1000',
  'lock|turn @ 1',
  'lock|extend @ me PX 1000',
  'guard @ 1 set @ 1',
  'guard HIGH @ 1 guard @ 1 get @',
];

const specs = [...commandTable.values()].flatMap((spec) => [
  ...(spec.subcommands === undefined || spec.local !== undefined ? [spec] : []),
  ...(spec.subcommands?.values() ?? []),
]);

const namesWith = (...rules: string[]) =>
  specs.filter(({ tenants }) => rules.includes(tenants)).map(({ name }) => name);

it('has a request for each command that takes names', () => {
  const tried = new Set(NAMED.map((line) => line.split(' ')[0]));
  expect([...tried].sort()).toEqual(namesWith('keys', 'channels').sort());
  for (const { name, keys, keysOf, tenants } of specs) {
    if (keys[0] !== 0 || keysOf) expect(tenants, name).toMatch(/keys|closed/);
  }
});

it('refuses each request with a foreign name anywhere: alone, in MULTI and in scripts', async () => {
  await say(a, 'SET pay:k hidden');
  const { revision } = server.replica.state;
  for (const line of NAMED) {
    for (let foreign = 0; foreign < line.split('@').length - 1; foreign++) {
      let at = 0;
      const words = line.replaceAll('@', () => (at++ === foreign ? 'pay:k' : 'shop:k'));
      const argv = words.split(/[ |]/);
      expect(await b.call(...argv), words).toMatch(/^-NOPERM tenant shop does not own 'pay:k'/);
      b.write(`MULTI\r\n${argv.join(' ')}\r\nEXEC\r\n`);
      const [, queued, done] = [await b.next(), await b.next(), await b.next()];
      expect([queued.slice(0, 7), done.slice(0, 10)], words).toEqual(['-NOPERM', '-EXECABORT']);
      const called = await b.call('EVAL', 'return redis.call(unpack(ARGV))', '0', ...argv);
      expect(called, words).toMatch(/^-(NOPERM tenant shop|ERR .*not allowed from script)/);
    }
  }
  expect(server.replica.state.revision - revision).toBeLessThanOrEqual(1);
  expect(await say(a, 'GET pay:k')).toContain('hidden');
});

it('answers each request on its own names as it answers an unrestricted client', async () => {
  const shape = (reply: string) => (reply[0] === '-' ? reply : reply[0]);
  for (const [i, line] of NAMED.entries()) {
    let at = 0;
    const argv = line.replaceAll('@', () => `shop:${i}:${at++}`).split(/[ |]/);
    const [own, other] = [await logIn(shop), await connect()];
    await say(other, 'SELECT 2');
    // Nothing blocks inside MULTI.
    const request = /^b/.test(line) ? `MULTI\r\n${argv.join(' ')}\r\nEXEC` : argv.join(' ');
    const replies = [own, other].map((client) => {
      client.write(`${request}\r\n`);
      return Promise.all(request.split('\r\n').map(() => client.next().then(shape)));
    });
    expect(await replies[0], line).toEqual(await replies[1]);
    for (const client of [own, other]) client.close();
  }
});

it('refuses the closed commands, also in scripts and GUARD', async () => {
  for (const name of namesWith('closed', 'database')) {
    const words = name.split('|');
    const top = commandTable.get(words[0]!)!;
    const { arity } = top.subcommands?.get(words[1]!) ?? top;
    while (words.length < Math.abs(arity)) words.push('0');
    expect(await b.call(...words), name).toMatch(/^-NOPERM tenants may not run/);
    expect(await b.call('GUARD', 'HIGH', 'shop:f', '1', ...words), name).toMatch(/^-(NOPERM|ERR)/);
    expect(await b.call('EVAL', 'return redis.call(unpack(ARGV))', '0', ...words), name).toMatch(
      /^-(NOPERM|ERR .*not allowed from script)/,
    );
  }
  await say(b, 'RPUSH shop:list k');
  expect(await say(b, 'SORT shop:list ALPHA GET pay:*')).toContain('denied');
  expect(await b.call('EVAL', `--${'x'.repeat(65_536)}`, '0')).toContain('at most 65536 bytes');
  expect(gateOf(server.replica, server.clock).refusals()).toEqual([]);
  expect(await say(b, 'GET cache:1')).toContain('--add-prefix redis=cache:');
  expect(gateOf(server.replica, server.clock).refusals()).toMatchObject([{ name: 'cache:1' }]);
});

it('leaves the other tenant out of listings, and cannot close its connections', async () => {
  await say(a, 'SET pay:k me NX PX 9000');
  await say(b, 'SET shop:k me NX PX 9000');
  await say(admin, 'LOCK DELAY pay: 100');
  await a.call('EVAL', 'return redis.error_reply("PAYROLL failed")', '0');
  await say(a, 'CLIENT SETNAME pay-worker');
  const id = (await say(a, 'CLIENT ID')).slice(1, -2);
  const listener = await logIn(pay);
  for (const verb of ['', 'P', 'S']) await say(listener, `${verb}SUBSCRIBE pay:c`);
  a.send('BLPOP', 'pay:list', '0');
  for (const line of ['KEYS *', 'SCAN 0', 'LOCK LIST 0']) {
    expect(await say(b, line), line).toMatch(/\*1\r\n\$6\r\nshop:k\r\n$/);
  }
  const lines = ['INFO all', 'CONFIG GET *', 'CLIENT LIST', `CLIENT LIST ID ${id}`];
  for (const line of [...lines, 'PUBSUB CHANNELS', 'PUBSUB SHARDCHANNELS']) {
    expect(await say(admin, line), line).toMatch(/pay/i);
    expect(await say(b, line), line).not.toMatch(/pay|^db0:/im);
  }
  const counts = ['PUBSUB NUMPAT', 'CLIENT KILL USER pay', 'CLIENT KILL TYPE normal'];
  for (const line of [...counts, `CLIENT KILL ID ${id}`, `CLIENT UNBLOCK ${id}`]) {
    expect(await say(b, line), line).toBe(':0\r\n');
  }
  expect(await say(b, `CLIENT TRACKING ON REDIRECT ${id}`)).toContain('does not exist');
  expect(await say(await logIn(pay), `CLIENT KILL ID ${id}`)).toBe(':1\r\n');
});

it('scans all its keys among many others, with cursors that are no foreign hash', async () => {
  const keys = (prefix: string, count: number) =>
    Array.from({ length: count }, (_, i) => `${prefix}:${i}`);
  await a.call('MSET', ...keys('pay', 4000).flatMap((key) => [key, '']));
  await b.call('MSET', ...keys('shop', 50).flatMap((key) => [key, '']));
  const foreign = new Set(keys('pay', 4000).map(scanHash));
  const found: string[] = [];
  let cursor = '0';
  do {
    const reply = await say(b, `SCAN ${cursor} COUNT 1`);
    cursor = reply.split('\r\n')[2]!;
    expect(foreign.has(Number(cursor))).toBe(false);
    found.push(...(reply.match(/\w+:\d+/g) ?? []));
  } while (cursor !== '0');
  expect(found.sort()).toEqual(keys('shop', 50).sort());
});

it.each([
  [8, /^-ERR KEYS .*use SCAN/],
  [9, /^\*55000\r/],
])('at level %i, KEYS lists its keys however many another tenant has', async (level, ownReply) => {
  await server.close();
  await start(level);
  for (let batch = 0; batch < 11; batch++) {
    await a.call(
      'MSET',
      ...Array.from({ length: 5000 }, (_, i) => [`pay:${batch}:${i}`, '']).flat(),
    );
  }
  await say(b, 'MSET shop:a 1 shop:b 2');
  const replies = await Promise.all(
    ['SET shop:ab 1', 'KEYS *ab', 'DEL shop:ab'].map((line) => say(b, line)),
  );
  expect(replies).toEqual([OK, '*1\r\n$7\r\nshop:ab\r\n', ':1\r\n']);
  expect((await say(b, 'KEYS *')).match(/\w+:\w+/g)!.sort()).toEqual(['shop:a', 'shop:b']);
  expect((await say(a, 'KEYS *')).slice(0, 100)).toMatch(ownReply);
});

it('gets the events of its own keys only', async () => {
  await say(admin, 'CONFIG SET notify-keyspace-events KEA');
  const patterns = [
    '*',
    'sho*',
    '[s]hop:*',
    'lock:*',
    '__key*',
    '__keyspace@0__:*',
    '__lock@0__:*',
  ];
  for (const pattern of [...patterns, '__keyevent@0__:set', '__lock@0__:pay:k']) {
    expect(await b.call('PSUBSCRIBE', pattern), pattern).toMatch(/^-NOPERM/);
  }
  expect(await say(b, 'PUBLISH __lock@0__:shop:k free')).toMatch(/^-NOPERM/);
  await say(b, 'HELLO 3');
  await say(b, 'CLIENT TRACKING ON BCAST');
  await say(b, 'PSUBSCRIBE __keyspace@0__:shop:*');
  await say(b, 'PSUBSCRIBE __lock@0__:shop:*');
  await say(a, 'SET pay:k 1');
  await say(admin, 'SET shop:k 1');
  for (let i = 0; i < 3; i++) expect(await b.next()).toContain('shop:k');
  expect(await say(b, 'PING')).toBe('+PONG\r\n');
});

it('passes Symfony’s test write without storing it, and no other use of that key', async () => {
  const key = 'symfony_check_support_time';
  const script = 'redis.call("SET", KEYS[1], "1", "PX", 1) return 1';
  expect(await b.call('EVAL', script, '1', key)).toBe(':1\r\n');
  expect(await admin.call('EXISTS', key)).toBe(':0\r\n');
  for (const line of [`SET ${key} 1 PX 2`, `GET ${key}`]) {
    expect(await say(b, line), line).toMatch(/^-NOPERM/);
  }
});

it('reads and watches a read-only prefix, but does not write there', async () => {
  await say(admin, 'SET common:k v');
  expect(await say(b, 'GET common:k')).toBe('$1\r\nv\r\n');
  for (const line of ['DEL common:k', 'DEL common:absent', 'PUBLISH common:c m']) {
    expect(await say(b, line), line).toContain('may only read');
  }
  expect(await say(b, 'XREAD BLOCK 0 STREAMS common:s $')).toMatch(/^-NOPERM/);
  for (const line of ['WATCH common:absent', 'MULTI', 'COPY common:k shop:k']) await say(b, line);
  expect(await say(b, 'EXEC')).toBe('*1\r\n:1\r\n');
});

it('can renew, release, delete and reconnect when it is full, and others notice nothing', async () => {
  const small = await addTenant(server.replica, 'small', { quotaBytes: 1 << 20 });
  const client = await logIn(small);
  await say(client, 'LOCK ACQUIRE small:lock me PX 9000');
  let reply = OK;
  for (let i = 0; reply === OK; i++) {
    reply = await client.call('SET', `small:${i}`, 'x'.repeat(20_000));
  }
  expect(reply).toMatch(/^-OOM command not allowed .*tenant has reached its quota/);
  expect(await a.call('SET', 'pay:k', 'x'.repeat(200_000))).toBe(OK);
  const again = await logIn(small);
  expect(await say(again, 'LOCK EXTEND small:lock me PX 9000')).toBe(':1\r\n');
  expect(await say(again, 'LOCK RELEASE small:lock me')).toBe(':1\r\n');
  expect(await say(again, 'DEL small:0 small:1')).toBe(':2\r\n');
  expect(await say(again, 'SET small:0 x')).toBe(OK);
});

it('keeps its scripts evictable, and its subscriptions and connections limited', async () => {
  const sha = (await b.call('SCRIPT', 'LOAD', 'return 1')).split('\r\n')[1]!;
  expect(await b.call('EVALSHA', sha, '0')).toBe(':1\r\n');
  for (let i = 0; i < 501; i++) b.send('SCRIPT', 'LOAD', `return -${i}`);
  for (let i = 0; i < 501; i++) await b.next();
  expect(await b.call('SCRIPT', 'EXISTS', sha)).toBe('*1\r\n:0\r\n');
  const few = await addTenant(server.replica, 'few', { connectionsMax: 1, watchesMax: 2 });
  const client = await logIn(few);
  expect(await say(client, 'SUBSCRIBE few:1 few:2 few:3')).toContain('more than 2 subscriptions');
  expect(await say(client, 'SUBSCRIBE few:1')).toContain('subscribe');
  expect(await b.call('AUTH', few.secret)).toContain('max number of clients');
  expect(await say(b, 'ACL WHOAMI')).toContain('shop');
});

it('evicts the scripts of the tenant that has the most', async () => {
  const load = async (client: RawClient, body: string) =>
    (await client.call('SCRIPT', 'LOAD', body)).split('\r\n')[1]!;
  await load(b, 'return 2');
  const [own, common] = [await load(a, 'return 1'), await load(a, 'return 2')];
  for (let i = 0; i < 600; i++) b.send('EVAL', `return -${i}`, '0');
  for (let i = 0; i < 600; i++) await b.next();
  expect(await a.call('EVALSHA', own, '0')).toBe(':1\r\n');
  expect(await a.call('EVALSHA', common, '0')).toBe(':2\r\n');
  const { state } = server.replica;
  expect(state.size(scriptKeyspace)).toBe(500);
  for (const sha of [own, common]) {
    const { value } = state.get(scriptKeyspace, sha)!;
    const writer = new BinaryWriter();
    scriptKeyspace.codec.encode(writer, value);
    expect(scriptKeyspace.codec.decode(new BinaryReader(writer.take()))).toEqual(value);
  }
});

describe('logging in', () => {
  it('works by each means, and refuses wrong secrets although the default user is open', async () => {
    const { secret } = pay;
    for (const line of ['AUTH', 'AUTH pay', 'AUTH default', 'HELLO 3 AUTH pay']) {
      const client = await connect();
      expect(await say(client, `${line} ${secret}`), line).not.toMatch(/^-/);
      expect(await say(client, 'ACL WHOAMI')).toBe('$3\r\npay\r\n');
    }
    const wrong = `${secret.slice(0, -1)}${secret.endsWith('a') ? 'b' : 'a'}`;
    for (const rest of [wrong, `default ${wrong}`, `shop ${secret}`, 'pay x', `${secret} pay`]) {
      expect(await delayed(say(await connect(), `AUTH ${rest}`)), rest).toMatch(/^-WRONGPASS/);
    }
    expect(await say(admin, 'ACL LOG')).not.toContain('lst_');
    expect(await say(a, 'AUTH default anything')).toMatch(/^-WRONGPASS/);
  });

  it('changes tenant only on an idle connection, and rotates its secret at any time', async () => {
    await say(admin, 'HELLO 3');
    await say(admin, 'PSUBSCRIBE *');
    expect(await admin.call('AUTH', shop.secret)).toContain('send RESET first');
    await say(a, 'MULTI');
    expect(await a.call('AUTH', shop.secret)).toContain('inside MULTI');
    await say(a, 'DISCARD');
    await say(a, 'WATCH pay:k');
    expect(await a.call('AUTH', (await addSecret(server.replica, 'pay')).secret)).toBe(OK);
    await say(a, 'UNWATCH');
    expect(await a.call('AUTH', shop.secret)).toBe(OK);
    const revoked = await logIn(pay);
    await revokeSecrets(server.replica, 'pay');
    await revoked.whenClosed();
    expect(await say(a, 'GET pay:k')).toMatch(/^-NOPERM/);
    expect(await delayed(revokedLogin())).toMatch(/^-WRONGPASS/);
  });

  const revokedLogin = async () => (await connect()).call('AUTH', pay.secret);

  it('after auth enable, serves only tenants and users with a password', async () => {
    await say(admin, 'ACL SETUSER own on >password ~* +@all');
    await say(admin, 'ACL SETUSER open on nopass ~* +@all');
    const [own, open] = [await connect(), await connect()];
    await say(own, 'AUTH own password');
    await say(open, 'AUTH open x');
    await setAuth(server.replica, true);
    await Promise.all([admin.whenClosed(), open.whenClosed()]);
    expect(await say(own, 'SET any 1')).toBe(OK);
    expect(await say(a, 'SET pay:k 1')).toBe(OK);
    await say(a, 'RESET');
    for (const line of ['GET pay:k', 'HELLO 3', 'SUBSCRIBE pay:c', 'INFO']) {
      expect(await say(a, line), line).toMatch(/^-NOAUTH/);
    }
    for (const name of ['open', 'default']) {
      expect(await say(a, `AUTH ${name} x`)).toMatch(/^-WRONGPASS/);
    }
    expect(await say(a, 'AUTH x')).toMatch(/^-WRONGPASS/);
  });

  it('uses a certificate, also one that became a tenant’s after the connection opened', async () => {
    const { replica, clock } = server;
    const ports = { replica, clock, random: nodeRandom, scheduler: nodeScheduler };
    const core = new RedisServer({ ...ports, password: 'p', port: 0, clientsMax: 9, log() {} });
    let answer: (text: string) => void;
    const session = core.accept({
      ...{ address: '127.0.0.1:1', localAddress: '', certificateName: 'host.example' },
      ...{ end() {}, destroy() {}, pause() {}, resume() {}, unsentBytes: () => 0 },
      write: (bytes) => answer(Buffer.from(bytes).toString()),
    })!;
    const ask = (line: string) =>
      new Promise<string>((resolve) => {
        answer = resolve;
        session.receive(Buffer.from(`${line}\r\n`));
      });
    expect(await ask('ACL WHOAMI')).toMatch(/^-NOAUTH/);
    await addTenant(replica, 'certified', { certificates: ['host.example'] });
    expect(await ask('ACL WHOAMI')).toContain('certified');
    await ask(`AUTH ${pay.secret}`);
    expect(await ask('ACL WHOAMI')).toContain('pay');
    await ask('RESET');
    expect(await ask('GET pay:k')).toMatch(/^-NOPERM tenant certified/);
    const certified = tenantsOf(replica.state).named('certified')!;
    expect(gateOf(replica, clock).countsOf(certified).connections).toBe(1);
    core.close();
  });
});
