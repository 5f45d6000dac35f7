import { ETCD } from '@lockstep/adapter-etcd';
import { ZOOKEEPER_KEYSPACE } from '@lockstep/adapter-zookeeper';
import { SINCE } from '@lockstep/model';
import {
  type BindOutcome,
  encodeBind,
  encodeSetOption,
  encodeUnbind,
  TURN_MS_OPTION,
} from '@lockstep/state-machine';
import type { BridgedLock } from '../invariants/bridged-locks.ts';
import { secondKey } from '../invariants/bridged-places.ts';
import { TURN_MS_MIN } from '../invariants/bridged-turns.ts';
import { REDIS } from '../invariants/registers.ts';
import { ProtocolClient, type ProtocolContext } from './protocol-client.ts';

/** The mix of clients at a lock changes at this interval. */
const SEASON_US = 2_500_000;
/**
 * Each mix serves a case: slow pollers alone on a lock, the removal of a bridge with few users, and
 * a new bridge on a lock that only ZooKeeper clients use.
 */
const SEASONS: readonly (readonly Visitor[])[] = [
  ['zookeeper'],
  ['other', 'zookeeper', 'redis', 'slow'],
  ['slow'],
  ['other', 'zookeeper', 'redis', 'slow'],
  ['other', 'zookeeper', 'slow'],
];

type Visitor = 'zookeeper' | 'redis' | 'slow' | 'other';

/** Clients mostly avoid a lock without a bridge, or it could never be bridged. */
export function pickBridgedLock(
  { oracle, stream, settings, world }: ProtocolContext,
  visitor: Visitor = 'other',
): BridgedLock | undefined {
  const lock = stream.pick(oracle.bridgedLocks);
  const at = Math.floor(world.nowUs / SEASON_US) + oracle.bridgedLocks.indexOf(lock);
  const season = settings.hasVariedBridges ? SEASONS[at % SEASONS.length]! : undefined;
  if (season?.includes(visitor) === false) return undefined;
  return lock.isBound || season?.length === 1 || stream.chance(0.15) ? lock : undefined;
}

/** Creates the bridges, and occasionally tries to remove one even while it is in use. */
export class BridgeOperator extends ProtocolClient {
  #hasSetTurn = false;

  protected act(): void {
    const { members, oracle, settings, stream } = this.context;
    const node = members.pick(stream, false)?.node;
    const replica = node?.replica;
    this.done(150);
    if (!node || !replica || replica.state.featureLevel < SINCE.bridges) return;
    const submit = (what: string, command: Uint8Array): void => {
      oracle.commands.submit(node, replica, command, (outcome) => {
        if (outcome?.kind !== 'done') return;
        this.count(`bridge ${what}: ${(outcome.result as BindOutcome).kind}`);
      });
    };
    if (!this.#hasSetTurn) {
      this.#hasSetTurn = true;
      const ms = stream.pick([1, 3, 10]) * TURN_MS_MIN;
      oracle.commands.submit(node, replica, encodeSetOption(TURN_MS_OPTION.name, ms), (outcome) => {
        if (outcome?.kind === 'done') for (const lock of oracle.bridgedLocks) lock.turnsLast(ms);
      });
    }
    const isVaried = settings.hasVariedBridges === true;
    for (const { binding, isBound } of oracle.bridgedLocks) {
      // Wait before recreating a bridge, so that its former users contend without it.
      if (!isBound && (!isVaried || stream.chance(0.4)))
        submit('bind', bindCommand(binding, isVaried));
      if (isBound && stream.chance(isVaried ? 0.12 : 0.04)) submit('unbind', encodeUnbind(binding));
    }
  }
}

function bindCommand(name: string, hasTwoKeys: boolean): Uint8Array {
  const location = name.replace('*', '');
  const places = [
    { keyspace: ETCD.id, location },
    { keyspace: ZOOKEEPER_KEYSPACE.id, location: `/${location}` },
    { keyspace: REDIS.id, location },
  ];
  if (hasTwoKeys) places.push({ keyspace: REDIS.id, location: secondKey(location) });
  return encodeBind({ name, places });
}
