// One step of a group: from its keys and the time to one transaction.
import { type ByteString, quotedKey } from '@lockstep/model';
import { planOf } from '../formats/group-plan.ts';
import { parseMarked, update } from '../formats/json.ts';
import {
  type Drain,
  type Folder,
  idAfter,
  isDrainedBy,
  nameOf,
  PART,
  partitionsPrefix,
} from '../formats/keys.ts';
import {
  deleteOrders,
  type GroupTerms,
  groupTermsOf,
  type Offer,
  offersIn,
} from '../formats/offers.ts';
import { standingsFields, standingsOf } from '../formats/standings.ts';
import type { Keys, Step, Stored, Write } from '../store.ts';
import { replan } from './planning.ts';
import type { Remainders } from './remainders.ts';
import type { ReportCache } from './report-cache.ts';
import {
  climb,
  depart,
  distrustAfter,
  type Instance,
  judgeWork,
  keepSeat,
  limitSeats,
  MEMORY_MS,
  newStanding,
} from './trust.ts';

/** How often a new number of partitions looks whether the work on the old ones has ended. */
const RECOUNT_MS = 100;
/** A step deletes this many orders, and as many reports. The next step goes on. */
const DELETES_MAX = 1000;

export interface GroupContext {
  readonly remainders: Remainders;
  readonly cache: ReportCache;
  readonly drains: readonly Drain[];
  /** The ids of the instances whose lease has ended, as far as this leader has seen that. */
  readonly expired: ReadonlySet<string> | undefined;
}

/** Looks past the keys without a lease, which are the user's data. */
function hasLock(keys: Keys, prefix: ByteString): boolean {
  for (let limit = 1; ; limit *= 8) {
    const found = keys.under(prefix, limit);
    if (found.some(({ lease }) => lease !== 0n)) return true;
    if (found.length < limit) return false;
  }
}

export function stepGroup(
  keys: Keys,
  folder: Folder,
  now: number,
  { remainders, cache, drains, expired }: GroupContext,
): Step {
  const [planKey, standingsKey] = [folder + PART.plan, folder + PART.standings];
  const [storedPlan, storedStandings] = [keys.get(planKey), keys.get(standingsKey)];
  const { valid: offers, invalid } = offersIn(keys, folder, groupTermsOf);
  const [ofOrders, ofReports] = [folder + PART.groupOrders, folder + PART.reports];
  const wasManaged = parseMarked(storedStandings) !== undefined;
  // The libraries of 0.11.0 write the plan themselves, as long as they are alone.
  const isManaged = offers.some(({ reports }) => reports);
  const orders = new Map<string, readonly [offer: Stored, order: object]>();
  const writes: Write[] = [];
  const quiet: ByteString[] = [];
  let wakeAt: number | undefined;

  function hasReached(at: number): boolean {
    if (now < at) wakeAt = Math.min(wakeAt ?? at, at);
    return now >= at;
  }
  function refuse({ id, stored }: Offer<object>, refused: string): void {
    orders.set(id, [stored, { refused }]);
  }
  function done(): Step {
    const stale = keys.under(ofOrders).filter(({ key }) => !orders.has(idAfter(ofOrders, key)));
    writes.push(...deleteOrders(stale).slice(0, DELETES_MAX));
    for (const [id, [{ lease }, order]] of orders) {
      writes.push(...update(ofOrders + id, keys.get(ofOrders + id), order, lease));
    }
    const expected = [
      [planKey, storedPlan?.modRevision ?? 0],
      [standingsKey, storedStandings?.modRevision ?? 0],
    ] as const;
    const change = writes.length === 0 ? undefined : { expected, quiet, writes };
    return { change, wake: wakeAt === undefined ? undefined : { steady: wakeAt } };
  }

  for (const offer of invalid) refuse(offer, offer.refused);
  if (!isManaged) remainders.note(folder, undefined);
  if (!isManaged && !wasManaged) return done();
  const plan = storedPlan && planOf(storedPlan.value);
  const foreign = storedPlan && !plan ? planKey : storedStandings && !wasManaged && standingsKey;
  if (foreign) {
    const key = quotedKey(foreign);
    const why = `${key} was not written for a group. Delete it, or rename the group.`;
    for (const offer of offers) refuse(offer, why);
    return done();
  }

  // The plan's number stands for as long as a live instance has it.
  const counts = offers.map(({ partitions }) => partitions);
  const partitions = counts.find((count) => count === plan?.partitions) ?? counts[0];
  const isRecounted = plan !== undefined && isManaged && plan.partitions !== partitions;
  const members: Offer<GroupTerms>[] = [];
  for (const offer of offers) {
    const why =
      `Group ${quotedKey(nameOf(folder))} has live instances with ${partitions} partitions, not ` +
      `${offer.partitions}. Use the same number. To change it, first stop all of them.`;
    if (offer.partitions !== partitions) refuse(offer, why);
    else if (isManaged) members.push(offer);
  }
  if (isRecounted) {
    // Partition 6 of 64 has the data of 70 of 128, so all work on the old ones must have ended.
    const locks = partitionsPrefix(nameOf(folder));
    if (hasLock(keys, locks) && !hasReached(now + RECOUNT_MS)) return done();
    quiet.push(locks);
  }

  const standings = standingsOf(isRecounted || !plan ? undefined : storedStandings);
  const shareOf = (id: string): number[] => [...((!isRecounted && plan?.shares.get(id)) || [])];
  const ids = new Set(members.map(({ id }) => id));
  if (standings.warmUp && now >= standings.warmUp.until) standings.warmUp = undefined;
  const gone = [...standings.instances].filter(([id]) => !ids.has(id));
  for (const [id, standing] of gone) {
    standings.instances.delete(id);
    depart(standings, standing, shareOf(id), expired?.has(id) === true, now);
  }
  const distrusted = gone.flatMap(([id, dead]) =>
    expired?.has(id) ? distrustAfter(standings, dead, now) : [],
  );
  const unread = keys.under(ofReports).filter(({ key }) => !ids.has(idAfter(ofReports, key)));
  for (const { key } of unread.slice(0, DELETES_MAX)) writes.push({ key, text: undefined });
  const instances = members.map((offer): Instance => {
    const share = distrusted.includes(offer.id) ? [] : shareOf(offer.id);
    const standing = standings.instances.get(offer.id) ?? newStanding(offer, share.length > 0, now);
    standings.instances.set(offer.id, standing);
    const isDrained = drains.some((drain) => isDrainedBy(drain, folder, offer));
    if (isDrained) keepSeat(standings, standing, share, 0, now);
    const report = cache.read(keys.get(ofReports + offer.id));
    return { offer, standing, share, isDrained, report };
  });
  limitSeats(standings);
  for (const [instance, seat] of standings.seats) {
    const isAwaited = now < seat.reservedUntil;
    if (isAwaited && drains.some((drain) => isDrainedBy(drain, folder, { owner: '', instance }))) {
      seat.reservedUntil = now;
    }
  }

  if (isManaged) {
    const at = { now, hasReached };
    judgeWork(partitions!, instances, at);
    for (const instance of instances) climb(standings, instance, at);
    const extrasOf = (owner: string): number => remainders.of(owner, folder);
    const larger = replan(partitions!, instances, standings, extrasOf, at);
    remainders.note(
      folder,
      larger.map(({ offer }) => offer.owner),
    );
    const shares = Object.fromEntries(instances.map(({ offer, share }) => [offer.id, share]));
    writes.push(...update(planKey, storedPlan, { partitions, shares }));
  } else {
    for (const [name, { leftAt }] of standings.seats) {
      if (hasReached(leftAt + MEMORY_MS)) standings.seats.delete(name);
    }
  }
  writes.push(...update(standingsKey, storedStandings, standingsFields(standings)));
  for (const { offer, share, standing } of instances) {
    if (offer.reports)
      orders.set(offer.id, [offer.stored, { partitions: share, ask: standing.ask }]);
  }
  return done();
}
