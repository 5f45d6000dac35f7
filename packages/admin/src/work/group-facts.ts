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
  isHealthy,
  nameOf,
  type Offer,
  offersIn,
  PART,
  PROVEN,
  partitionOfKey,
  partitionsPrefix,
  planOf,
  type Seat,
  type Standing,
  standingsOf,
  workersAmong,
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
  /** The partitions whose work fails at the instance that has them in its share. */
  readonly failed: readonly number[];
  readonly seats: ReadonlyMap<string, Seat>;
}

export const ascending = (numbers: Iterable<number>): number[] =>
  Array.from(Uint32Array.from(numbers).sort());

/** Undefined unless the folder has a group's plan. */
export const groupFactsOf = cached((keys, folder): GroupFacts | undefined => {
  const stored = keys.get(folder + PART.plan);
  const plan = stored && planOf(stored.value);
  if (plan === undefined) return undefined;
  const { instances: standings, seats } = standingsOf(keys.get(folder + PART.standings));
  const members = offersIn(keys, folder, groupTermsOf)
    .valid.filter(({ partitions }) => partitions === plan.partitions)
    .map((offer) => ({
      offer,
      standing: standings.get(offer.id),
      report: groupReportOf(keys.get(folder + PART.reports + offer.id)),
      share: plan.shares.get(offer.id) ?? [],
    }));
  const failed = members.flatMap(({ share, report: { failures } }) =>
    share.filter((one) => failures.has(one)),
  );
  return { folder, partitions: plan.partitions, members, failed: ascending(failed), seats };
});

interface Verdict {
  readonly states: ReadonlyMap<Member, InstanceState>;
  /** See `GroupView`. */
  readonly failing: readonly number[];
}

function stateOf({ offer, standing, share }: Member, isWorker: boolean): InstanceState {
  if (standing?.isSilent) return 'silent';
  if (standing?.sickUntil !== undefined) return 'sick';
  if (standing && !isWorker) return 'duplicate';
  if (standing ? standing.level < PROVEN : offer.reports) return 'warming-up';
  return share.length > 0 ? 'serving' : 'stand-by';
}

/** What follows from the facts and the drains, which change independently. */
export function verdictOn(facts: GroupFacts, drains: readonly Drain[]): Verdict {
  const { folder, members, failed } = facts;
  const managed = members.flatMap((member) => {
    const { offer, standing, share } = member;
    const isDrained = drains.some((drain) => isDrainedBy(drain, folder, offer));
    return standing ? { member, offer, standing, share, isDrained } : [];
  });
  const workers = workersAmong(managed);
  const working = new Set(workers.map(({ member }) => member));
  const states = new Map(members.map((one) => [one, stateOf(one, working.has(one))]));
  for (const { member, isDrained } of managed) if (isDrained) states.set(member, 'drained');
  // While every instance is sick, no move would help, so each failure counts.
  const healthy = workers.filter(isHealthy);
  const hopeless = hopelessAt(healthy);
  const failing = healthy.length === 0 ? failed : failed.filter((one) => hopeless.has(one));
  return { states, failing };
}

/** The last error of its failing partitions, or else the error that has made it sick. */
export const errorOf = ({ report, standing }: Member): string | undefined =>
  report.error ?? standing?.error;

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
      const [group, partition = NaN] = partitionOfKey(key) ?? [];
      const oldest = holdings.get(partition)?.createRevision ?? Infinity;
      const isOldest = record.createRevision < oldest;
      const isLock = group === folder && record.lease !== 0 && partition < partitions;
      if (isLock && isOldest) holdings.set(partition, record);
      return --left > 0;
    });
    from = `${last}\0`;
  }
  return holdings;
}
