import { LeaseKind } from '@lockstep/model';
import { isCalm } from '../settings.ts';
import { COSTLY } from '../work.ts';
import { pickReady } from './careless-client.ts';
import { CONNECT } from './plain-connection.ts';
import { ProtocolClient } from './protocol-client.ts';

const TTL_MS = 4000;
/** Enough to be held back for longer than two timeouts. */
const WRITES = 2000;

/**
 * A ZooKeeper holder that pipelines costly writes and falls silent, with its connection open.
 * SilentHolderExpires: without faults, its lock ends within two timeouts, under any load.
 */
export class SilentHolder extends ProtocolClient {
  protected act(): void {
    const { world, settings, name } = this.context;
    const adapters = pickReady(this.context);
    if (adapters === undefined || world.nowMs + 2 * TTL_MS > settings.calmMs!) {
      this.done(100);
      return;
    }
    const key = `${COSTLY}-${this.unique()}`;
    const connection = CONNECT.zookeeper(this.context, adapters, key, TTL_MS);
    const hasLock = (): boolean => {
      const { state } = adapters.node.replica!;
      const nodes = state.leases(LeaseKind.ZooKeeper).flatMap((one) => state.leaseKeys(one.handle));
      return nodes.some((node) => node.key.endsWith(key));
    };
    const check = (): void => {
      if (!isCalm(world, settings)) return;
      if (hasLock()) world.fail('SilentHolderExpires', `${name} holds /${key} after two timeouts`);
      else this.count('silent holder lost its lock');
    };
    connection.open((failure) => {
      if (failure !== undefined || !isCalm(world, settings)) return;
      for (let i = 0; i < WRITES; i++) connection.write(() => {});
      this.later(2 * TTL_MS, check);
    });
    this.later(settings.calmMs! - world.nowMs, () => {
      connection.close();
      this.done();
    });
  }
}
