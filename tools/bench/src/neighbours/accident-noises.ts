// Programs that teams run by accident. Most alternate between costly reads and costly writes.
import { Agent, request } from 'node:http';
import { etcdApi } from '@lockstep/adapter-etcd';
import { encode, RawClient } from '../../../../test/support/redis.ts';
import { body, Op } from '../../../../test/support/zookeeper.ts';
import { askRedis, askRedisAt, askZooKeeper, expectReply } from '../requests.ts';
import { ConsulConnection } from './consul-client.ts';
import { call, field, grpcFrame, numberField } from './etcd-client.ts';
import { putMany } from './etcd-noises.ts';
import { GrpcConnection } from './grpc-connection.ts';
import { inSequence, inTurn, type Noise, times } from './noise.ts';
import { commit, openAt } from './zookeeper-noises.ts';

const { KV, MAINTENANCE, WATCH } = etcdApi;

/** Rejects a reply that is too short to hold the data that was asked for. */
function expectBytes(length: number, least: number): void {
  if (length < least) throw new Error(`${length} bytes instead of at least ${least}`);
}

const BACKLOG = 2000;
const JOBS_PER_BATCH = 20;
/** All queues share one sorted set, so a worker decodes the jobs to find those of its queue. */
const CLAIM = `
local claimed = 0
for _, job in ipairs(redis.call("ZRANGEBYSCORE", KEYS[1], "-inf", "+inf", "LIMIT", 0, 500)) do
  if cjson.decode(job).queue == "mail" and claimed < tonumber(ARGV[1]) then
    redis.call("ZREM", KEYS[1], job)
    redis.call("LPUSH", KEYS[2], job)
    claimed = claimed + 1
  end
end
redis.call("LTRIM", KEYS[2], 0, 999)
return claimed`;

const scheduleJobs = (prefix: string, count: number): string[] => [
  'ZADD',
  'scheduled',
  ...times(count, (i) => [
    `${Date.now()}`,
    JSON.stringify({ id: `${prefix}:${i}`, queue: 'mail', args: [i, 'welcome', 'x'.repeat(100)] }),
  ]).flat(),
];

const schedulers: Noise = {
  id: 'redis-schedulers',
  protocol: 'redis',
  title: 'schedules 20 jobs, decodes 500 to claim 20, and lists 2,000, on 600 connections',
  connections: 600,
  cycle: 3,
  async prepare(port) {
    await askRedisAt(port, [scheduleJobs('backlog', BACKLOG)]);
  },
  async open(port, name) {
    const connection = await RawClient.open(port);
    const claim = encode(['EVAL', CLAIM, '2', 'scheduled', 'ready', `${JOBS_PER_BATCH}`]);
    let batches = 0;
    const send = inTurn(
      () => askRedis(connection, scheduleJobs(`${name}:${++batches}`, JOBS_PER_BATCH)),
      () => expectReply(askRedis(connection, claim), `:${JOBS_PER_BATCH}`),
      () => askRedis(connection, ['ZRANGE', 'scheduled', '0', `${BACKLOG - 1}`, 'WITHSCORES']),
    );
    return { send, close: () => connection.close() };
  },
};

const PRICES = 1500;
const FILL_CACHE = ['HSET', 'prices', ...times(PRICES, (i) => [`sku${i}`, 'p'.repeat(40)]).flat()];
const REBUILD_CACHE = [
  ['MULTI'],
  ['DEL', 'prices'],
  FILL_CACHE,
  ['EXPIRE', 'prices', '3600'],
  ['EXEC'],
].map((words) => encode(words));

const stampede: Noise = {
  id: 'redis-stampede',
  protocol: 'redis',
  title: 'reads a cached hash of 1,500 fields and rebuilds it in a MULTI, on 1,000 connections',
  connections: 1000,
  cycle: 2,
  async prepare(port) {
    await askRedisAt(port, [FILL_CACHE]);
  },
  async open(port) {
    const connection = await RawClient.open(port);
    const send = inTurn(
      async () =>
        expectBytes((await askRedis(connection, ['HGETALL', 'prices'])).length, PRICES * 40),
      () => {
        const replies = Promise.all(REBUILD_CACHE.map((one) => askRedis(connection, one)));
        return expectReply(
          replies.then((all) => all.at(-1)!),
          `*3\r\n:1\r\n:${PRICES}\r\n:1`,
        );
      },
    );
    return { send, close: () => connection.close() };
  },
};

const PODS = 2000;
const PODS_PER_UPDATE = 5;
const POD = Buffer.alloc(300, 'p');
const ALL_PODS = Buffer.concat([field(1, Buffer.from('pods/')), field(2, Buffer.from('pods0'))]);

/** Puts `count` pods in one transaction, and returns its revision. */
async function putPods(
  connection: GrpcConnection,
  first: number,
  count: number,
  value: Buffer,
): Promise<number> {
  const puts = times(count, (i) => {
    const key = Buffer.from(`pods/${(first + i) % PODS}`);
    return field(2, field(2, Buffer.concat([field(1, key), field(2, value)])));
  });
  const chunks: Buffer[] = [];
  await connection.unary(KV.txn.path, grpcFrame(Buffer.concat(puts)), (chunk) =>
    chunks.push(chunk),
  );
  return KV.txn.response.decode(Buffer.concat(chunks).subarray(5)).header!.revision;
}

let controllersOpened = 0;

const controllers: Noise = {
  id: 'etcd-controllers',
  protocol: 'etcd',
  title: 'lists 2,000 keys, updates five and replays all changes since, on 400 connections',
  connections: 400,
  cycle: 3,
  async prepare(port) {
    const connection = new GrpcConnection(port);
    await Promise.all(times(PODS / 100, (i) => putPods(connection, i * 100, 100, POD)));
    connection.close();
  },
  async open(port, name) {
    const connection = new GrpcConnection(port);
    const first = controllersOpened++ * PODS_PER_UPDATE;
    // A controller resumes its watch after its previous update, and stops at its newest one.
    let seen = (await call(connection, MAINTENANCE.status, {})).header!.revision;
    let updated = seen;
    let updates = 0;
    let stamp = Buffer.alloc(0);
    let caughtUp: (() => void) | undefined;
    const watch = connection.bidi(WATCH.watch.path, (message) => {
      if (caughtUp !== undefined && message.includes(stamp)) caughtUp();
    });
    const send = inTurn(
      () => connection.unary(KV.range.path, grpcFrame(ALL_PODS)),
      async () => {
        stamp = Buffer.from(`<${name}:${++updates}>`);
        updated = await putPods(connection, first, PODS_PER_UPDATE, Buffer.concat([stamp, POD]));
      },
      async () => {
        const [startRevision, watchId] = [numberField(3, seen + 1), numberField(7, updates)];
        await new Promise<void>((resolve) => {
          caughtUp = resolve;
          watch(grpcFrame(field(1, Buffer.concat([ALL_PODS, startRevision, watchId]))));
        });
        caughtUp = undefined;
        seen = updated;
        watch(grpcFrame(field(2, numberField(1, updates))));
      },
    );
    return { send, close: () => connection.close() };
  },
};

const HOSTS = 10_000;
const HOSTS_BY_AGE = JSON.stringify({
  key: btoa('hosts/'),
  range_end: btoa('hosts0'),
  sort_order: 'DESCEND',
  sort_target: 'MOD',
});

/** Posts to etcd's JSON gateway, and returns the length of the response. */
function post(agent: Agent, port: number, path: string, json: string): Promise<number> {
  return new Promise((resolve, reject) => {
    const sent = request({ host: '127.0.0.1', port, path, method: 'POST', agent }, (response) => {
      let length = 0;
      response.on('data', (chunk: Buffer) => {
        length += chunk.length;
      });
      response.on('error', reject).on('end', () => {
        if (response.statusCode === 200) resolve(length);
        else reject(new Error(`HTTP ${response.statusCode}`));
      });
    });
    sent.on('error', reject).end(json);
  });
}

const dashboards: Noise = {
  id: 'etcd-dashboards',
  protocol: 'etcd',
  title: 'reads 10,000 keys, newest first, through the JSON gateway, on 150 connections',
  connections: 150,
  async prepare(port) {
    const connection = new GrpcConnection(port);
    await Promise.all(times(HOSTS / 125, (i) => putMany(connection, `hosts/${i}`)));
    connection.close();
  },
  async open(port) {
    const agent = new Agent({ keepAlive: true });
    await post(agent, port, '/v3/maintenance/status', '{}');
    return {
      send: async () =>
        expectBytes(await post(agent, port, '/v3/kv/range', HOSTS_BY_AGE), HOSTS * 50),
      close: () => agent.destroy(),
    };
  },
};

const MULTI_READ = 22;
const SETTINGS = 300;
const SETTING = 's'.repeat(1000);

const createSettings = (parent: string) =>
  body.multi(
    ...times(SETTINGS, (i) => [Op.create, body.create(`${parent}/${i}`, SETTING)] as const),
  );

const migration: Noise = {
  id: 'zookeeper-migration',
  protocol: 'zookeeper',
  title: 'lists, reads, copies and rolls back 300 nodes of 1 KB with multis, in 300 sessions',
  connections: 300,
  cycle: 4,
  async prepare(port) {
    const session = await openAt(port, '/settings');
    await commit(session, createSettings('/settings'));
    session.close();
  },
  async open(port, name) {
    const session = await openAt(port, `/${name}`);
    const read = body.multi(
      ...times(SETTINGS, (i) => [Op.getData, body.read(`/settings/${i}`)] as const),
    );
    const copy = createSettings(`/${name}`);
    const rollBack = body.multi(
      ...times(SETTINGS, (i) => [Op.delete, body.delete(`/${name}/${i}`)] as const),
    );
    const send = inTurn(
      () => askZooKeeper(session, Op.getChildren, body.read('/settings')),
      async () => {
        const reply = await askZooKeeper(session, MULTI_READ, read);
        expectBytes(reply.body.length, SETTINGS * SETTING.length);
      },
      () => commit(session, copy),
      () => commit(session, rollBack),
    );
    return { send, close: () => session.close() };
  },
};

const INSTANCES = 800;
let instancesOpened = 0;

/** The changing `Meta` makes each registration a real update. */
const register = (connection: ConsulConnection, instance: number, beat: number) =>
  connection.ask(
    'PUT',
    'agent/service/register',
    JSON.stringify({
      Name: 'web',
      ID: `web-${instance}`,
      Address: '127.0.0.1',
      Port: 20_000 + instance,
      Tags: ['http', `zone-${instance % 3}`],
      Meta: { beat: `${beat}` },
      Check: { TTL: '600s', Status: 'passing' },
    }),
  );

const discovery: Noise = {
  id: 'consul-discovery',
  protocol: 'consul',
  title: 're-registers, reports a check and lists all 800 healthy instances, on 800 connections',
  connections: INSTANCES,
  cycle: 3,
  async prepare(port) {
    const connection = new ConsulConnection(port);
    await inSequence(INSTANCES / 100, (i) =>
      Promise.all(times(100, (j) => register(connection, i * 100 + j, 0))),
    );
    connection.close();
  },
  async open(port) {
    const instance = instancesOpened++ % INSTANCES;
    const connection = new ConsulConnection(port);
    await connection.ask('GET', 'status/leader');
    let beats = 0;
    const send = inTurn(
      () => register(connection, instance, ++beats),
      () => connection.ask('PUT', `agent/check/pass/service:web-${instance}?note=beat-${beats}`),
      async () =>
        expectBytes((await connection.ask('GET', 'health/service/web?passing')).text.length, 200),
    );
    return { send, close: () => connection.close() };
  },
};

export const ACCIDENT_NOISES: readonly Noise[] = [
  schedulers,
  stampede,
  controllers,
  dashboards,
  migration,
  discovery,
];
