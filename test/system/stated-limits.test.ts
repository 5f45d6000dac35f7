// @module-tag release

// The figures of docs/reference/limits.md. Each size works, a larger one is refused, and that is reported.

import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { lockstep } from '../../apps/lockstep/test/run-command.ts';
import type { RequestOp } from '../../packages/adapter-etcd/src/gen/rpc.ts';
import { KV } from '../../packages/adapter-etcd/src/wire/api.ts';
import type { Words } from '../../tools/simulator/src/wire/resp.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { freePort } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { encodeBatch, expectBatch, inMulti } from '../support/redis-batch.ts';
import { isLong } from '../support/rounds.ts';
import { BodyReader, body, multiError, Op, ZooKeeper } from '../support/zookeeper.ts';

const PAGE = readFileSync(new URL('../../docs/reference/limits.md', import.meta.url), 'utf8');
const [STEPS, SIZE] = ['transaction-steps', 'request-size'];
const KIB = 1024;
const PATIENCE = { timeout: 60_000 };
let cluster: Cluster;
let member: Member;
let consulPort: number;

beforeAll(async () => {
  consulPort = await freePort();
  const consul = ['--listen-consul', `127.0.0.1:${consulPort}`];
  cluster = await Cluster.start(1, [...consul, '--request-timeout', '60s']);
  member = cluster.members[0]!;
});
afterAll(() => cluster.stop());

const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `k${i}`);
const inBatches = <T>(all: T[], size: number): T[][] =>
  Array.from({ length: Math.ceil(all.length / size) }, (_, i) =>
    all.slice(i * size, (i + 1) * size),
  );
const added = (count: number, ...head: string[]): string[][] =>
  inBatches(names(count), 5000).map((batch) => [...head, ...batch]);
const mset = (keys: string[]): string[] => ['MSET', ...keys.flatMap((key) => [key, 'v'])];
const loop = (count: number, call: string): string[] => [
  'EVAL',
  `for i = 1, ${count} do redis.call(${call}) end`,
  '0',
];

const sendAll = (commands: readonly Words[]): Promise<void> =>
  expectBatch(member.ports.redis, encodeBatch([['FLUSHALL'], ...commands]));
const redis = (...commands: string[][]): Promise<void> => sendAll(commands);

async function http(port: number, method: string, path: string, text: string): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`, { method, body: text });
  if (!response.ok) throw new Error(await response.text());
  return response.text();
}

const consul = (path: string, text: string) => http(consulPort, 'PUT', `/v1/${path}`, text);
const txn = (success: object[]) =>
  http(member.ports.etcd, 'POST', '/v3/kv/txn', JSON.stringify({ success }));
const puts = (count: number, prefix = ''): object[] =>
  names(count).map((key) => ({ request_put: { key: btoa(prefix + key) } }));
const span = (prefix: string) => ({ key: btoa(`${prefix}/`), range_end: btoa(`${prefix}0`) });

/** Three levels, because each may have only what the outer ones leave of 128 operations. */
function nested(operations: object[]): object[] {
  const wrap = (all: object[]) =>
    inBatches(all, 40).map((success) => ({ request_txn: { success } }));
  return wrap(wrap(operations));
}

async function zookeeper(op: number, bytes: Buffer): Promise<void> {
  const client = await ZooKeeper.attach(member.ports.zookeeper, 40_000);
  const reply = await client.call(op, bytes).finally(() => client.close());
  const error = reply.error || (op === Op.multi && multiError(new BodyReader(reply.body)));
  if (error) throw new Error(`error ${error}`);
}

type Row = [
  text: string,
  fits: number,
  over: number,
  limit: string,
  run: (n: number) => Promise<unknown>,
];

const ROWS: Row[] = [
  [
    '| Arguments per command | 210,000',
    210_000,
    210_001,
    SIZE,
    (n) => redis(['EXISTS', ...names(n - 1)]),
  ],
  ['Redis 20 MiB', 20_479, 20_480, SIZE, (n) => redis(['SET', 'k', 'x'.repeat(n * KIB)])],
  ['10,000 reading calls', 10_000, 20_000, STEPS, (n) => redis(loop(n, "'get', 'k'"))],
  ['5,000 writing calls', 5000, 10_000, STEPS, (n) => redis(loop(n, "'set', 'k', 'v'"))],
  [
    'etcd 1.5 MiB',
    1535,
    1537,
    SIZE,
    (n) => {
      const etcd = new Etcd(member.ports.etcd);
      return etcd.put('large', 'x'.repeat(n * KIB)).finally(() => etcd.close());
    },
  ],
  ['| Operations per transaction | 128', 128, 129, SIZE, (n) => txn(puts(n))],
  [
    '900 old versions read',
    900,
    1100,
    STEPS,
    async (n) => {
      const { revision } = JSON.parse(await txn(puts(1))).header;
      await txn(puts(1));
      await txn(nested(Array(n).fill({ request_range: { key: btoa('k0'), revision } })));
    },
  ],
  [
    '1,048,575 bytes',
    1_048_575,
    1_048_576,
    'zookeeper-request-size',
    (n) => {
      const headBytes = 8 + body.create('/large').length;
      return zookeeper(Op.create, body.create('/large', 'x'.repeat(n - headBytes)));
    },
  ],
  ['Consul 512 KiB', 512 * KIB, 512 * KIB + 1, SIZE, (n) => consul('kv/large', 'x'.repeat(n))],
  [
    '| Operations per `txn` | 128',
    128,
    129,
    SIZE,
    (n) => consul('txn', JSON.stringify(names(n).map((Key) => ({ KV: { Verb: 'set', Key } })))),
  ],
];

const COSTLY_ROWS: Row[] = [
  [
    '| Commands per `MULTI` | 110,000',
    110_000,
    110_001,
    SIZE,
    (n) => sendAll(inMulti(names(n).map((key) => ['SET', key, 'v']))),
  ],
  [
    '500,000 elements read',
    500_000,
    700_000,
    STEPS,
    (n) => redis(...added(n, 'SADD', 's'), ['SMEMBERS', 's']),
  ],
  [
    '400,000 written',
    400_000,
    650_000,
    STEPS,
    (n) => redis(['MULTI'], ...added(n, 'SADD', 's'), ['EXEC']),
  ],
  [
    'up to 500,000 keys',
    500_000,
    500_001,
    SIZE,
    (n) => redis(...inBatches(names(n), 5000).map(mset), ['KEYS', '*']),
  ],
  ['25,000 each per connection', 25_000, 25_001, SIZE, (n) => redis(...added(n, 'WATCH'))],
  [
    '7,000 keys put',
    7000,
    10_000,
    SIZE,
    (n) => {
      const empty = KV.put.request.decode(new Uint8Array());
      const wrap = (all: RequestOp[]): RequestOp[] =>
        inBatches(all, 40).map((success) => ({
          requestTxn: { compare: [], success, failure: [] },
        }));
      const all = names(n).map((key) => ({ requestPut: { ...empty, key: Buffer.from(key) } }));
      const etcd = new Etcd(member.ports.etcd);
      return etcd.txn({ success: wrap(wrap(all)) }).finally(() => etcd.close());
    },
  ],
  [
    '20,000 deleted',
    20,
    25,
    STEPS,
    async (thousands) => {
      for (const prefix of names(thousands)) await txn(nested(puts(1000, `${prefix}/`)));
      await txn(names(thousands).map((prefix) => ({ request_delete_range: span(prefix) })));
    },
  ],
  [
    '125,000 read',
    125,
    140,
    STEPS,
    async (thousands) => {
      await txn(nested(puts(1000, 'r/')));
      await txn(nested(Array(thousands).fill({ request_range: span('r') })));
    },
  ],
  [
    '18,000 creates',
    18_000,
    25_000,
    'zookeeper-request-size',
    (n) => {
      const creates = names(n).map((name) => [Op.create, body.create(`/${name}`)] as const);
      return zookeeper(Op.multi, body.multi(...creates));
    },
  ],
];

async function counted(limit: string): Promise<number> {
  const metrics = await (await fetch(`http://127.0.0.1:${member.ports.admin}/metrics`)).text();
  return Number(
    metrics.split(`lockstep_limit_refusals_total{limit="${limit}"} `)[1]?.split('\n')[0],
  );
}

it.each(isLong ? [...ROWS, ...COSTLY_ROWS] : ROWS)('%s', async (text, fits, over, limit, run) => {
  expect(PAGE.includes(text)).toBe(true);
  const before = await counted(limit);
  await run(fits);
  expect(await counted(limit)).toBe(before);
  await expect(run(over)).rejects.toThrow();
  expect(await counted(limit)).toBeGreaterThan(before);
});

it.each<[string, number, (n: number) => Promise<unknown>]>([
  ['| Databases | 16', 16, (n) => redis(['SELECT', String(n - 1)])],
  ['| Lock delay | 1 hour', 3_600_000, (n) => redis(['LOCK', 'DELAY', 'delayed:', String(n)])],
  ['| Key | 8 KiB', 8 * KIB, (n) => consul(`kv/${'k'.repeat(n)}`, 'v')],
  ['10 s to 24 h', 86_400, (n) => consul('session/create', JSON.stringify({ TTL: `${n}s` }))],
  [
    '32 per service',
    32,
    (n) =>
      consul(
        'agent/service/register',
        JSON.stringify({ Name: 's', Checks: Array(n).fill({ TTL: '1h' }) }),
      ),
  ],
  [
    '| Password | 72 bytes',
    72,
    (n) =>
      http(
        member.ports.etcd,
        'POST',
        '/v3/auth/user/add',
        JSON.stringify({ name: `u${n}`, password: 'p'.repeat(n) }),
      ),
  ],
])('%s, and one more is an invalid argument', async (text, most, run) => {
  expect(PAGE.includes(text)).toBe(true);
  await run(most);
  await expect(run(most + 1)).rejects.toThrow();
});

it('reports a full lock queue, but not a lower MAXQUEUE', async () => {
  const admin = ['--admin', `127.0.0.1:${member.ports.admin}`];
  await lockstep('option', 'redis-lock-queue-max', '1', ...admin);
  const [holder, waiter] = [
    await Redis.open(member.ports.redis),
    await Redis.open(member.ports.redis),
  ];
  const acquire = (owner: string) => ['LOCK', 'ACQUIRE', 'l', owner, 'SESSION', 'BLOCK', '0'];
  await holder.call(...acquire('holder'));
  waiter.pipeline([acquire('waiter')]);
  await expect
    .poll(async () => String(await holder.call('LOCK', 'QUEUE', 'l')), PATIENCE)
    .toContain('waiter');
  await holder.call(...acquire('modest'), 'MAXQUEUE', '0');
  expect(String(await holder.call(...acquire('late')))).toContain('QUEUEFULL');
  expect(await counted('lock-waiters')).toBe(1);
  for (const client of [holder, waiter]) client.close();
});

it('names transaction-steps in the error, in the log and in doctor', async () => {
  await expect(redis(['EVAL', 'while true do end', '0'])).rejects.toThrow(STEPS);
  await expect.poll(() => member.output, PATIENCE).toMatch(/Refused a .*redis.*transaction-steps/);
  const doctor = () => lockstep('doctor', '--admin', `127.0.0.1:${member.ports.admin}`);
  await expect.poll(async () => (await doctor()).out, PATIENCE).toContain(STEPS);
});
