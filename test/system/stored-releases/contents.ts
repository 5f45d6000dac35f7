import { AUTH, LEASE } from '../../../packages/adapter-etcd/src/wire/api.ts';
import type { Member } from '../../support/cluster.ts';
import { Etcd } from '../../support/etcd.ts';
import { Redis, RedisError } from '../../support/redis.ts';
import { body, Op, ZooKeeper } from '../../support/zookeeper.ts';

export const PASSWORD = 'stored-secret';
export const LEASE_SECONDS = 20 * 365 * 86_400;
/** The high-water mark of the resource `invoices` is the token of this lock. */
export const LOCK = 'order:7';

/** From level 3 on, a Redis client holds this bridged lock, and a Consul session that key. */
export const BRIDGED = 'bridged';
export const CONSUL_LOCK = 'service/leader';

export const PROTOCOLS = ['etcd', 'zookeeper', 'redis', 'consul'] as const;

/** From level 7 on, the changes under this prefix are tracked. */
export const trackedPrefix = (protocol: string, part: string): string =>
  `${protocol === 'zookeeper' ? '/' : ''}${part}-settings/`;

/** Clients of all protocols at one member. */
export async function connect({ ports }: Member, consulPort: number) {
  const http = async (port: number, method: string, path: string, body?: string) => {
    const headers = { 'content-type': 'application/json' };
    const answer = await fetch(`http://127.0.0.1:${port}${path}`, { method, headers, body });
    if (!answer.ok) throw new Error(`${path}: ${answer.status} ${await answer.text()}`);
    return JSON.parse((await answer.text()) || 'null');
  };
  const consul = (method: string, path: string, body?: string) =>
    http(consulPort, method, `/v1/${path}`, body);
  const bridges = (change?: object) =>
    http(ports.admin, change ? 'POST' : 'GET', '/api/bridges', JSON.stringify(change));
  const tenants = (change?: object) =>
    http(ports.admin, change ? 'POST' : 'GET', '/api/tenants', JSON.stringify(change));
  const tracked = (change?: object) =>
    http(ports.admin, change ? 'POST' : 'GET', '/api/tracked', JSON.stringify(change));
  const etcd = new Etcd(ports.etcd);
  const redis = await Redis.open(ports.redis);
  const zookeeper = await ZooKeeper.attach(ports.zookeeper, 40_000);
  const close = async () => {
    await zookeeper.call(Op.closeSession, body.none()).catch(() => undefined);
    for (const client of [etcd, redis, zookeeper]) client.close();
  };
  /** A Redis command that has to succeed. */
  const call = async (line: string) => {
    const reply = await redis.call(...line.split(' '));
    if (reply instanceof RedisError) throw new Error(`${line}: ${reply.message}`);
    return reply;
  };
  return { etcd, redis, zookeeper, consul, bridges, tenants, tracked, call, close };
}

export type Clients = Awaited<ReturnType<typeof connect>>;

/** Keys of every kind that a feature level has, named after `part`. */
export async function writeKeys(clients: Clients, part: string, level: number) {
  const { etcd, zookeeper, consul, call } = clients;
  await etcd.put(`${part}/config`, 'first');
  await etcd.put(`${part}/config`, 'zweite Größe');
  await etcd.put(`${part}/deleted`, 'gone');
  await etcd.delete(`${part}/deleted`);
  await etcd.put(`${part}/leased`, 'alive', undefined, await etcd.grant(LEASE_SECONDS));

  await zookeeper.call(Op.create, body.create(`/${part}`, 'first'));
  await zookeeper.call(Op.setData, body.setData(`/${part}`, 'second'));
  await zookeeper.call(Op.create, body.create(`/${part}/item-`, 'sequential', 2));

  await call(`SET ${part}:text Größe`);
  await call(`INCRBY ${part}:counter 41`);
  await call(`SET ${part}:expiring soon EX ${LEASE_SECONDS}`);
  if (level < 2) return;
  await call(`HSET ${part}:hash a 1 b 2`);
  await call(`RPUSH ${part}:list a b c`);
  await call(`SADD ${part}:set a b`);
  await call(`ZADD ${part}:zset 1.5 a 2 b`);
  await call(`XADD ${part}:stream 1-1 a 1`);
  if (level < 3) return;
  await consul('PUT', `kv/${part}/config?flags=7`, 'Größe');
  if (level < 4) return;
  const Check = { TTL: '24h', Status: 'passing' };
  const service = { ID: part, Name: 'web', Tags: ['Größe'], Address: '192.0.2.1', Port: 80, Check };
  await consul('PUT', 'agent/service/register', JSON.stringify(service));
  if (level >= 7) await writeTrackedChanges(clients, part);
}

/** In each protocol: `kept` is changed, `removed` is deleted, and `added` is created. */
async function writeTrackedChanges(clients: Clients, part: string): Promise<void> {
  const { etcd, zookeeper, consul, tracked, call } = clients;
  await zookeeper.call(Op.create, body.create(`/${part}-settings`, ''));
  for (const protocol of PROTOCOLS) {
    const prefix = trackedPrefix(protocol, part);
    const put = (name: string, value: string, exists = false): Promise<unknown> => {
      const key = prefix + name;
      if (protocol === 'etcd') return etcd.put(key, value);
      if (protocol === 'redis') return call(`SET ${key} ${value}`);
      if (protocol === 'consul') return consul('PUT', `kv/${key}?flags=7`, value);
      if (exists) return zookeeper.call(Op.setData, body.setData(key, value));
      return zookeeper.call(Op.create, body.create(key, value));
    };
    const remove = (key: string): Promise<unknown> => {
      if (protocol === 'etcd') return etcd.delete(key);
      if (protocol === 'redis') return call(`DEL ${key}`);
      if (protocol === 'consul') return consul('DELETE', `kv/${key}`);
      return zookeeper.call(Op.delete, body.delete(key));
    };
    await put('kept', 'Größe');
    await put('removed', 'needed');
    await tracked({ protocol, prefix });
    await put('kept', 'mistake', true);
    await remove(`${prefix}removed`);
    await put('added', 'mistake');
  }
}

export async function writeLockAndUsers(
  { etcd, consul, bridges, tenants, call }: Clients,
  level: number,
) {
  const token = await call(`LOCK ACQUIRE ${LOCK} worker-1 EX ${LEASE_SECONDS}`);
  await call(`GUARD HIGH invoices ${token} SET invoice:7 paid`);
  if (level < 2) return;
  await call(`ACL SETUSER shop on >${PASSWORD} ~invoice:* +get`);
  await etcd.call(AUTH.roleAdd, { name: 'root' });
  await etcd.call(AUTH.userAdd, { name: 'root', password: PASSWORD });
  await etcd.call(AUTH.userGrantRole, { user: 'root', role: 'root' });
  if (level < 3) return;
  const { ID } = await consul('PUT', 'session/create', '{"Name":"stored","LockDelay":"0s"}');
  await consul('PUT', `kv/${CONSUL_LOCK}?acquire=${ID}`, 'worker-1');
  await bridges({ action: 'add', name: BRIDGED });
  await call(`SET ${BRIDGED} worker-1 NX EX ${LEASE_SECONDS}`);
  if (level < 4) return;
  await tenants({ action: 'add', name: 'team', quotaBytes: 2 ** 20 });
  await call('SET team:key counted');
  if (level < 5) return;
  await tenants({ action: 'add', name: 'owner', quotaBytes: 2 ** 20, redisDatabase: 3 });
  for (const line of ['SELECT 3', 'SET key counted', 'SELECT 0']) await call(line);
}

const READ_BY_TYPE = {
  string: 'GET #',
  hash: 'HGETALL #',
  list: 'LRANGE # 0 -1',
  set: 'SORT_RO # ALPHA',
  zset: 'ZRANGE # 0 -1 WITHSCORES',
  stream: 'XRANGE # - +',
};

/** Everything that clients can list, as plain JSON. */
export async function readAll(
  { etcd, zookeeper, consul, bridges, tenants, tracked, call }: Clients,
  level: number,
) {
  const { kvs } = await etcd.range({ key: Buffer.from([0]), rangeEnd: Buffer.from([0]) });
  const etcdKeys = kvs.map(
    (kv) =>
      `${kv.key}=${kv.value} created ${kv.createRevision} modified ${kv.modRevision} ` +
      `version ${kv.version} lease ${kv.lease}`,
  );
  const leases = (await etcd.call(LEASE.leases)).leases.map(({ ID }) => String(ID)).sort();

  const nodes: Record<string, string> = {};
  const paths = (await zookeeper.children('/'))
    .filter((n) => n !== 'zookeeper')
    .map((n) => `/${n}`);
  for (const path of paths) {
    // The reply holds the data and the whole stat.
    nodes[path] = (await zookeeper.call(Op.getData, body.read(path))).body.toString('hex');
    paths.push(...(await zookeeper.children(path)).map((child) => `${path}/${child}`));
  }

  const redisKeys: Record<string, unknown> = {};
  for (const key of ((await call('KEYS *')) as string[]).sort()) {
    const value = await call(READ_BY_TYPE[await call(`TYPE ${key}`)].replace('#', key));
    redisKeys[key] = { value, expires: Number(await call(`TTL ${key}`)) > 0 };
  }
  const token = (await call(`LOCK TOKEN ${LOCK} worker-1`)) as number;
  const users =
    level < 2
      ? undefined
      : { redis: await call('ACL LIST'), etcd: (await etcd.call(AUTH.userList)).users };
  const all = { etcdKeys, leases, nodes, redisKeys, token, users };
  if (level < 3) return all;
  const consulKeys = await consul('GET', 'kv/?recurse');
  const sessions = await consul('GET', 'session/list');
  const bound = (await bridges()).bridges.flatMap(({ name, places }) =>
    places.map(({ protocol, location }) => `${name} ${protocol} ${location}`),
  );
  if (level < 4) return { ...all, consulKeys, sessions, bound };
  const services = (await consul('GET', 'health/service/web')).map(({ Service, Checks }) => ({
    ...Service,
    checks: Checks.map(({ CheckID, Status }) => `${CheckID} ${Status}`),
  }));
  const teams = (await tenants()).tenants;
  if (level < 7) return { ...all, consulKeys, sessions, bound, services, teams };
  return { ...all, consulKeys, sessions, bound, services, teams, ...(await tracked()) };
}
