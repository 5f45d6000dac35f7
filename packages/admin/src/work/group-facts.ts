// What a group's keys say, and who holds its partitions.
import {
  type Drain,
  type Folder,
  type GroupReport,
  type GroupTerms,
  groupReportOf,
  groupTermsOf,
  hopelessAt,
  isDrainedBy,
  nameOf,
  type Offer,
  offersIn,
  PART,
  PROVEN,
  partitionsPrefix,
  planOf,
  type Standing,
  standingsOf,
} from '@lockstep/controller';
import type { Sliced } from '@lockstep/model';
import type { LiveRecord } from '@lockstep/state-machine';
import type { InstanceState } from './api.ts';
import { cached, type WorkSource } from './source.ts';

const KEYS_PER_STEP = 100;

export interface Member {
  readonly offer: Offer<GroupTerms>;
  /** The controller has none in a group of 0.11.0's libraries. */
  readonly standing: Standing | undefined;
  readonly report: GroupReport;
  readonly share: readonly number[];
}

export interface GroupFacts {
  readonly folder: Folder;
  readonly partitions: number;
  readonly members: readonly Member[];
  /** See `GroupView`. */
  readonly failing: readonly number[];
}

export const ascending = (numbers: Iterable<number>): number[] =>
  Array.from(Uint32Array.from(numbers).sort());

/** While every instance is sick, no move would help, so each failure counts. */
function failingAmong(members: readonly Member[]): number[] {
  const healthy = members.flatMap(({ standing }) =>
    standing && !standing.isSilent && standing.sickUntil === undefined ? { standing } : [],
  );
  const hopeless = hopelessAt(healthy);
  const failing = members.flatMap(({ share, report: { failures } }) =>
    share.filter((one) => failures.has(one)),
  );
  return ascending(healthy.length === 0 ? failing : failing.filter((one) => hopeless.has(one)));
}

/** Undefined unless the folder has a group's plan. */
export const groupFactsOf = cached((keys, folder): GroupFacts | undefined => {
  const stored = keys.get(folder + PART.plan);
  const plan = stored && planOf(stored.value);
  if (plan === undefined) return undefined;
  const standings = standingsOf(keys.get(folder + PART.standings)).instances;
  const members = offersIn(keys, folder, groupTermsOf)
    .valid.filter(({ partitions }) => partitions === plan.partitions)
    .map((offer) => ({
      offer,
      standing: standings.get(offer.id),
      report: groupReportOf(keys.get(folder + PART.reports + offer.id)),
      share: plan.shares.get(offer.id) ?? [],
    }));
  return { folder, partitions: plan.partitions, members, failing: failingAmong(members) };
});

export function instanceStateOf(
  { folder }: GroupFacts,
  { offer, standing, share }: Member,
  drains: readonly Drain[],
): InstanceState {
  if (standing && drains.some((drain) => isDrainedBy(drain, folder, offer))) return 'drained';
  if (standing?.isSilent) return 'silent';
  if (standing?.sickUntil !== undefined) return 'sick';
  if (standing ? standing.level < PROVEN : offer.reports) return 'warming-up';
  return share.length > 0 ? 'serving' : 'stand-by';
}

/** The oldest key of each partition's lock. Its cost follows the keys, and not the partitions. */
export function* holdingsOf(
  { replica, store }: WorkSource,
  { folder, partitions }: GroupFacts,
): Sliced<Map<number, LiveRecord>> {
  const prefix = partitionsPrefix(nameOf(folder));
  const holdings = new Map<number, LiveRecord>();
  for (let from = prefix, left = 0; left === 0; yield) {
    left = KEYS_PER_STEP;
    let last = from;
    replica.state.range(store.keyspace, from, undefined, (key, record) => {
      if (!key.startsWith(prefix)) return false;
      last = key;
      const partition = Number(/^(0|[1-9]\d*)\/[^/]+$/.exec(key.slice(prefix.length))?.[1]);
      const oldest = holdings.get(partition)?.createRevision ?? Infinity;
      const isOldest = record.createRevision < oldest;
      if (record.lease !== 0 && partition < partitions && isOldest) holdings.set(partition, record);
      return --left > 0;
    });
    from = `${last}\0`;
  }
  return holdings;
}
