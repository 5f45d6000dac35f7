import { ETCD } from '@lockstep/adapter-etcd';
import { ZOOKEEPER_KEYSPACE } from '@lockstep/adapter-zookeeper';
import {
  type BindOutcome,
  BRIDGE_LEVEL,
  encodeBind,
  encodeSetOption,
  encodeUnbind,
  TURN_MS_OPTION,
} from '@lockstep/state-machine';
import type { BridgedLock } from '../invariants/bridged-locks.ts';
import { TURN_MS_MIN } from '../invariants/bridged-turns.ts';
import { REDIS } from '../invariants/registers.ts';
import { DoorClient, type DoorContext } from './door-client.ts';

/** A lock to contend for. Clients mostly avoid an unbound one, or it could never be bound. */
export function pickBridgedLock({ oracle, stream }: DoorContext): BridgedLock | undefined {
  const lock = stream.pick(oracle.bridgedLocks);
  return lock.isBound || stream.chance(0.15) ? lock : undefined;
}

/** Binds the bridged locks, and now and then unbinds one, whoever contends for it. */
export class BridgeOperator extends DoorClient {
  #hasSetTurn = false;

  protected act(): void {
    const { doorways, oracle, stream } = this.context;
    const node = doorways.pick(stream, false)?.node;
    const replica = node?.replica;
    this.done(150);
    if (!node || !replica || replica.state.featureLevel < BRIDGE_LEVEL) return;
    const submit = (what: string, command: Uint8Array): void => {
      oracle.commands.submit(node, replica, command, (outcome) => {
        if (outcome?.kind !== 'done') return;
        this.count(`bridge ${what}: ${(outcome.result as BindOutcome).kind}`);
      });
    };
    if (!this.#hasSetTurn) {
      this.#hasSetTurn = true;
      const command = encodeSetOption(TURN_MS_OPTION.name, stream.pick([1, 3, 10]) * TURN_MS_MIN);
      oracle.commands.submit(node, replica, command, () => {});
    }
    for (const { binding, isBound } of oracle.bridgedLocks) {
      if (!isBound) submit('bind', bindCommand(binding));
      else if (stream.chance(0.04)) submit('unbind', encodeUnbind(binding));
    }
  }
}

function bindCommand(name: string): Uint8Array {
  const location = name.replace('*', '');
  const places = [
    { keyspace: ETCD.id, location },
    { keyspace: ZOOKEEPER_KEYSPACE.id, location: `/${location}` },
    { keyspace: REDIS.id, location },
  ];
  return encodeBind({ name, places });
}
