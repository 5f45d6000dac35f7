// How an instance earns its share, and loses it. docs/internals/controller.md has an example.
import { probe } from '@lockstep/model';
import type { GroupReport } from '../formats/group-plan.ts';
import { type GroupTerms, type Offer, PARTITIONS_MAX } from '../formats/offers.ts';
import { PROVEN, type Standing, type Standings } from '../formats/standings.ts';
import { isHealthy, workersAmong } from './workers.ts';

/** Between two levels. After a sickness it is longer, because work can take long to fail. */
const LEVEL_MS = 1000;
const LEVEL_MS_AFTER_SICKNESS = 30_000;
const ANSWER_MS = 3000;
/** The first sickness lasts this long, and each further one twice as long. */
const SICK_MS = 10_000;
/** A death at this age or less suggests a crash loop. */
const EARLY_MS = 90_000;
/** For this long the group remembers an early death, a failure, and a named instance's share. */
export const MEMORY_MS = 600_000;
/** An instance that has failed more partitions is sick. */
const BARRED_MAX = 1000;
/** A partition that has failed at this many healthy instances stays where it is. */
const TRIES_MAX = 3;
const SEATS_MAX = 1000;

/** A live instance during a step. */
export interface Instance {
  readonly offer: Offer<GroupTerms>;
  readonly standing: Standing;
  readonly report: GroupReport;
  readonly isDrained: boolean;
  share: number[];
}

/** The time of a step. `hasReached` also asks for another step at a time that is still to come. */
export interface Moment {
  readonly now: number;
  hasReached(at: number): boolean;
}

export function newStanding(offer: GroupTerms, hasShare: boolean, now: number): Standing {
  return {
    joinedAt: now,
    // It had its share before the controller managed this group.
    level: hasShare ? PROVEN : 0,
    levelAt: now,
    ask: 0,
    askedAt: undefined,
    isSilent: undefined,
    sickUntil: undefined,
    error: undefined,
    givenAt: undefined,
    strikes: 0,
    barred: [],
    barredAt: undefined,
    name: offer.instance,
    ttl: offer.ttl,
  };
}

function raiseWarmUp(standings: Standings, ms: number, now: number): void {
  if (ms > EARLY_MS) return;
  standings.warmUp = { ms: Math.max(ms, standings.warmUp?.ms ?? 0), until: now + MEMORY_MS };
}

/**
 * The instances that have joined since an early death may be its restarts. If an older one can do
 * their work, they begin again, with the warm-up. Returns their ids.
 */
export function distrustAfter({ instances }: Standings, dead: Standing, now: number): string[] {
  const diedAt = Math.max(dead.joinedAt + LEVEL_MS, now - dead.ttl - LEVEL_MS);
  const later = [...instances].filter(([, { joinedAt }]) => joinedAt > diedAt);
  if (now - dead.joinedAt > EARLY_MS || later.length === instances.size) return [];
  for (const [, standing] of later) {
    probe('restart loses its share');
    if (!standing.isSilent) [standing.level, standing.askedAt] = [0, undefined];
  }
  return later.map(([id]) => id);
}

/** Keeps the share of a named instance for its return. For `waitMs`, no other instance gets it. */
export function keepSeat(
  { seats }: Standings,
  { name, level, sickUntil }: Standing,
  partitions: readonly number[],
  waitMs: number,
  now: number,
): void {
  if (name === undefined || level < PROVEN || sickUntil !== undefined) return;
  if (partitions.length === 0) return;
  seats.delete(name);
  seats.set(name, { partitions, leftAt: now, reservedUntil: now + waitMs });
}

/** Notes that an instance has gone. */
export function depart(
  standings: Standings,
  standing: Standing,
  partitions: readonly number[],
  hasExpired: boolean,
  now: number,
): void {
  // Its age includes the wait for its lease, so the next start has died by that age too.
  if (hasExpired && !standing.isSilent) raiseWarmUp(standings, now - standing.joinedAt, now);
  keepSeat(standings, standing, partitions, hasExpired ? 0 : standing.ttl, now);
}

/** Forgets the oldest seats. Names that never return would each leave a whole share behind. */
export function limitSeats({ seats }: Standings): void {
  let total = 0;
  for (const { partitions } of seats.values()) total += partitions.length;
  for (const [name, { partitions }] of seats) {
    if (total <= PARTITIONS_MAX && seats.size <= SEATS_MAX) return;
    seats.delete(name);
    total -= partitions.length;
  }
}

/** A dead instance keeps its lease for a while, so each level needs an answer to a question. */
export function climb(
  standings: Standings,
  { offer, standing, report }: Instance,
  at: Moment,
): void {
  const { now } = at;
  if (standing.askedAt !== undefined) {
    if (offer.reports && report.answer !== standing.ask) {
      if (standing.isSilent || !at.hasReached(standing.askedAt + ANSWER_MS)) return;
      probe('instance is silent');
      standing.isSilent = true;
      raiseWarmUp(standings, 2 * (standing.askedAt - standing.joinedAt) + LEVEL_MS, now);
      return;
    }
    standing.level = standing.isSilent ? 1 : standing.level + 1;
    [standing.levelAt, standing.askedAt, standing.isSilent] = [now, undefined, undefined];
    if (standing.level === PROVEN) standing.strikes = 0;
  }
  if (standing.level === PROVEN || standing.sickUntil !== undefined) return;
  const isOnTrial = standing.strikes > 0 && standing.level > 0;
  const nextAt = standing.levelAt + (isOnTrial ? LEVEL_MS_AFTER_SICKNESS : LEVEL_MS);
  const warmAt = standing.level > 0 ? 0 : standing.joinedAt + (standings.warmUp?.ms ?? 0);
  if (!at.hasReached(Math.max(nextAt, warmAt))) return;
  [standing.ask, standing.askedAt] = [standing.ask + 1, now];
  // No report will come to cause the next step.
  if (!offer.reports) at.hasReached(now + 1);
}

/** The partitions that have failed at so many of these instances that no move would help. */
export function hopelessAt(instances: readonly Pick<Instance, 'standing'>[]): Set<number> {
  const hopeless = new Set<number>();
  const lists = instances.map(({ standing }) => standing.barred).filter(({ length }) => length > 0);
  const enough = Math.min(TRIES_MAX, instances.length);
  if (lists.length === 0 || lists.length < enough) return hopeless;
  const tries = new Uint8Array(PARTITIONS_MAX);
  for (const barred of lists) {
    for (const partition of barred) {
      tries[partition] = tries[partition]! + 1;
      if (tries[partition] === enough) hopeless.add(partition);
    }
  }
  return hopeless;
}

/** A proven instance may fail a partition once. If all its work fails, the instance is at fault. */
function blame({ standing, report, share }: Instance, hopeless: Set<number>, now: number): void {
  const { failures } = report;
  const tolerated = standing.level === PROVEN ? 1 : 0;
  const failed: number[] = [];
  for (const partition of share) {
    if (failures.inARow(partition) <= tolerated || hopeless.has(partition)) continue;
    if (failed.push(partition) === BARRED_MAX) break;
  }
  if (failed.length === 0) return;
  const barred =
    standing.barred.length === 0 ? failed : [...new Set([...standing.barred, ...failed])];
  const kept = barred.slice(0, BARRED_MAX);
  if (kept.length > standing.barred.length) standing.barredAt = now;
  standing.barred = kept;
  // Each partition that leaves is replaced, so failures that come one by one never cover a share.
  const isMany =
    barred.filter((one) => !hopeless.has(one)).length > Math.min(share.length, BARRED_MAX - 1);
  if (!isMany && !share.every((one) => failures.has(one) || hopeless.has(one))) return;
  probe('instance is sick');
  standing.sickUntil = now + Math.min(SICK_MS * 2 ** Math.min(standing.strikes, 10), MEMORY_MS);
  standing.strikes += 1;
  standing.error = report.error;
}

/** While all instances are sick, each has a share, and only work that succeeds ends a sickness. */
export function judgeWork(partitions: number, instances: readonly Instance[], at: Moment): void {
  const hopeless = hopelessAt(workersAmong(instances).filter(isHealthy));
  const failing = new Uint8Array(partitions);
  const isFailing = (partition: number): boolean => failing[partition] === 1;
  for (const instance of instances) {
    const { share, report, standing } = instance;
    const failed = share.filter((one) => report.failures.has(one));
    for (const partition of failed) failing[partition] = 1;
    if (failed.length > 0 && standing.sickUntil === undefined) blame(instance, hopeless, at.now);
  }
  const isAnyHealthy = instances.some(isHealthy);
  for (const { standing, share } of instances) {
    if (standing.sickUntil === undefined) {
      // Otherwise a partition that once failed everywhere would never leave a broken instance.
      if (standing.barred.length > 0 && at.hasReached((standing.barredAt ?? 0) + MEMORY_MS)) {
        standing.barred = standing.barred.filter(isFailing);
      }
      continue;
    }
    // Work that it has only just got has had no time to fail.
    const triedAt = standing.givenAt === undefined ? 0 : standing.givenAt + LEVEL_MS_AFTER_SICKNESS;
    const isOver =
      share.length === 0
        ? isAnyHealthy && at.hasReached(standing.sickUntil)
        : !share.some(isFailing) && at.hasReached(triedAt);
    if (!isOver) continue;
    standing.barred = standing.barred.filter(isFailing);
    [standing.sickUntil, standing.askedAt, standing.isSilent] = [undefined, undefined, undefined];
    [standing.level, standing.levelAt, standing.error] = [0, at.now, undefined];
  }
}

/** What an instance may have at its level. At first that is at most a tenth of all partitions. */
export function capOf(level: number, partitions: number, fair: number): number {
  const first = Math.max(1, Math.floor(Math.min(partitions / 10, fair / 4)));
  return [0, first, Math.max(first, Math.floor(fair / 2))][level] ?? Infinity;
}
