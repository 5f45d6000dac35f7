// Decides which instances take part in a group's plan, and what each may get.
import { probe } from '@lockstep/model';
import type { Standings } from '../formats/standings.ts';
import { divide, type Taker } from './shares.ts';
import { capOf, hopelessAt, type Instance, MEMORY_MS, type Moment } from './trust.ts';
import { isHealthy, workersAmong } from './workers.ts';

function assign(holders: (Instance | undefined)[], share: readonly number[], to: Instance): void {
  for (const partition of share) if (partition < holders.length) holders[partition] = to;
}

/** Gives named instances their partitions back. Marks those that still wait for one with 1. */
function fillSeats(
  { seats, warmUp }: Standings,
  workers: readonly Instance[],
  holders: (Instance | undefined)[],
  at: Moment,
): Uint8Array {
  const reserved = new Uint8Array(holders.length);
  for (const [name, { partitions, leftAt, reservedUntil }] of seats) {
    // After a death, the next start may be part of a crash loop.
    const levelMin = Number(warmUp !== undefined && reservedUntil === leftAt);
    const heir = workers.find(
      ({ offer, standing }) => offer.instance === name && standing.level >= levelMin,
    );
    if (heir) probe('named instance returns');
    if (heir || at.hasReached(leftAt + MEMORY_MS)) seats.delete(name);
    if (heir) assign(holders, partitions, heir);
    else if (!at.hasReached(reservedUntil)) {
      for (const partition of partitions) reserved[partition] = 1;
    }
  }
  return reserved;
}

/**
 * Changes the instances' shares. Returns those that get the remainder of an uneven division.
 * `extrasOf` is as in `Taker`.
 */
export function replan(
  partitions: number,
  instances: readonly Instance[],
  standings: Standings,
  extrasOf: (owner: string) => number,
  at: Moment,
): Instance[] {
  const workers = workersAmong(instances);
  const holders = new Array<Instance | undefined>(partitions).fill(undefined);
  for (const worker of workers) assign(holders, worker.share, worker);
  const reserved = fillSeats(standings, workers, holders, at);
  const idle = workers.filter(({ share }) => share.length === 0);
  for (const instance of instances) instance.share = [];

  // The most trusted have no cap, so that every partition has a taker.
  const top = workers.reduce((most, { standing }) => Math.max(most, standing.level), 0);
  const able = workers.filter(({ standing }) => standing.level > 0 || top === 0);
  const isAllSick = !workers.some(isHealthy);
  // They share evenly. Otherwise the last one to fail would keep everything, and if it stayed
  // broken, no other could show that it has recovered.
  const isOutage = isAllSick && workers.some(({ standing }) => !standing.isSilent);
  const hopeless = hopelessAt(isAllSick ? [] : able);
  const barredAt = ({ standing }: Instance): readonly number[] =>
    isAllSick ? [] : standing.barred;
  const pinned = new Uint8Array(partitions);
  for (const worker of workers) {
    for (const partition of barredAt(worker)) {
      if (holders[partition] !== worker) continue;
      if (worker.report.failures.has(partition)) pinned[partition] = 1;
      if (!hopeless.has(partition)) [holders[partition], reserved[partition]] = [undefined, 0];
    }
  }
  if (isAllSick && !isOutage && workers.length > 0) pinned.fill(1);
  if (pinned.includes(1)) probe('failing partition stays');
  const free: number[] = [];
  for (let partition = 0; partition < partitions; partition++) {
    const holder = holders[partition];
    if (holder) holder.share.push(partition);
    else if (reserved[partition] === 0) free.push(partition);
  }

  // Unless instances have died early, a new one inherits at once what another has left.
  const fair = Math.ceil(partitions / workers.length);
  let inheritance = standings.warmUp === undefined ? free.length : 0;
  const takers = new Map<Instance, Taker>();
  for (const worker of workers) {
    const { share, standing, offer } = worker;
    const lost = standing.barred.length;
    const room = standing.level === top || standing.strikes + lost > 0 ? 0 : fair - share.length;
    const inherited = Math.max(0, Math.min(inheritance, room));
    inheritance -= inherited;
    const hasCap = standing.level < top && !isOutage;
    const earned = hasCap ? capOf(standing.level, partitions, fair) : Infinity;
    // What has failed at a new instance is not replaced, or it would go through all partitions.
    const cap = Math.max(earned - lost, share.length + inherited);
    if (cap === 0) continue;
    takers.set(worker, { share, cap, barred: barredAt(worker), extras: extrasOf(offer.owner) });
  }
  const larger = divide([...takers.values()], free, pinned);
  for (const [worker, { share }] of takers) worker.share = share;
  for (const { standing, share } of idle)
    if (isOutage && share.length > 0) standing.givenAt = at.now;
  return [...takers].flatMap(([worker, taker]) => (larger.has(taker) ? worker : []));
}
