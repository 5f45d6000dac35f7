// Any client of one place can read the holder of a bridged lock, take the lock and keep it. A
// bridge therefore widens access unless all its open places admit the same clients.
import type { Sliced } from '@lockstep/model';
import type { Binding, BoundPlace, StateReader } from '@lockstep/state-machine';
import { isPattern, type PlaceKinds, protocolOf } from './places.ts';

/** The authentication that the least protected port of a protocol requires. */
export interface ProtocolAccess {
  readonly certificate: boolean;
  /** A password, a token, or a user with the right permissions. */
  readonly login: boolean;
}

/** One member's requirements, by protocol. Omits a protocol whose ports are all closed. */
export type MemberAccess = Readonly<Record<string, ProtocolAccess>>;

/** Keyed by member name. */
export type ClusterAccess = ReadonlyMap<string, MemberAccess>;

export function isMemberAccess(given: unknown): given is MemberAccess {
  const isAccess = (one: ProtocolAccess | null): boolean =>
    typeof one?.certificate === 'boolean' && typeof one.login === 'boolean';
  return typeof given === 'object' && given !== null && Object.values(given).every(isAccess);
}

const ANYONE = 'admits any client';
const CERTIFICATE = 'requires a client certificate';
const LOGIN = 'has its own password or users';
const ACL = 'has an ACL on this lock';

/**
 * Describes each place's authentication if the places differ. Users and ACLs belong to one protocol
 * and can depend on the key, so a place that has them differs from every other.
 */
export function crossingOf(
  state: StateReader,
  kinds: PlaceKinds,
  cluster: ClusterAccess,
  { name, places }: Binding,
  restricted: readonly BoundPlace[] = [],
): string | undefined {
  const members = new Map<string, Set<string>>();
  const rules = new Set<string>();
  const served = new Set<BoundPlace>();
  for (const place of places) {
    const kind = kinds.get(place.keyspace)!;
    const protocol = protocolOf(kind);
    const hasAcl =
      restricted.includes(place) || kind.isRestricted?.(state, place.location, isPattern(name));
    for (const [member, { [protocol]: port }] of cluster) {
      if (port === undefined) continue;
      const rule = port.login ? LOGIN : hasAcl ? ACL : port.certificate ? CERTIFICATE : ANYONE;
      const text = `${protocol} ${rule}`;
      members.set(text, (members.get(text) ?? new Set()).add(member));
      rules.add(rule);
      served.add(place);
    }
  }
  const isAlike = rules.size === 1 && (rules.has(ANYONE) || rules.has(CERTIFICATE));
  if (isAlike || served.size < 2) return undefined;
  const where = (some: Set<string>): string =>
    some.size === cluster.size ? '' : ` on ${[...some].join(' and ')}`;
  return [...members].map(([text, some]) => text + where(some)).join(', ');
}

/** `crossingOf`, with the ACLs of all records below the places. */
export function* fullCrossingOf(
  state: StateReader,
  kinds: PlaceKinds,
  cluster: ClusterAccess,
  binding: Binding,
): Sliced<string | undefined> {
  const restricted: BoundPlace[] = [];
  for (const place of binding.places) {
    const { isRestrictedBelow } = kinds.get(place.keyspace)!;
    const search = isRestrictedBelow?.(state, place.location, isPattern(binding.name));
    if (search !== undefined && (yield* search)) restricted.push(place);
  }
  return crossingOf(state, kinds, cluster, binding, restricted);
}
