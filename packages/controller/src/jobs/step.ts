// One step of a job: from its keys and the time to one transaction.
import { type ByteString, quotedKey } from '@lockstep/model';
import { jobControlFields, jobControlOf, NO_CONTROL } from '../formats/job-control.ts';
import { addToHistory, deleteHistory } from '../formats/job-history.ts';
import { type JobRecord, jobRecordFields, jobRecordOf } from '../formats/job-record.ts';
import { jobReportOf } from '../formats/job-report.ts';
import { update } from '../formats/json.ts';
import { type Drain, type Folder, isDrainedBy, PART } from '../formats/keys.ts';
import { deleteOrders, jobTermsOf, type Offer, offersIn } from '../formats/offers.ts';
import type { Keys, Now, Step, Stored, Write } from '../store.ts';
import { dueAt, type Schedule, unionOf } from '../time/schedule.ts';
import { cancelRun, readReport, superviseAttempt } from './attempts.ts';
import type { Reported } from './backlog.ts';
import { adoptSchedule, resetJob, skipRestoredTimes } from './calendar.ts';
import type { Draft } from './draft.ts';
import type { Fleet } from './fleet.ts';
import { giveRun, reviewOrder } from './giving.ts';
import { type Stopping, stoppingWork } from './stopping.ts';

export interface JobStep extends Step {
  /** Step again when this key changes. */
  readonly lock?: ByteString | undefined;
  /** See `Draft`. */
  readonly awaited?: string | undefined;
}

type Refused = Offer<{ readonly refused: string }>;

function firstRecord(schedule: Schedule, after: number): JobRecord {
  const { time: next, reading } = dueAt(schedule, schedule.next(after));
  return { schedule: schedule.text, after, next, reading };
}

/** Tells these instances why they are refused, and deletes all other orders but `kept`. */
function orderWrites(
  keys: Keys,
  folder: Folder,
  orders: readonly Stored[],
  refused: readonly Refused[],
  stopping?: Stopping,
  kept?: string,
): Write[] {
  const keyOf = (id: string): ByteString => folder + PART.jobOrders + id;
  const wanted = new Set([...refused.map(({ id }) => keyOf(id)), kept && keyOf(kept)]);
  return [
    ...deleteOrders(orders.filter(({ key }) => !wanted.has(key) && key !== stopping?.key)),
    ...(stopping?.writes ?? []),
    ...refused.flatMap(({ id, refused, stored }) =>
      update(keyOf(id), keys.get(keyOf(id)), { refused }, stored.lease),
    ),
  ];
}

/**
 * A library of 0.11.0 may queue after an order, but before that instance takes its lock. It would
 * run next, with a lower token, and a fence would refuse it. Without its key, it queues again.
 */
function overtakenIn(queue: readonly Stored[], order: Stored, report: Stored): Stored[] {
  const token = Math.min(jobReportOf(report).token, report.modRevision);
  return queue.filter(({ createRevision: at }) => at > order.createRevision && at < token);
}

export function stepJob(
  keys: Keys,
  folder: Folder,
  now: Now,
  fleet: Fleet,
  drains: readonly Drain[],
  reported: Reported | undefined,
): JobStep {
  const own = [PART.record, PART.report, PART.control].map((part) => folder + part);
  const [recordKey, reportKey, controlKey] = own as [ByteString, ByteString, ByteString];
  const [stored, report, control] = own.map((key) => keys.get(key));
  const expected = own.map((key) => [key, keys.get(key)?.modRevision ?? 0] as const);
  const stepOf = (writes: Write[], quiet: ByteString[] = []): Step =>
    writes.length === 0 ? {} : { change: { expected, quiet, writes } };

  const { valid: offers, invalid } = offersIn(keys, folder, jobTermsOf);
  const queue = keys.under(folder + PART.queue).filter(({ lease }) => lease !== 0n);
  const orders = queue.filter(({ key }) => key.startsWith(folder + PART.jobOrders));
  const schedule = offers.length > 0 ? unionOf(offers.map((one) => one.schedule)) : undefined;
  const asked = jobControlOf(control);
  const before = stored ? jobRecordOf(stored.value) : schedule && firstRecord(schedule, now.wall);
  fleet.note(folder, undefined);

  if (before === undefined) {
    const refused = `${quotedKey(recordKey)} is no job's record. Delete it, or rename the job.`;
    const all = [...invalid, ...offers.map((offer) => ({ ...offer, refused }))];
    const writes = orderWrites(keys, folder, orders, all);
    // The job was retired by the deletion of its record.
    if (stored === undefined) writes.push(...deleteHistory(keys, folder));
    if (stored === undefined && asked) writes.push({ key: controlKey, text: undefined });
    return stepOf(writes);
  }

  const instance = before.run?.instance;
  const ordered = instance ? keys.get(folder + PART.jobOrders + instance) : undefined;
  const draft: Draft = {
    folder,
    keys,
    now,
    fleet,
    offers,
    available: offers.filter((offer) => !drains.some((one) => isDrainedBy(one, folder, offer))),
    reported,
    record: before,
    control: asked ?? NO_CONTROL,
    report: report && jobReportOf(report),
    order: ordered && 'kept',
    wake: {},
  };
  const isRestored = stored !== undefined && stored.modRevision <= keys.restoredRevision;
  // A library of 0.11.0 holds the job's former lock, or waits for it.
  const hasRival = queue.length > orders.length;
  const isRivalsRun = instance === undefined && hasRival;
  if (!isRestored && instance === undefined && !asked && (hasRival || schedule === undefined)) {
    const stopping = stoppingWork(keys, folder, orders, hasRival);
    const writes = orderWrites(keys, folder, orders, invalid, stopping);
    return { ...stepOf(writes, stopping && [folder + PART.queue]), lock: stopping?.lock };
  }

  const working = draft.report?.outcome === 'running' ? draft.report.lock : undefined;
  readReport(draft);
  if (isRestored) skipRestoredTimes(draft);
  if (!isRivalsRun) {
    resetJob(draft);
    cancelRun(draft);
    superviseAttempt(draft);
  }
  const withdrawn =
    ordered && working && !draft.order ? { order: ordered, lock: working } : undefined;
  const stopping = stoppingWork(keys, folder, orders, hasRival, withdrawn);
  if (schedule && !hasRival) adoptSchedule(draft, schedule);
  const shunned = reviewOrder(draft, schedule);
  if (schedule && !hasRival) giveRun(draft, schedule, shunned);

  const { record, order, ended, wake, lock = stopping?.lock } = draft;
  const { run } = record;
  const writes = orderWrites(keys, folder, orders, invalid, stopping, order && run?.instance);
  if (hasRival && ordered && report) {
    const rivals = queue.filter((one) => !orders.includes(one));
    writes.push(
      ...overtakenIn(rivals, ordered, report).map(({ key }) => ({ key, text: undefined })),
    );
    // Once the order has gone, the first of them may hold.
    expected.push([ordered.key, ordered.modRevision]);
  }
  // Even an unchanged record is written after a restore, so that only one gap is skipped.
  if (record !== before || stored === undefined) {
    writes.push(...update(recordKey, isRestored ? undefined : stored, jobRecordFields(record)));
  }
  if (asked) writes.push(...update(controlKey, control, jobControlFields(draft.control)));
  if (ended) writes.push(...addToHistory(keys, folder, ended));
  if (order) fleet.note(folder, run!.owner);
  // A library of 0.11.0 reads only the record, so beside one each report is recorded at once.
  const isUsual = !hasRival && !stopping && !asked;
  const rest = { wake, lock, awaited: isUsual ? draft.awaited : undefined };
  if (typeof order !== 'object') {
    if (report && !draft.report) writes.push({ key: reportKey, text: undefined });
    const isFinal = isUsual && run === undefined && wake.wall !== undefined;
    return { ...stepOf(writes, stopping && [folder + PART.queue]), ...rest, isFinal };
  }
  // Both keys get one revision, which the instance then expects of the report.
  const given = { due: run!.due, attempt: run!.attempt + 1 };
  writes.push(...update(folder + PART.jobOrders + order.id, undefined, given, order.stored.lease));
  writes.push(...update(reportKey, undefined, { outcome: 'given' }));
  expected.push([order.stored.key, order.stored.modRevision]);
  return { ...stepOf(writes, [folder + PART.queue]), ...rest, isFinal: isUsual };
}
