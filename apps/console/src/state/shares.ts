// A group's partitions by their real holder.
import type { GroupView, InstanceView, MoveView } from '@lockstep/admin/api';

/** What one holder has. Without an owner, it has the partitions that nobody holds. */
export interface Share {
  readonly id: string;
  readonly group: GroupView;
  readonly owner?: string;
  /** Absent for a holder that is no live instance. */
  readonly instance?: InstanceView;
  readonly held: readonly number[];
  /** The part of `held` that is to move. */
  readonly leaving: readonly MoveView[];
  /** The part of the instance's share in the plan that it has not got yet. */
  readonly awaited: readonly number[];
}

function filtered(all: readonly number[], others: readonly number[], isIn: boolean): number[] {
  const set = new Set(others);
  return all.filter((one) => set.has(one) === isIn);
}

export function sharesOf(group: GroupView): Share[] {
  const { name, instances, otherHolders, unheld } = group;
  const moves = Map.groupBy(group.moves, ({ from }) => from);
  // Two instances may have the same owner.
  const leaving = (owner: string, held: readonly number[]): MoveView[] =>
    (moves.get(owner) ?? [])
      .map((move) => ({ ...move, partitions: filtered(move.partitions, held, true) }))
      .filter(({ partitions }) => partitions.length > 0);
  const share = (id: string, owner: string, held: readonly number[]): Share => ({
    id: `${name} ${id}`,
    group,
    owner,
    held,
    leaving: leaving(owner, held),
    awaited: [],
  });
  const hasUnheld = unheld.length > 0 || instances.length + otherHolders.length === 0;
  return [
    ...(hasUnheld ? [{ id: `${name} `, group, held: unheld, leaving: [], awaited: [] }] : []),
    ...instances.map((instance) => ({
      ...share(instance.id, instance.owner, instance.held),
      instance,
      awaited: filtered(instance.partitions, [...instance.held, ...instance.failing], false),
    })),
    ...otherHolders.map(({ owner, held }) => share(`:${owner}`, owner, held)),
  ];
}
