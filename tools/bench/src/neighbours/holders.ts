import { encodeMessage, etcdApi } from '@lockstep/adapter-etcd';
import { RawClient } from '../../../../test/support/redis.ts';
import { body, Op, ZooKeeper } from '../../../../test/support/zookeeper.ts';
import type { Protocol } from '../headline/rows.ts';
import { askRedis, askZooKeeper, expectReply, NODE_EXISTS, RELEASE } from '../requests.ts';
import { ConsulConnection } from './consul-client.ts';
import { call, grpcFrame } from './etcd-client.ts';
import { GrpcConnection } from './grpc-connection.ts';

const TTL_MS = 5000;
const CONSUL_TTL_MS = 10_000;
const EPHEMERAL = 1;
const EXTEND =
  'if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("pexpire",KEYS[1],ARGV[2]) end';

/** A client that holds one lock under a lease, and takes and releases a second one. */
export interface Holder {
  /** The longest time between two confirmed renewals for which it may rely on its lock. */
  readonly patienceMs: number;
  /** False if the lease has ended. */
  renew(): Promise<boolean>;
  acquire(): Promise<unknown>;
  release(): Promise<unknown>;
}

async function redisHolder(port: number): Promise<Holder> {
  const connection = await RawClient.open(port);
  const ask = (...words: string[]) => askRedis(connection, words);
  const take = (key: string) => expectReply(ask('SET', key, 'me', 'NX', 'PX', `${TTL_MS}`), '+OK');
  await take('quiet:held');
  return {
    patienceMs: TTL_MS,
    renew: async () => (await ask('EVAL', EXTEND, '1', 'quiet:held', 'me', `${TTL_MS}`)) === ':1',
    acquire: () => take('quiet:taken'),
    release: () => expectReply(ask('EVAL', RELEASE, '1', 'quiet:taken', 'me'), ':1'),
  };
}

async function etcdHolder(port: number): Promise<Holder> {
  const { LEASE, LOCK } = etcdApi;
  const connection = new GrpcConnection(port);
  const { ID } = await call(connection, LEASE.grant, { TTL: TTL_MS / 1000, ID: 0n });
  const take = (name: string) =>
    call(connection, LOCK.lock, { name: Buffer.from(name), lease: ID });
  await take('quiet/held');
  let renewed: (isAlive: boolean) => void = () => undefined;
  const send = connection.bidi(LEASE.keepAlive.path, (message) =>
    renewed(LEASE.keepAlive.response.decode(message).TTL > 0),
  );
  const renewal = grpcFrame(encodeMessage(LEASE.keepAlive.request, { ID }));
  const key = Buffer.from(`quiet/taken/${ID.toString(16)}`);
  return {
    patienceMs: TTL_MS,
    renew: () =>
      new Promise((resolve) => {
        renewed = resolve;
        send(renewal);
      }),
    acquire: () => take('quiet/taken'),
    release: () => call(connection, LOCK.unlock, { key }),
  };
}

async function zookeeperHolder(port: number): Promise<Holder> {
  const session = await ZooKeeper.open(port, TTL_MS);
  const take = (path: string) =>
    askZooKeeper(session, Op.create, body.create(path, '', EPHEMERAL), NODE_EXISTS);
  await take('/quiet-held');
  return {
    // ZooKeeper's clients suspend a session after this much silence, or when the connection ends.
    patienceMs: (2 * TTL_MS) / 3,
    renew: () =>
      askZooKeeper(session, Op.ping).then(
        () => true,
        () => false,
      ),
    acquire: () => take('/quiet-taken'),
    release: () => askZooKeeper(session, Op.delete, body.delete('/quiet-taken')),
  };
}

async function consulHolder(port: number): Promise<Holder> {
  const connection = new ConsulConnection(port);
  const put = async (path: string, body = '') =>
    (await connection.ask('PUT', path, body)).text.trim();
  const { ID } = JSON.parse(await put('session/create', `{"TTL":"${CONSUL_TTL_MS}ms"}`));
  await expectReply(put(`kv/quiet/held?acquire=${ID}`), 'true');
  return {
    patienceMs: CONSUL_TTL_MS,
    renew: () =>
      put(`session/renew/${ID}`).then(
        () => true,
        (error: Error) => (error.message.startsWith('HTTP 404') ? false : Promise.reject(error)),
      ),
    acquire: () => expectReply(put(`kv/quiet/taken?acquire=${ID}`), 'true'),
    release: () => expectReply(put(`kv/quiet/taken?release=${ID}`), 'true'),
  };
}

export const OPEN_HOLDER: Record<Protocol, (port: number) => Promise<Holder>> = {
  redis: redisHolder,
  etcd: etcdHolder,
  zookeeper: zookeeperHolder,
  consul: consulHolder,
};
