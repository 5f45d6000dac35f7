// Fleets whose workers all send a large request at the same moment.
import { setTimeout as sleep } from 'node:timers/promises';
import { etcdApi } from '@lockstep/adapter-etcd';
import { encode, RawClient } from '../../../../test/support/redis.ts';
import { body, Op } from '../../../../test/support/zookeeper.ts';
import type { Protocol } from '../headline/rows.ts';
import { askRedis, askZooKeeper } from '../requests.ts';
import { ConsulConnection } from './consul-client.ts';
import { call, field, grpcFrame } from './etcd-client.ts';
import { GrpcConnection } from './grpc-connection.ts';
import type { Noise, Requester } from './noise.ts';
import { openAt } from './zookeeper-noises.ts';

const REPORT = 'v'.repeat(100_000);
const BYTES = Buffer.from(REPORT);
const SET = encode(['SET', 'report', REPORT]);
const SET_DATA = body.setData('/report', REPORT);
const PUT = grpcFrame(Buffer.concat([field(1, Buffer.from('report')), field(2, BYTES)]));

const reports = (protocol: Protocol, connect: (port: number) => Promise<Requester>): Noise => ({
  id: `${protocol}-reports`,
  protocol,
  title: 'writes 100 KB on each of 1,000 connections, all at the start of a second',
  connections: 1000,
  async open(port, name) {
    const { send, close } = await connect(port);
    // The connection that times one request must not include the pause.
    if (name === 'single') return { send, close };
    return { send: () => sleep(1000 - (Date.now() % 1000)).then(send), close };
  },
});

export const REPORT_NOISES: readonly Noise[] = [
  reports('redis', async (port) => {
    const client = await RawClient.open(port);
    return { send: () => askRedis(client, SET), close: () => client.close() };
  }),
  reports('etcd', async (port) => {
    const connection = new GrpcConnection(port);
    await call(connection, etcdApi.MAINTENANCE.status, {});
    const send = (): Promise<void> => connection.unary(etcdApi.KV.put.path, PUT);
    return { send, close: () => connection.close() };
  }),
  reports('zookeeper', async (port) => {
    const session = await openAt(port, '/report');
    return {
      send: () => askZooKeeper(session, Op.setData, SET_DATA),
      close: () => session.close(),
    };
  }),
  reports('consul', async (port) => {
    const connection = new ConsulConnection(port);
    await connection.ask('GET', 'status/leader');
    return {
      send: () => connection.ask('PUT', 'kv/report', BYTES),
      close: () => connection.close(),
    };
  }),
];
