// A scheduled job. For each order, the instance takes the job's lock, works and reports.
import type { JobOptions, JobWork } from '../api.ts';
import { Trigger } from '../async/trigger.ts';
import { onAbort, waitFor } from '../async/wait.ts';
import { LockLostError, RefusedError } from '../errors.ts';
import type { Release } from '../queue/place.ts';
import type { KeyHold } from '../recipes/hold.ts';
import {
  attempt,
  type Ending,
  ERROR_LENGTH_MAX,
  messageOf,
  onLoss,
  stepDownOn,
} from './attempt.ts';
import type { Order } from './offer.ts';
import { RunReport } from './run-report.ts';
import { type WorkClient, Worker } from './worker.ts';

/**
 * For the `lockstep` command only. What a job's work returns or throws may have this property, as
 * `{ exitCode?: number, output?: string }`, which then goes into the job's history.
 */
export const RUN_DETAILS: unique symbol = Symbol('details of a run');

const OFFERED = ['every', 'cron', 'timeZone', 'missed', 'attempts', 'backoff', 'timeLimit'];
const OUTPUT_LENGTH_MAX = 4096;
/** After its report, an instance keeps its offer until the end is recorded, at most this long. */
const RECORD_MS = 3000;
/** A join has reported the start, and has then led to no hold. That must not count as a loss. */
const GIVEN_BACK: Ending = { outcome: 'stopped' };

type Run = { readonly due: number; readonly attempt: number };
type Detailed = { readonly [RUN_DETAILS]?: { exitCode?: number; output?: string } } | undefined;

export function schedule(
  client: WorkClient,
  name: string,
  options: JobOptions,
  work: JobWork,
): Promise<void> {
  const worker = new Worker(client, 'Job', name, options, OFFERED);
  return worker.run<Run>(async ({ hold, orders }) => {
    for await (const order of orders) {
      if (order.fields === undefined || !(await obey(worker, hold, order, work))) continue;
      await waitFor(RECORD_MS, order.outdated).catch(() => undefined);
    }
  });
}

/** Returns whether it has reported an end. */
async function obey(
  worker: Worker,
  offer: KeyHold,
  order: Order<Run>,
  work: JobWork,
): Promise<boolean> {
  const run = { due: new Date(order.fields!.due), attempt: order.fields!.attempt };
  const what = (): string => `attempt ${run.attempt} for ${run.due.toISOString()}`;
  const report = new RunReport(worker, order.revision);
  async function end(
    token: number,
    { outcome, result }: Ending,
    release?: Release,
  ): Promise<boolean> {
    if (outcome === 'failed') worker.warn(`failed in ${what()}`, result);
    const error = outcome === 'failed' ? messageOf(result).slice(0, ERROR_LENGTH_MAX) : undefined;
    const { exitCode, output } = (result as Detailed)?.[RUN_DETAILS] ?? {};
    const fields = { outcome, token, error, exitCode, output: output?.slice(-OUTPUT_LENGTH_MAX) };
    return await report.write(fields, release);
  }
  const unwanted = new Trigger();
  const cleanups = [order.outdated, offer.stopping].map((one) =>
    onAbort(one, () => unwanted.abort()),
  );
  let hold: KeyHold | undefined;
  let [hasBegun, hasReported] = [false, false];
  try {
    const held = await worker.lock(worker.name, unwanted, report);
    hold = held;
    cleanups.push(stepDownOn(order.outdated, held), stepDownOn(worker.stop, held));
    onLoss(held, (error) => worker.warn(`has lost its hold in ${what()}`, error));
    await held.run(async ({ token }) => {
      hasBegun = true;
      if (!report.isStartedBy(held)) {
        if (await report.hasStart()) {
          hasReported = await end(0, GIVEN_BACK);
          return;
        }
        if (!(await report.write({ outcome: 'running', token, lock: held.key }))) return;
      }
      const ending = await attempt(held, offer, () => work(held, run));
      hasReported = await held.releaseWith((release) => end(token, ending, release));
    });
  } catch (error) {
    if (!hasBegun && (await report.hasStart())) return await end(0, GIVEN_BACK);
    if (hold === undefined && unwanted.aborted) return false;
    if (hold === undefined && error instanceof RefusedError) {
      return await end(0, { outcome: 'failed', result: error });
    }
    if (!(error instanceof LockLostError)) throw error;
    // Without a report, a lone instance would keep this order, and never take it up again.
    if (!hasBegun && !unwanted.aborted) return await end(0, { outcome: 'lost' });
  } finally {
    for (const cleanup of cleanups) cleanup();
  }
  return hasReported;
}
