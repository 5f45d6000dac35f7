import { encodeMessage, etcdApi } from '@lockstep/adapter-etcd';
import { EtcdConnections, field, grpcFrame, PATHS } from './etcd-client.ts';
import type { LoadClient } from './load.ts';

const { grant, keepAlive } = etcdApi.LEASE;
const { watch } = etcdApi.WATCH;

/** Grants leases 1 to `count`, with a TTL far longer than any run. */
export async function grantLeases(ports: readonly number[], count: number): Promise<void> {
  const connections = new EtcdConnections(ports, 30);
  let next = 1;
  const loop = async (client: number): Promise<void> => {
    while (next <= count) {
      const request = grpcFrame(encodeMessage(grant.request, { TTL: 3600, ID: BigInt(next++) }));
      await new Promise<void>((resolve, reject) => {
        connections
          .of(client)
          .unary(grant.path, request, (error) => (error === undefined ? resolve() : reject(error)));
      });
    }
  };
  await Promise.all(Array.from({ length: 500 }, (_, client) => loop(client)));
  connections.close();
}

/** Alternately takes and releases its own lock, with lease 1. Each call is one operation. */
export function etcdLockClient(connections: EtcdConnections, id: number): LoadClient {
  const { lock, unlock } = etcdApi.LOCK;
  const name = `bench/lock/${id}`;
  const take = grpcFrame(encodeMessage(lock.request, { name: Buffer.from(name), lease: 1n }));
  const release = grpcFrame(encodeMessage(unlock.request, { key: Buffer.from(`${name}/1`) }));
  let held = false;
  return {
    next(done) {
      connections.of(id).unary(held ? unlock.path : lock.path, held ? release : take, done);
      held = !held;
    },
    close: () => undefined,
  };
}

/** Renews its share of the leases round-robin, on its own stream. */
export function keepAliveClient(
  connections: EtcdConnections,
  id: number,
  clients: number,
  leases: number,
): LoadClient {
  let answered: (error?: Error) => void = () => undefined;
  const send = connections.of(id).bidi(keepAlive.path, (message) => {
    const { ID, TTL } = keepAlive.response.decode(message);
    answered(TTL > 0 ? undefined : new Error(`lease ${ID} is gone`));
  });
  let lease = id;
  return {
    next(done) {
      answered = done;
      send(grpcFrame(encodeMessage(keepAlive.request, { ID: BigInt((lease % leases) + 1) })));
      lease += clients;
    },
    close: () => undefined,
  };
}

/** One writer of a key with many watchers. A write is done when every watcher has its event. */
export function fanOutClient(
  connections: EtcdConnections,
  watchers: number,
  value: Buffer,
  key: Buffer = Buffer.from('bench/watched'),
): LoadClient {
  const put = grpcFrame(Buffer.concat([field(1, key), field(2, value)]));
  const create = grpcFrame(field(1, field(1, key)));
  // At first this counts the watches not yet confirmed, which the first write waits for.
  let missing = watchers;
  let complete: () => void = () => undefined;
  const count = (): void => {
    missing -= 1;
    if (missing === 0) complete();
  };
  for (let id = 0; id < watchers; id++) {
    connections.of(id).bidi(watch.path, count)(create);
  }
  const write = (done: (error?: Error) => void): void => {
    missing = watchers + 1;
    complete = done;
    connections.of(0).unary(PATHS.put, put, (error) => {
      if (error === undefined) count();
      else done(error);
    });
  };
  return {
    next(done) {
      if (missing === 0) write(done);
      else complete = () => write(done);
    },
    close: () => undefined,
  };
}
