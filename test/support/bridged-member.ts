// One in-process member with the ports of all four protocols, whose time passes only on request.

import { onTestFinished } from 'vitest';
import {
  CONSUL_NAMED_HOLDS,
  consulExtension,
  openConsul,
} from '../../packages/adapter-consul/src/index.ts';
import { random, scheduler } from '../../packages/adapter-consul/test/open-port.ts';
import { ETCD, etcdExtension, startEtcdServer } from '../../packages/adapter-etcd/src/index.ts';
import {
  redisExtension,
  redisKeyspaces,
  startRedisServer,
} from '../../packages/adapter-redis/src/index.ts';
import {
  startZookeeperServer,
  ZOOKEEPER_KEYSPACE,
  zookeeperExtension,
} from '../../packages/adapter-zookeeper/src/index.ts';
import { createLocalReplica, LocalCheckpoint } from '../../packages/replica/src/index.ts';
import {
  type CommandOutcome,
  createStateMachine,
  encodeBind,
  encodeRaiseFeatureLevel,
  encodeUnbind,
} from '../../packages/state-machine/src/index.ts';
import { Etcd } from './etcd.ts';
import { ManualClock } from './manual-clock.ts';
import { Redis, RedisError, type Reply } from './redis.ts';
import { BodyReader, body, Op, ZooKeeper } from './zookeeper.ts';

export const LONG = 3_600_000;
/** The lease, session or TTL of a contender that is meant to be lost. */
export const SHORT = 10_000;
const EPHEMERAL_SEQUENTIAL = 3;
const STEP_MS = 100;
const EXTENSIONS = [etcdExtension, zookeeperExtension, redisExtension, consulExtension];

export interface Contender {
  readonly token: number;
  holds(): Promise<boolean>;
  release(): Promise<unknown>;
}

async function opened(
  start,
  options,
  keep = (_server: object): unknown => undefined,
): Promise<number> {
  const server: { port?: number; address: string; close(done: () => void): void } =
    await new Promise((resolve, reject) =>
      start(options, (error, open) => (open ? resolve(open) : reject(error))),
    );
  onTestFinished(() => new Promise<void>((closed) => server.close(closed)));
  keep(server);
  return server.port ?? Number(server.address.split(':').at(-1));
}

function kept<T extends { close(): void }>(client: T): T {
  onTestFinished(() => client.close());
  return client;
}

export type BridgedMember = Awaited<ReturnType<typeof bridgedMember>>;

/** The lock `job` is bridged at its default places, or at `key` in Redis. */
export async function bridgedMember(level: number, key = 'job', create = createStateMachine) {
  const [clock, checkpoint] = [new ManualClock(), new LocalCheckpoint()];
  const members = [{ id: 1, name: 'n1', etcdId: 1n, peerAddress: '127.0.0.1:2380' }];
  const bootstrap = { clusterId: 1n, members, options: {}, electionTimeoutMs: 1_000_000_000 };
  const stateMachine = create({ extensions: EXTENSIONS, image: checkpoint, bootstrap });
  const replica = createLocalReplica({ stateMachine, clock, scheduler, checkpoint });
  onTestFinished(() => replica.close());
  const apply = (command: Uint8Array): Promise<CommandOutcome> =>
    new Promise((applied, failed) => void replica.submit(command, { applied, failed }));
  const outcomeOf = async (command: Uint8Array): Promise<string> =>
    (await apply(command)).result.kind;
  await apply(encodeRaiseFeatureLevel(level));
  const places = [
    { keyspace: ETCD.id, location: 'job' },
    { keyspace: ZOOKEEPER_KEYSPACE.id, location: '/job' },
    { keyspace: redisKeyspaces[0]!.id, location: key },
    { keyspace: CONSUL_NAMED_HOLDS.id, location: 'job' },
  ];
  const add = (): Promise<string> => outcomeOf(encodeBind({ name: 'job', places }));
  await add();

  const ports = { clock, scheduler, random };
  const given = { replica, ...ports, ports, datacenter: 'dc1', address: '127.0.0.1:0' };
  const servers = new Map<string, object>();
  const redisPort = await opened(startRedisServer, given, (one) => servers.set('redis', one));
  const zookeeperPort = await opened(startZookeeperServer, { ...given, sessionTimeoutMaxMs: LONG });
  const consulPort = await opened(openConsul, given, (one) => servers.set('consul', one));
  const etcdPort = await opened(startEtcdServer, given);
  const etcd = kept(new Etcd(etcdPort));
  const connect = async (): Promise<Redis> => kept(await Redis.open(redisPort));
  const connection = await connect();

  /** An error reply is its text. */
  async function redis(...words: readonly (string | number)[]): Promise<Reply> {
    const reply = await connection.call(...words);
    return reply instanceof RedisError ? reply.message : reply;
  }

  const abandon = new AbortController();
  onTestFinished(() => abandon.abort());
  /** `line` is like `PUT kv/a?cas=0`. */
  async function consul(line: string, sent?: unknown) {
    const [method, path] = line.split(' ');
    const init = { method, body: sent && JSON.stringify(sent), signal: abandon.signal };
    const response = await fetch(`http://127.0.0.1:${consulPort}/v1/${path}`, init);
    const header = (name: string): number => Number(response.headers.get(name));
    const [token, index] = [header('x-lockstep-token'), header('x-consul-index')];
    return { status: response.status, text: await response.text(), token, index };
  }
  const session = async (settings = {}): Promise<string> =>
    JSON.parse((await consul('PUT session/create', settings)).text).ID;

  /** Each joins by its protocol's recipe. Redis and Consul try once. */
  const contenders = {
    async etcd(lastsMs = LONG): Promise<Contender> {
      const lease = await etcd.grant(lastsMs / 1000);
      const own = `job/${lease.toString(16)}`;
      const token = Number((await etcd.put(own, '', undefined, lease)).header!.revision);
      async function holds(): Promise<boolean> {
        const { kvs } = await etcd.prefix('job/');
        return kvs.sort((a, b) => a.createRevision - b.createRevision)[0]?.key.toString() === own;
      }
      return { token, holds, release: () => etcd.revoke(lease) };
    },

    /** With a `mark`, it sees only the children that have it, as kazoo does. */
    async zookeeper(lastsMs = LONG, mark = ''): Promise<Contender> {
      const client = kept(await ZooKeeper.open(zookeeperPort, lastsMs));
      const request = body.create(`/job/_c_f${mark || '-lock-'}`, '', EPHEMERAL_SEQUENTIAL);
      const path = new BodyReader((await client.call(Op.create, request)).body).text();
      const holds = async (): Promise<boolean> =>
        (await client.children('/job'))
          .filter((child) => child.includes(mark))
          .every((child) => child.slice(-10) >= path.slice(-10));
      const token = Number((await client.get(path))!.czxid);
      return { token, holds, release: () => client.call(Op.closeSession, body.none()) };
    },

    async redis(lastsMs = LONG): Promise<Contender> {
      const token = (await redis('SET', key, 'holder', 'NX', 'PX', lastsMs, 'FENCE')) as number;
      const holds = async (): Promise<boolean> => (await redis('GET', key)) === 'holder';
      return { token, holds, release: () => redis('DEL', key) };
    },

    async redisson(lastsMs = LONG): Promise<Contender> {
      await redis('HINCRBY', key, 'uuid:1', 1);
      await redis('PEXPIRE', key, lastsMs);
      const holds = async (): Promise<boolean> => (await redis('HEXISTS', key, 'uuid:1')) === 1;
      return {
        token: (await redis('FENCE', key)) as number,
        holds,
        release: () => redis('DEL', key),
      };
    },

    async consul(lastsMs = LONG): Promise<Contender> {
      const id = await session({ TTL: `${Math.max(lastsMs / 2000, 10)}s`, LockDelay: '1s' });
      const { token } = await consul(`PUT kv/job/.lock?acquire=${id}`);
      const holds = async (): Promise<boolean> =>
        (await consul('GET kv/job/.lock')).text.includes(id);
      return { token, holds, release: () => consul(`PUT kv/job/.lock?release=${id}`) };
    },
  };

  const { state } = replica;
  return {
    replica,
    clock,
    etcd,
    servers,
    ports: { etcd: etcdPort, zookeeper: zookeeperPort, redis: redisPort, consul: consulPort },
    state,
    apply,
    add,
    remove: (): Promise<string> => outcomeOf(encodeUnbind('job')),
    raise: (to: number): Promise<unknown> => apply(encodeRaiseFeatureLevel(to)),
    connect,
    redis,
    consul,
    session,
    contenders,
    /** What `doctor` would show. */
    causes: (): string[] => state.refusedClaims().map(({ cause }) => cause),
    unserved: (): string[] =>
      places.flatMap(({ keyspace, location }) => {
        const kinds = EXTENSIONS.flatMap((extension) => extension.places!);
        const kind = kinds.find((one) => one.keyspace.id === keyspace)!;
        return kind.unserved?.(state, location, false, 10).map(({ cause }) => cause) ?? [];
      }),
    /** Time passes in steps, as each expiry starts what follows it. */
    pass(ms: number): void {
      for (let left = ms; left > 0; left -= STEP_MS) {
        clock.advance(Math.min(left, STEP_MS));
        replica.tick();
      }
    },
  };
}
