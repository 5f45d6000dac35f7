// A group as operators see it: the locks say who holds a partition, and the plan only who should.
import { type Folder, nameOf } from '@lockstep/controller';
import type { Sliced } from '@lockstep/model';
import { keyText } from '@lockstep/replica';
import type { GroupView, InstanceView } from './api.ts';
import {
  ascending,
  errorOf,
  groupFactsOf,
  holdingsOf,
  type Member,
  verdictOn,
} from './group-facts.ts';
import { ownerIn } from './job-facts.ts';
import type { WorkSource } from './source.ts';

const PARTITIONS_PER_STEP = 128;

/** A lock names only its owner. If instances share one, the lease decides, and then the plan. */
function holderFinder(
  { replica, store }: WorkSource,
  members: readonly Member[],
): (owner: string, lease: number, planned: Member | undefined) => Member | undefined {
  const leaseOf = new Map(
    members.map((one) => [one, replica.state.get(store.keyspace, one.offer.stored.key)?.lease]),
  );
  const byOwner = Map.groupBy(members, ({ offer }) => offer.owner);
  const byLease = Map.groupBy(members, (one) => leaseOf.get(one));
  return (owner, lease, planned) => {
    const [named, leased = []] = [byOwner.get(owner), byLease.get(lease)];
    if (named?.length === 1) return named[0];
    const both = leased.filter((one) => named?.includes(one) ?? true);
    const candidates = both.length > 0 ? both : (named ?? []);
    return planned && candidates.includes(planned) ? planned : candidates[0];
  };
}

const newList = (): number[] => [];

/** Undefined if there is no such group. */
export function* groupView(source: WorkSource, folder: Folder): Sliced<GroupView | undefined> {
  const facts = groupFactsOf(source, folder);
  if (facts === undefined) return undefined;
  const { partitions, members, seats } = facts;
  const holdings = yield* holdingsOf(source, facts);
  const planned = new Array<Member | undefined>(partitions);
  for (const member of members) for (const partition of member.share) planned[partition] = member;
  const findHolder = holderFinder(source, members);
  const unheld: number[] = [];
  /** By the instance, or by the owner of a holder that is none. */
  const held = new Map<Member | string, number[]>();
  const moves = new Map<Member | string, Map<Member | undefined, number[]>>();
  for (let partition = 0; partition < partitions; partition++) {
    if (partition % PARTITIONS_PER_STEP === 0) yield;
    const [holding, next] = [holdings.get(partition), planned[partition]];
    if (holding === undefined) {
      unheld.push(partition);
      continue;
    }
    const owner = ownerIn(source.store.contentOf!(holding).value);
    const holder = findHolder(owner, holding.lease, next) ?? owner;
    held.getOrInsertComputed(holder, newList).push(partition);
    if (holder === next) continue;
    const leaving = moves.getOrInsertComputed(holder, () => new Map());
    leaving.getOrInsertComputed(next, newList).push(partition);
  }

  const { states, failing } = verdictOn(facts, source.index().drains());
  const { steady } = source.now();
  const instances = members.map((member): InstanceView => {
    const { offer, share, report } = member;
    const state = states.get(member)!;
    const failed = ascending(report.failures.partitions());
    return {
      id: offer.id,
      owner: offer.owner,
      value: offer.value,
      name: offer.instance,
      state,
      partitions: ascending(share),
      held: held.get(member) ?? [],
      failing: failed,
      error: failed.length > 0 || state === 'sick' ? errorOf(member) : undefined,
      isOld: !offer.reports || undefined,
    };
  });
  return {
    name: keyText(nameOf(folder)),
    partitions,
    instances,
    otherHolders: [...held].flatMap(([owner, list]) =>
      typeof owner === 'string' ? { owner, held: list } : [],
    ),
    unheld,
    reserved: [...seats].flatMap(([name, seat]) => {
      const open =
        steady < seat.reservedUntil ? seat.partitions.filter((one) => !planned[one]) : [];
      return open.length > 0 ? { name, partitions: ascending(open) } : [];
    }),
    moves: [...moves].flatMap(([holder, leaving]) => {
      const from = typeof holder === 'string' ? holder : holder.offer.owner;
      return [...leaving].map(([to, list]) => ({ from, to: to?.offer.owner, partitions: list }));
    }),
    failing,
  };
}
