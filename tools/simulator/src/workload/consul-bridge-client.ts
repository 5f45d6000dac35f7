import { CONSUL_KEY_HOLDS, CONSUL_NAMED_HOLDS } from '@lockstep/adapter-consul';
import { SINCE } from '@lockstep/model';
import { encodeBind } from '@lockstep/state-machine';
import { BRIDGED_KEYS, CONSUL_BRIDGED } from '../invariants/consul-locks.ts';
import { REDIS } from '../invariants/registers.ts';
import type { RedisConnection } from './redis-connection.ts';
import { RedisProtocolClient } from './redis-protocol-client.ts';

const PLACES = [
  { keyspace: CONSUL_NAMED_HOLDS.id, location: CONSUL_BRIDGED },
  { keyspace: CONSUL_KEY_HOLDS.id, location: BRIDGED_KEYS[1] },
  { keyspace: REDIS.id, location: CONSUL_BRIDGED },
];

/** Bridges a lock that Consul clients may hold already, then contends for it as a Redis client. */
export class ConsulBridgeClient extends RedisProtocolClient {
  protected use(connection: RedisConnection): void {
    const { oracle, stream } = this.context;
    const { locks } = oracle.consul!;
    const { node } = connection.adapters;
    if (locks.isBound) {
      const owner = this.unique();
      const ttl = String(stream.between(20, 200));
      connection.ask(['SET', CONSUL_BRIDGED, owner, 'NX', 'PX', ttl, 'FENCE'], (token) => {
        if (typeof token === 'number') {
          locks.shown(CONSUL_BRIDGED, owner, token);
          this.count('consul lock taken: by Redis');
        }
        this.done(300);
      });
      return;
    }
    if (
      node.isUp &&
      node.replica !== undefined &&
      node.replica.state.featureLevel >= SINCE.bridges
    ) {
      const command = encodeBind({ name: CONSUL_BRIDGED, places: PLACES });
      oracle.commands.submit(node, node.replica, command, () => {});
    }
    this.done(300);
  }
}
