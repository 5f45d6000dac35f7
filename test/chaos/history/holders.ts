// One hold with a third-party client of each protocol.
import { once } from 'node:events';
import { promisify } from 'node:util';
import Consul from 'consul';
import { Etcd3 } from 'etcd3';
import { Redis } from 'ioredis';
import zookeeper from 'node-zookeeper-client';
import { ZooKeeper } from '../../support/zookeeper.ts';

export interface Attempt {
  readonly port: number;
  readonly name: string;
  readonly who: string;
  /** Asks for the shortest lease. Nothing renews it once the client is abandoned. */
  readonly isShort: boolean;
  onAbandon(close: () => void): void;
}

export interface Held {
  readonly token: number;
  /** These resolve once the cluster has confirmed the end. */
  release(): Promise<unknown>;
  closeSession?(): Promise<unknown>;
}

function confirmed(result: unknown): void {
  if (!result) throw new Error('refused');
}

export const HOLDERS: Record<string, (attempt: Attempt) => Promise<Held>> = {
  async etcd({ port, name, who, isShort, onAbandon }) {
    const client = new Etcd3({ hosts: `127.0.0.1:${port}` });
    onAbandon(() => client.close());
    const { ID } = await client.leaseClient.leaseGrant({ TTL: isShort ? 2 : 600 });
    const key = `${name}/${BigInt(ID).toString(16)}`;
    await client.put(key).value(who).lease(ID);
    return {
      token: Number((await client.get(key).exec()).kvs[0]!.create_revision),
      release: () => client.leaseClient.leaseRevoke({ ID }),
      async closeSession() {
        await client.put(`presence-${who}`).value('up').lease(ID);
        await client.leaseClient.leaseRevoke({ ID });
      },
    };
  },

  async zookeeper({ port, name, who, isShort, onAbandon }) {
    const client = zookeeper.createClient(`127.0.0.1:${port}`, {
      sessionTimeout: isShort ? 1 : 600_000,
    });
    // `close` would end the session.
    const manager = client.connectionManager;
    onAbandon(() => {
      manager.connect = () => {};
      // The library may already have scheduled its next attempt.
      manager.onSocketConnected = () => manager.socket.destroy();
      manager.socket?.destroy();
    });
    client.connect();
    await once(client, 'connected');
    const call = (method: string, ...args: unknown[]) =>
      promisify(client[method]).call(client, ...args);
    await call('mkdirp', name);
    const path = await call(
      'create',
      `${name}/lock-`,
      Buffer.from(who),
      zookeeper.CreateMode.EPHEMERAL_SEQUENTIAL,
    );
    return {
      token: Number((await call('exists', path)).czxid.readBigInt64BE()),
      release: () => call('remove', path),
      async closeSession() {
        client.close();
        await once(client, 'disconnected');
        // The library does not report whether the request arrived.
        const observer = await ZooKeeper.open(port);
        onAbandon(() => observer.close());
        confirmed((await observer.children(name)).length === 0);
      },
    };
  },

  async redis({ port, name, who, isShort, onAbandon }) {
    const client = new Redis({ host: '127.0.0.1', port, retryStrategy: null }).on(
      'error',
      () => {},
    );
    onAbandon(() => client.disconnect());
    const token = await client.call('SET', name, who, 'NX', 'PX', isShort ? 500 : 600_000, 'FENCE');
    confirmed(token);
    const script = "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1])";
    return {
      token: Number(token),
      release: () => client.eval(script, 1, name, who).then(confirmed),
    };
  },

  async consul({ port, name: key, who, isShort }) {
    const { kv, session } = new Consul({ host: '127.0.0.1', port });
    const { ID } = await session.create({ ttl: isShort ? '10s' : '600s', lockdelay: '1ms' });
    confirmed(await kv.set({ key, value: who, acquire: ID }));
    const entry = await kv.get(key);
    confirmed(entry.Session === ID);
    return {
      token: entry.ModifyIndex,
      release: () => kv.set({ key, value: '', release: ID }).then(confirmed),
      closeSession: () => session.destroy(ID),
    };
  },
};
