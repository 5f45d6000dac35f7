// A group's keys, and who should hold which partition. docs/internals/client.md has the formats.
import type { Instance } from '../api.ts';
import { RefusedError } from '../errors.ts';
import { isWhole, jsonOf } from './host.ts';

export const PLAN = 'plan';
export const INSTANCES = 'instances/';

/** The value of an instance's key. */
export interface Member {
  readonly partitions: number;
  readonly owner: string;
  readonly value: string;
}

export interface Plan {
  readonly partitions: number;
  /** By the instances' ids. */
  readonly shares: Readonly<Record<string, readonly number[]>>;
}

export interface View {
  readonly plan: Plan | undefined;
  /** The live instances, in the order of their ids. */
  readonly members: ReadonlyMap<string, Member>;
}

function planOf(name: string, bytes: Buffer): Plan {
  const plan = jsonOf<Plan>(bytes);
  const { partitions, shares } = plan ?? {};
  const isPartition = (one: unknown): boolean => isWhole(one) && one >= 0 && one < partitions!;
  const isShare = (share: unknown): boolean => Array.isArray(share) && share.every(isPartition);
  if (isWhole(partitions) && shares && Object.values(shares).every(isShare)) return plan as Plan;
  const key = JSON.stringify(`${name}.group/${PLAN}`);
  throw new RefusedError(`${key} is no group's plan. Delete it, or rename the group.`);
}

/** `keys` are those under `NAME.group/`, in order and without that prefix. */
export function viewOf(name: string, keys: ReadonlyMap<string, Buffer>): View {
  const members = new Map<string, Member>();
  for (const [key, value] of keys) {
    const member = key.startsWith(INSTANCES) ? jsonOf<Member>(value) : undefined;
    if (isWhole(member?.partitions)) members.set(key.split('/')[1]!, member as Member);
  }
  const plan = keys.get(PLAN);
  return { plan: plan && planOf(name, plan), members };
}

export function instancesOf({ plan, members }: View): Instance[] {
  return [...members].map(([id, { owner, value }]) => {
    return { id, owner, value, partitions: plan?.shares[id] ?? [] };
  });
}

/** The plan's number stands for as long as a live instance has it. */
export function countOf({ plan, members }: View): number | undefined {
  const counts = [...members.values()].map(({ partitions }) => partitions);
  return counts.find((count) => count === plan?.partitions) ?? counts[0];
}

export const idsOf = ({ members }: View, count: number): string[] =>
  [...members].filter(([, { partitions }]) => partitions === count).map(([id]) => id);

export function isCurrent(plan: Plan | undefined, count: number, ids: readonly string[]): boolean {
  if (plan?.partitions !== count) return false;
  return Object.keys(plan.shares).length === ids.length && ids.every((id) => id in plan.shares);
}

/**
 * Even shares with the fewest moves. Those who have most get the larger shares, and each keeps what
 * it may. So if a third instance joins [0,1,2,3] and [4,5,6], they become [0,1,2], [4,5] and [3,6].
 */
export function balanced(before: Plan | undefined, count: number, ids: readonly string[]): Plan {
  const old = before?.partitions === count ? before.shares : {};
  const had = (id: string): readonly number[] => old[id] ?? [];
  const order = ids.toSorted((a, b) => had(b).length - had(a).length);
  const sizeAt = (at: number): number => Math.ceil((count - at) / ids.length);
  const free = new Set(Array(count).keys());
  const kept = order.map((id, at) =>
    had(id)
      .slice(0, sizeAt(at))
      .filter((one) => free.delete(one)),
  );
  const rest = free.values();
  for (const [at, share] of kept.entries()) {
    while (share.length < sizeAt(at)) share.push(rest.next().value!);
    share.sort((a, b) => a - b);
  }
  return { partitions: count, shares: Object.fromEntries(order.map((id, at) => [id, kept[at]!])) };
}
