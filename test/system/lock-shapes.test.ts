// Every listing reads the adapters' inspectors, so all of them show a lock in the same way.
import { execFileSync } from 'node:child_process';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster, MAIN } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { LockStreamClient } from '../support/lock-stream.ts';
import { freePort } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { until } from '../support/until.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

const HOUR = 3_600_000;
const REDISSON = '0b5f4a6e-1c2d-4e3f-8a9b-0c1d2e3f4a5b';
const [EPHEMERAL, SEQUENTIAL] = [1, 3];

let cluster: Cluster;
let admin: number;
let consulPort: number;
let etcd: Etcd;
let redis: Redis;
let zookeeper: ZooKeeper;
const waiting: Redis[] = [];

const lockstep = (...words: string[]) =>
  execFileSync(process.execPath, [MAIN, ...words, '--admin', `127.0.0.1:${admin}`], {
    encoding: 'utf8',
  });
const json = async (port: number, path: string, init?: RequestInit) =>
  (await fetch(`http://127.0.0.1:${port}${path}`, init)).json();

async function commands(...lines: string[]) {
  for (const line of lines) expect(await redis.call(...line.split(' '))).not.toBeInstanceOf(Error);
}

async function etcdKeys(name: string, count: number) {
  for (let i = 0; i < count; i++) {
    const lease = await etcd.grant(3600);
    await etcd.put(`${name}/${lease.toString(16)}`, '', undefined, lease);
  }
}

async function nodes(parents: string[], flags: number, ...paths: string[]) {
  for (const path of parents) await zookeeper.call(Op.create, body.create(path, ''));
  for (const path of paths) await zookeeper.call(Op.create, body.create(path, '', flags));
}

async function consulLock(key: string) {
  const { ID } = await json(consulPort, '/v1/session/create', { method: 'PUT' });
  await json(consulPort, `/v1/kv/${encodeURI(key)}?acquire=${ID}`, { method: 'PUT' });
}

async function redisWaiter(name: string) {
  const client = await Redis.open(cluster.members[0].ports.redis);
  waiting.push(client);
  client.call('LOCK', 'ACQUIRE', name, 'next', 'PX', HOUR, 'BLOCK', 0).catch(() => undefined);
  await until(async () => ((await redis.call('LOCK', 'QUEUE', name)) as []).length > 0, 30_000);
}

const LEASE = /^[0-9a-f]+$/;
const SESSION = /^[0-9a-f-]{36}$/;

/** Protocol, name, holder, waiters, and what clients do to make it so. */
const SHAPES: [string, string, RegExp, number, () => Promise<unknown>][] = [
  ['etcd', 'mutex', LEASE, 2, () => etcdKeys('mutex', 3)],
  ['etcd', 'Größe', LEASE, 0, () => etcdKeys('Größe', 1)],
  [
    'zookeeper',
    '/lock',
    / lock-0{10}$/,
    1,
    () => nodes(['/lock'], SEQUENTIAL, '/lock/lock-', '/lock/lock-'),
  ],
  [
    'zookeeper',
    '/rw',
    / a__READ__0{10}$/,
    1,
    () => nodes(['/rw'], SEQUENTIAL, '/rw/a__READ__', '/rw/b__READ__', '/rw/c__WRIT__'),
  ],
  [
    'zookeeper',
    '/curator',
    / a-lease-0{10}$/,
    0,
    () =>
      nodes(
        ['/curator', '/curator/leases'],
        SEQUENTIAL,
        '/curator/leases/a-lease-',
        '/curator/leases/b-lease-',
      ),
  ],
  [
    'zookeeper',
    '/kazoo',
    / a{32}$/,
    1,
    async () => {
      await nodes(['/kazoo', '/kazoo-__lock__'], EPHEMERAL, `/kazoo/${'a'.repeat(32)}`);
      await nodes([], SEQUENTIAL, '/kazoo-__lock__/b__lock__');
    },
  ],
  [
    'redis',
    'native',
    /^w1$/,
    1,
    async () => {
      await commands(`LOCK ACQUIRE native w1 PX ${HOUR}`);
      await redisWaiter('native');
    },
  ],
  [
    'redis',
    'shared',
    /^r1,r2$/,
    0,
    () =>
      commands(...['r1', 'r2'].map((owner) => `LOCK ACQUIRE shared ${owner} PX ${HOUR} SHARED`)),
  ],
  ['redis', 'set-nx', /^Größe$/, 0, () => commands(`SET set-nx Größe NX PX ${HOUR}`)],
  ['redis', 'cache', /^value$/, 0, () => commands(`SET cache value PX ${HOUR}`)],
  [
    'redis',
    'redisson',
    /:1$/,
    0,
    () => commands(`HSET redisson ${REDISSON}:1 1`, `PEXPIRE redisson ${HOUR}`),
  ],
  [
    'redis',
    'redisson-read',
    /:1$/,
    0,
    () =>
      commands(
        `HSET redisson-read mode read ${REDISSON}:1 1 ${REDISSON}:2 1`,
        `PEXPIRE redisson-read ${HOUR}`,
      ),
  ],
  [
    'redis',
    'redisson-write',
    /:1:write$/,
    0,
    () =>
      commands(
        `HSET redisson-write mode write ${REDISSON}:1:write 1`,
        `PEXPIRE redisson-write ${HOUR}`,
      ),
  ],
  ['redis', '0:3:job', /^zero$/, 0, () => commands(`SET 3:job zero NX PX ${HOUR}`)],
  [
    'redis',
    '3:job',
    /^three$/,
    0,
    () => commands('SELECT 3', `SET job three NX PX ${HOUR}`, 'SELECT 0'),
  ],
  ['redis', 'a\\x5cx41', /^w$/, 0, () => commands(`SET a\\x41 w NX PX ${HOUR}`)],
  ['consul', 'service/Größe', SESSION, 0, () => consulLock('service/Größe')],
  ['consul', 'named/.lock', SESSION, 0, () => consulLock('named/.lock')],
  [
    'bridge',
    'bridged',
    /^redis: w1$/,
    1,
    async () => {
      lockstep('bridge', 'add', 'bridged');
      await commands(`SET bridged w1 NX PX ${HOUR}`);
      await etcdKeys('bridged', 1);
    },
  ],
];

beforeAll(async () => {
  consulPort = await freePort();
  cluster = await Cluster.start(1, ['--listen-consul', `127.0.0.1:${consulPort}`]);
  const { ports } = cluster.members[0];
  admin = ports.admin;
  etcd = new Etcd(ports.etcd);
  redis = await Redis.open(ports.redis);
  zookeeper = await ZooKeeper.attach(ports.zookeeper, 40_000);
  for (const [, , , , make] of SHAPES) await make();
});
afterAll(async () => {
  for (const client of [etcd, redis, zookeeper, ...waiting]) client?.close();
  await cluster?.stop();
});

const rowsOf = (locks) =>
  locks
    .map((one) => [one.protocol ?? one.door, one.name, one.holder, one.waiters, one.token])
    .sort((a, b) => (a[1] < b[1] ? -1 : 1));

it("the table, the JSON, both routes and the console's stream show the same rows", async () => {
  const rows = rowsOf((await json(admin, '/api/locks?all=1')).locks);
  expect(rows).toEqual(
    SHAPES.toSorted((a, b) => (a[1] < b[1] ? -1 : 1)).map(([protocol, name, holder, waiters]) => [
      protocol,
      name,
      expect.stringMatching(holder),
      waiters,
      expect.any(Number),
    ]),
  );
  expect(rowsOf((await json(admin, '/locks')).locks)).toEqual(rows);
  expect(rowsOf(JSON.parse(lockstep('locks', '-o', 'json')).locks)).toEqual(rows);

  const table = lockstep('locks', '--all')
    .split('\n')
    .map((line) => line.split('│').map((cell) => cell.trim()))
    .filter(([, , protocol]) => protocol && protocol !== 'protocol')
    .map(([, name, protocol, token, holder, , waiters]) => [
      protocol,
      name,
      holder,
      +waiters,
      +token,
    ]);
  expect(table).toEqual(rows);

  const stream = await LockStreamClient.open(admin, 'all=1');
  expect(rowsOf([...stream.table.values()])).toEqual(rows);
  await stream.close();
});

it("JSON lists the other holders and the waiters of ZooKeeper's recipes", async () => {
  const { locks } = await json(admin, '/locks');
  expect(locks.find(({ name }) => name === '/rw')).toMatchObject({
    sharers: [{ holder: expect.stringContaining(' b__READ__'), token: expect.any(Number) }],
    queue: [{ holder: expect.stringContaining(' c__WRIT__'), leaseMsLeft: expect.any(Number) }],
  });
});

it('unlock releases the lock that JSON lists under that name', async () => {
  const { locks } = JSON.parse(lockstep('locks', '-o', 'json'));
  lockstep('unlock', '--force', locks.find(({ holder }) => holder === 'zero').name);
  expect(await redis.call('EXISTS', '3:job')).toBe(0);
  await commands('SELECT 3');
  expect(await redis.call('GET', 'job')).toBe('three');
});
