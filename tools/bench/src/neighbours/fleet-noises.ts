// Programs with many workers. Each sends little, and most requests look cheaper than they are.
import { randomUUID } from 'node:crypto';
import { etcdApi } from '@lockstep/adapter-etcd';
import { RawClient } from '../../../../test/support/redis.ts';
import { BodyReader, body, Op } from '../../../../test/support/zookeeper.ts';
import { askRedis, askRedisAt, askZooKeeper, expectReply } from '../requests.ts';
import { ConsulConnection } from './consul-client.ts';
import { call, field, grpcFrame } from './etcd-client.ts';
import { putMany } from './etcd-noises.ts';
import { GrpcConnection } from './grpc-connection.ts';
import { inTurn, type Noise, times } from './noise.ts';
import { openAt } from './zookeeper-noises.ts';

const { KV, MAINTENANCE } = etcdApi;
const EPHEMERAL_SEQUENTIAL = 3;
const JOBS = Buffer.concat([field(1, Buffer.from('jobs/')), field(2, Buffer.from('jobs0'))]);
/** Fields of a RangeRequest: limit 1, in descending order, by mod revision. */
const NEWEST = Buffer.from([3 * 8, 1, 5 * 8, 2, 6 * 8, 3]);
const NEWEST_JOB = Buffer.concat([JOBS, NEWEST]);

const etcdWorkers = (path: string, message: (name: string) => Buffer) =>
  ({
    protocol: 'etcd',
    connections: 1000,
    prepare: storeJobs,
    async open(port, name) {
      const connection = new GrpcConnection(port);
      await call(connection, MAINTENANCE.status, {});
      const frame = grpcFrame(message(name));
      return { send: () => connection.unary(path, frame), close: () => connection.close() };
    },
  }) satisfies Partial<Noise>;

async function storeJobs(port: number): Promise<void> {
  const connection = new GrpcConnection(port);
  await Promise.all(times(40, (i) => putMany(connection, `jobs/${i}`)));
  connection.close();
}

export const FLEET_NOISES: readonly Noise[] = [
  {
    id: 'redis-batches',
    protocol: 'redis',
    title: 'runs ever new scripts, every fourth with 2,000 INCRs, on 1,000 connections',
    connections: 1000,
    cycle: 4,
    async open(port, name) {
      const connection = await RawClient.open(port);
      let sent = 0;
      return {
        send() {
          const loop = 'for i = 1, ARGV[1] do redis.call("INCR", KEYS[1]) end';
          const script = `${loop} return "${name}:${++sent}"`;
          return askRedis(connection, ['EVAL', script, '1', 'done', sent % 4 === 0 ? '2000' : '1']);
        },
        close: () => connection.close(),
      };
    },
  },
  {
    id: 'redis-rankings',
    protocol: 'redis',
    title: 'connects, rebuilds a sorted set of 2,000 and disconnects, 200 at a time',
    connections: 200,
    async prepare(port) {
      await askRedisAt(port, [['ZADD', 'scores', ...times(2000, (i) => [`${i}`, `p${i}`]).flat()]]);
    },
    open: (port) => ({
      async send() {
        const connection = await RawClient.open(port);
        const reply = askRedis(connection, ['ZUNIONSTORE', 'ranking', '1', 'scores']);
        await expectReply(reply, ':2000').finally(() => connection.socket.resetAndDestroy());
      },
      close: () => undefined,
    }),
  },
  {
    id: 'etcd-newest',
    title: 'polls for the newest of 5,000 keys, on 1,000 connections',
    ...etcdWorkers(KV.range.path, () => NEWEST_JOB),
  },
  {
    id: 'etcd-claims',
    title: 'puts a key and finds the newest of 5,000 in one transaction, on 1,000 connections',
    ...etcdWorkers(KV.txn.path, (name) => {
      const put = field(2, field(1, Buffer.from(name)));
      return Buffer.concat([field(2, put), field(2, field(1, NEWEST_JOB))]);
    }),
  },
  {
    id: 'zookeeper-contenders',
    protocol: 'zookeeper',
    title: 'joins, lists, watches and leaves one lock queue, in 1,000 sessions',
    connections: 1000,
    cycle: 3,
    async open(port) {
      const session = await openAt(port, '/queue');
      const join = body.create(`/queue/${randomUUID()}-lock-`, '', EPHEMERAL_SEQUENTIAL);
      let path = '';
      const send = inTurn(
        async () => {
          path = new BodyReader((await askZooKeeper(session, Op.create, join)).body).string()!;
        },
        () => askZooKeeper(session, Op.getChildren, body.read('/queue', true)),
        () => askZooKeeper(session, Op.delete, body.delete(path)),
      );
      return { send, close: () => session.close() };
    },
  },
  {
    id: 'consul-shards',
    protocol: 'consul',
    title: 'creates a session, locks 50 keys, lists all sessions and quits, on 1,000 connections',
    connections: 1000,
    cycle: 4,
    async open(port, name) {
      const connection = new ConsulConnection(port);
      await connection.ask('GET', 'status/leader');
      const options = JSON.stringify({ TTL: '300s', LockDelay: '0s', Behavior: 'delete' });
      let Session = '';
      const lock = (i: number) => ({ KV: { Verb: 'lock', Key: `${name}/${i}`, Session } });
      const send = inTurn(
        async () => {
          Session = JSON.parse((await connection.ask('PUT', 'session/create', options)).text).ID;
        },
        () => connection.ask('PUT', 'txn', JSON.stringify(times(50, lock))),
        () => connection.ask('GET', 'session/list'),
        () => connection.ask('PUT', `session/destroy/${Session}`),
      );
      return { send, close: () => connection.close() };
    },
  },
];
