// The replicas that a Sentinel names are the other members' Sentinel ports, which serve data too.
//
// Their Redis ports would not do. ioredis and rueidis refuse a replica unless its role is `slave`,
// and the Redis port must report `master` at every member: balancers and plain clients check that
// before they write.
import type { MemberId } from '@lockstep/model';
import { isForwarding } from '../state/forwarding.ts';
import { sentinelReplicas } from '../state/sentinel-options.ts';
import { type ModeContext, type PublishedMember, servingMembers } from './modes.ts';

/** Lettuce ignores events for 5 s after one that it has acted on. */
const REPEAT_MS = 6000;

/** During a cut-over the old server has the data, and the Sentinel port does not forward. */
export const namesReplicas = ({ replica: { state }, hasMixedTls }: ModeContext): boolean =>
  state.option(sentinelReplicas) && !hasMixedTls && !isForwarding(state);

/** A member that is down is left out, so that no client has to understand its flags. */
export function replicasOf(server: ModeContext, master: PublishedMember): PublishedMember[] {
  if (!namesReplicas(server)) return [];
  const serving = servingMembers(server, 'redis-sentinel', server.replica.status());
  return serving.filter(({ member }) => member !== master.member);
}

export type ReplicaEvent = readonly [channel: '+slave' | '+sdown', replica: PublishedMember];

/** Reports changed replicas as events. node-redis, rueidis and Lettuce ask only after one. */
export class ReplicaEvents {
  #known: readonly PublishedMember[] | undefined;
  #repeatAtMs = Number.POSITIVE_INFINITY;

  /** Clients have had other answers meanwhile, so all replicas will count as new. */
  forget(): void {
    this.#known &&= [];
  }

  next(server: ModeContext, master: PublishedMember): ReplicaEvent[] {
    const replicas = replicasOf(server, master);
    const known = this.#known ?? replicas;
    this.#known = replicas;
    const gone = known.filter(({ member }) => !has([master, ...replicas], member));
    const added = replicas.filter(({ member }) => !has(known, member));
    const nowMs = server.clock.monotonicMs();
    // The repeat also helps a client that found a starting member's port still closed.
    const isRepeat = nowMs >= this.#repeatAtMs;
    if (isRepeat) this.#repeatAtMs = Number.POSITIVE_INFINITY;
    if (added.length > 0 || known.length !== replicas.length) this.#repeatAtMs = nowMs + REPEAT_MS;
    return [
      ...gone.map((one): ReplicaEvent => ['+sdown', one]),
      ...(isRepeat ? replicas : added).map((one): ReplicaEvent => ['+slave', one]),
    ];
  }
}

const has = (members: readonly PublishedMember[], id: MemberId): boolean =>
  members.some(({ member }) => member === id);
