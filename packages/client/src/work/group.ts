// Shared work. The instance serves the partitions of its order. Only their locks exclude.
import type { GroupOptions, PartitionWork } from '../api.ts';
import { clock } from '../async/clock.ts';
import { type Signal, Trigger } from '../async/trigger.ts';
import { type Cleanup, onAbort, waitFor } from '../async/wait.ts';
import type { KeyHold } from '../recipes/hold.ts';
import { attempt, type Ending, onLoss, stepDownOn } from './attempt.ts';
import { GroupReport } from './group-report.ts';
import { PAUSE_MS, type WorkClient, Worker } from './worker.ts';

/** The longest pause after a failure. Work that lasts this long no longer counts as failing. */
const STEADY_MS = 30_000;

export async function share(
  client: WorkClient,
  name: string,
  options: GroupOptions,
  work: PartitionWork,
): Promise<void> {
  const worker = new Worker(client, 'Group', name, options, ['partitions', 'value', 'instance']);
  const wanted = new Map<number, Trigger>();
  /** Also of partitions that are no longer wanted, until their work has ended. */
  const tasks = new Map<number, Promise<unknown>>();
  const hanging = new Set<number>();
  let newestReport: GroupReport | undefined;

  /** Work that outlasts its hold by a TTL keeps this instance from the partition. */
  function watchForHang(partition: number, hold: KeyHold): Cleanup {
    let timer: ReturnType<typeof clock.setTimeout> | undefined;
    const stopListening = onAbort(hold.signal, () => {
      timer = clock.setTimeout(() => {
        hanging.add(partition);
        if (wanted.has(partition)) newestReport?.hangs(partition);
      }, worker.claim.ttlMs);
    });
    return () => {
      stopListening();
      clock.clearTimeout(timer);
      if (hanging.delete(partition)) newestReport?.forget(partition);
    };
  }

  async function serve(
    partition: number,
    stop: Signal,
    offer: KeyHold,
    report: GroupReport,
  ): Promise<void> {
    for (let failures = 0; ;) {
      const recover = (): void => {
        failures = 0;
        report.forget(partition);
      };
      const { outcome, result } = await worker.lock(`${name}.partition/${partition}`, stop).then(
        async (hold) => {
          const stopListening = stepDownOn(stop, hold);
          const timer = failures > 0 ? clock.setTimeout(recover, STEADY_MS) : undefined;
          // The loss of the offer is logged once, for all its partitions.
          onLoss(hold, (why) => offer.signal.aborted || worker.warn('has lost a partition', why));
          const stopWatching = watchForHang(partition, hold);
          const ending = await attempt(hold, offer, () => work(hold, partition));
          stopWatching();
          clock.clearTimeout(timer);
          stopListening();
          await hold.release();
          return ending;
        },
        (result): Ending => ({ outcome: 'failed', result }),
      );
      if (stop.aborted || worker.stop.aborted) return;
      if (outcome === 'succeeded') recover();
      if (outcome === 'failed') {
        worker.warn(`failed in partition ${partition}, and will try again`, result);
        report.failed(partition, ++failures, result);
      }
      const pauseMs = Math.min(PAUSE_MS * 2 ** Math.max(0, failures - 1), STEADY_MS);
      await waitFor(pauseMs, stop).catch(() => undefined);
    }
  }

  /** Starts and stops only what differs. */
  function keep(partitions: readonly number[], offer: KeyHold, report: GroupReport): void {
    const added = new Set(partitions);
    for (const [partition, stop] of wanted) {
      if (added.delete(partition)) continue;
      wanted.delete(partition);
      report.forget(partition);
      stop.abort();
    }
    for (const partition of added) {
      if (hanging.has(partition)) report.hangs(partition);
      const stop = new Trigger();
      const task: Promise<unknown> = Promise.resolve(tasks.get(partition))
        .then(() => serve(partition, stop, offer, report))
        .finally(() => tasks.get(partition) === task && tasks.delete(partition));
      wanted.set(partition, stop);
      tasks.set(partition, task);
    }
  }

  await worker
    .run<{ partitions: number[]; ask: number }>(async ({ id, hold, orders }) => {
      const report = new GroupReport(worker, hold, id);
      newestReport = report;
      try {
        for await (const { fields } of orders) {
          if (fields) report.answer(fields.ask);
          keep(fields?.partitions ?? [], hold, report);
        }
      } finally {
        keep([], hold, report);
      }
    })
    .finally(() => Promise.all(tasks.values()));
}
