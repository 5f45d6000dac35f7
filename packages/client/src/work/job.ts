// A scheduled job. For each order, the instance takes the job's lock, works and reports.
import type { JobOptions, JobWork } from '../api.ts';
import { Trigger } from '../async/trigger.ts';
import { onAbort, waitFor } from '../async/wait.ts';
import { LockLostError, RefusedError } from '../errors.ts';
import { modifiedAt, QUEUE_TXN, TXN } from '../etcd.ts';
import { PIPELINED_BYTES_MAX } from '../queue/place.ts';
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
  async function end(
    revision: number,
    token: number,
    { outcome, result }: Ending,
  ): Promise<boolean> {
    if (outcome === 'failed') worker.warn(`failed in ${what()}`, result);
    const error = outcome === 'failed' ? messageOf(result).slice(0, ERROR_LENGTH_MAX) : undefined;
    const { exitCode, output } = (result as Detailed)?.[RUN_DETAILS] ?? {};
    const fields = { outcome, token, error, exitCode, output: output?.slice(-OUTPUT_LENGTH_MAX) };
    return (await report(worker, revision, fields)) !== undefined;
  }
  const unwanted = new Trigger();
  const cleanups = [order.outdated, offer.stopping].map((one) =>
    onAbort(one, () => unwanted.abort()),
  );
  let hold: KeyHold | undefined;
  let [hasBegun, hasReported] = [false, false];
  try {
    const held = await worker.lock(worker.name, unwanted);
    hold = held;
    cleanups.push(stepDownOn(order.outdated, held), stepDownOn(worker.stop, held));
    onLoss(held, (error) => worker.warn(`has lost its hold in ${what()}`, error));
    await held.run(async ({ token }) => {
      hasBegun = true;
      const running = { outcome: 'running', token, lock: held.key };
      const begun = await report(worker, order.revision, running);
      if (begun === undefined) return;
      hasReported = await end(begun, token, await attempt(held, offer, () => work(held, run)));
    });
  } catch (error) {
    if (hold === undefined && unwanted.aborted) return false;
    if (hold === undefined && error instanceof RefusedError) {
      return await end(order.revision, 0, { outcome: 'failed', result: error });
    }
    if (!(error instanceof LockLostError)) throw error;
    // Without a report, a lone instance would keep this order, and never take it up again.
    if (!hasBegun && !unwanted.aborted) return await end(order.revision, 0, { outcome: 'lost' });
  } finally {
    for (const cleanup of cleanups) cleanup();
  }
  return hasReported;
}

/** Returns the report's new revision, or undefined if the run is no longer this instance's. */
async function report(
  worker: Worker,
  revision: number,
  fields: object,
): Promise<number | undefined> {
  const key = Buffer.from(`${worker.name}.job/report`);
  const value = Buffer.from(JSON.stringify(fields));
  const method = key.length + value.length > PIPELINED_BYTES_MAX ? TXN : QUEUE_TXN;
  const compare = [modifiedAt(key, revision)];
  const request = { compare, success: [{ put: { key, value } }], failure: [{ range: { key } }] };
  const { connection } = worker.client.context;
  const reply = await worker.persist(worker.stop, () => connection.call(method, request));
  if (reply.succeeded) return reply.header.revision;
  // An attempt that got no answer may have written it.
  return reply.responses[0]!.range!.kvs.find((kv) => kv.value.equals(value))?.modRevision;
}
