import { encodeMessage, etcdApi } from '@lockstep/adapter-etcd';
import { call, field, grpcFrame } from './etcd-client.ts';
import { GrpcConnection } from './grpc-connection.ts';
import { Countdown, inSequence, type Noise, times } from './noise.ts';

const { AUTH, KV, LEASE, WATCH } = etcdApi;
const WATCHES = 2000;
const PUTS_PER_TXN = 125;
const TXNS_PER_LEASE = 80;
const PUTS_PER_COMPACTION = 100;

const putOf = (key: string, value: Buffer, lease = 0n) => ({
  key: Buffer.from(key),
  value,
  lease,
  prevKv: false,
  ignoreValue: false,
  ignoreLease: false,
});

export function putMany(connection: GrpcConnection, prefix: string, lease?: bigint): Promise<void> {
  const success = times(PUTS_PER_TXN, (i) => {
    const put = putOf(`${prefix}/${i}`, Buffer.from('value'), lease);
    return field(2, field(2, encodeMessage(KV.put.request, put)));
  });
  return connection.unary(KV.txn.path, grpcFrame(Buffer.concat(success)));
}

const repeating =
  (path: string, message: (name: string) => Buffer): Noise['open'] =>
  (port, name) => {
    const connection = new GrpcConnection(port);
    const frame = grpcFrame(message(name));
    return { send: () => connection.unary(path, frame), close: () => connection.close() };
  };

const ranges: Noise = {
  id: 'etcd-ranges',
  protocol: 'etcd',
  title: 'reads a range of 100,000 keys in a loop, on four connections',
  connections: 4,
  async prepare(port) {
    const connection = new GrpcConnection(port);
    await inSequence(100_000 / PUTS_PER_TXN / 8, (i) =>
      Promise.all(times(8, (j) => putMany(connection, `many/${i}/${j}`))),
    );
    connection.close();
  },
  open: repeating(KV.range.path, () =>
    Buffer.concat([field(1, Buffer.from('many/')), field(2, Buffer.from('many0'))]),
  ),
};

export const ETCD_NOISES: readonly Noise[] = [
  ranges,
  { ...ranges, id: 'etcd-ranges-follower', title: 'the same at a follower', at: 'follower' },
  {
    id: 'etcd-writes',
    protocol: 'etcd',
    title: 'keeps 2,000 small puts in flight on one connection',
    depth: 2000,
    open: repeating(KV.put.path, (name) =>
      encodeMessage(KV.put.request, putOf(name, Buffer.from('value'))),
    ),
  },
  {
    id: 'etcd-values',
    protocol: 'etcd',
    title: 'keeps four puts of 1 MB in flight, and compacts now and then',
    depth: 4,
    open(port, name) {
      const connection = new GrpcConnection(port);
      const put = putOf(name, Buffer.alloc(1_000_000, 'v'));
      let puts = 0;
      let older = 1;
      return {
        async send() {
          const revision = (await call(connection, KV.put, put)).header!.revision;
          if (++puts % PUTS_PER_COMPACTION !== 0) return;
          // Without compaction the history would fill the quota. Another client may be ahead.
          const request = { revision: older, physical: false };
          older = revision;
          await call(connection, KV.compact, request).catch(() => undefined);
        },
        close: () => connection.close(),
      };
    },
  },
  {
    id: 'etcd-watches',
    protocol: 'etcd',
    title: 'puts 1 KB in a loop, under 2,000 watches on one connection',
    async open(port, name) {
      const connection = new GrpcConnection(port);
      const responses = new Countdown();
      const create = grpcFrame(field(1, field(1, Buffer.from(name))));
      const created = responses.expect(WATCHES);
      times(WATCHES, () => connection.bidi(WATCH.watch.path, responses.count)(create));
      await created;
      const put = putOf(name, Buffer.alloc(1000, 'v'));
      return {
        send: () => Promise.all([responses.expect(WATCHES), call(connection, KV.put, put)]),
        close: () => connection.close(),
      };
    },
  },
  {
    id: 'etcd-leases',
    protocol: 'etcd',
    title: 'attaches 10,000 keys to a lease and revokes it, in a loop',
    cycle: TXNS_PER_LEASE + 2,
    open(port, name) {
      const connection = new GrpcConnection(port);
      let sent = 0;
      let ID = 0n;
      return {
        async send() {
          const step = sent++ % (TXNS_PER_LEASE + 2);
          if (step === 0) ({ ID } = await call(connection, LEASE.grant, { TTL: 600, ID: 0n }));
          else if (step <= TXNS_PER_LEASE) await putMany(connection, `${name}/${step}`, ID);
          else await call(connection, LEASE.revoke, { ID });
        },
        close: () => connection.close(),
      };
    },
  },
  {
    // A login hashes as much, but needs authentication to be enabled for all clients.
    id: 'etcd-passwords',
    protocol: 'etcd',
    title: 'keeps 20 password changes in flight, each of which runs bcrypt',
    depth: 20,
    async prepare(port) {
      const connection = new GrpcConnection(port);
      const user = Buffer.concat([field(1, Buffer.from('careless')), field(2, Buffer.from('old'))]);
      await connection.unary(AUTH.userAdd.path, grpcFrame(user));
      connection.close();
    },
    open: repeating(AUTH.userChangePassword.path, (name) =>
      Buffer.concat([field(1, Buffer.from('careless')), field(2, Buffer.from(name))]),
    ),
  },
];
