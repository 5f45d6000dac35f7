import { consulAdapter } from '@lockstep/adapter-consul';
import { ETCD, ProcedureId, sharedLeaseIn, workKeysOf } from '@lockstep/adapter-etcd';
import { closeSessionCommand } from '@lockstep/adapter-zookeeper';
import type { LockMonitor } from '@lockstep/admin';
import { partitionsPrefix } from '@lockstep/controller';
import { LeaseKind } from '@lockstep/model';
import { caughtUp, keyBytes, keyText, submitted } from '@lockstep/replica';
import {
  encodeForcedRelease,
  ForcedRelease,
  type Lease,
  type StateView,
} from '@lockstep/state-machine';

/** The command that ends one hold of `@lockstep/client`, whose other holds share its lease. */
function withoutSharedLease(
  state: StateView,
  lease: Lease,
  token: number | undefined,
): Uint8Array | undefined {
  const own = [...state.eachLeaseKey(lease.handle)].flatMap(({ key }) => {
    const record = sharedLeaseIn(key) === lease.id.toString(16) && state.get(ETCD, key);
    return record && record.token === token ? [{ key, token }] : [];
  });
  if (own.length === 0) return undefined;
  return encodeForcedRelease(ProcedureId.ForcedRelease, new ForcedRelease(own, 'a test', 'expire'));
}

/** The name of a group stands for the locks of all its partitions. */
function locksNamed(state: StateView, name: string): Set<string> {
  const keys = workKeysOf(state).under(partitionsPrefix(keyBytes(name)));
  return new Set([name, ...keys.map(({ key }) => keyText(key.slice(0, key.lastIndexOf('/'))))]);
}

/**
 * Ends each holder of `name` as an expiry would: with its lease or session, if it has one. `ports`
 * are the member's own, by protocol.
 */
export async function expire(
  locks: LockMonitor,
  ports: ReadonlyMap<string, number>,
  name: string,
): Promise<void> {
  const { replica } = locks;
  const failure = (why: string): Error => new Error(`Cannot expire '${name}': ${why}`);
  async function submit(command: Uint8Array): Promise<void> {
    const outcome = await submitted(replica, command);
    if (outcome.kind === 'void' && outcome.reason !== 'session-expired')
      throw failure(outcome.reason);
  }
  async function send(protocol: string, path: string, request: RequestInit): Promise<void> {
    const response = await fetch(`http://127.0.0.1:${ports.get(protocol)}${path}`, request);
    const text = await response.text();
    if (!response.ok) throw failure(text);
  }

  const clusterMs = await caughtUp(replica);
  await locks.loaded();
  const places = [...locksNamed(replica.state, name)].flatMap((one) =>
    locks.sources.map((source) => ({ source, key: source.keyOf(one) })),
  );
  const endings = places.flatMap(({ source, key }) => {
    const lock = source.lock(key, clusterMs, true);
    if (lock === undefined) return [];
    return source.inspector.holders(key, clusterMs).map((holder) => {
      const lease = replica.state.lease(holder.leaseHandle ?? 0);
      if (lease && consulAdapter.extension.leaseKinds?.some(({ kind }) => kind === lease.kind)) {
        return send('consul', `/v1/session/destroy/${holder.lease}`, { method: 'PUT' });
      }
      const alone = lease && withoutSharedLease(replica.state, lease, holder.token);
      if (alone) return submit(alone);
      switch (lease?.kind) {
        case LeaseKind.Etcd:
          return send('etcd', '/v3/lease/revoke', { method: 'POST', body: `{"ID":"${lease.id}"}` });
        case LeaseKind.ZooKeeper:
          return submit(closeSessionCommand({ lease: lease.handle, epoch: lease.epoch }));
        default:
          return submit(source.inspector.releaseCommand(key, [lock.token], 'a test', 'expire'));
      }
    });
  });
  if (endings.length === 0) throw failure('it is not held. `lockstep locks` lists the names');
  await Promise.all(endings);
}
