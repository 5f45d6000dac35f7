// An instance of a job with the library of 0.11.0. It decides by itself, under a lock of its own.
import type { Task } from '../callers/task.ts';
import { work } from './job-instance.ts';
import type { Attempt, JobLedger } from './job-ledger.ts';
import type { Hold, Process } from './process.ts';
import type { WallClocks } from './wall-clocks.ts';

interface Run {
  readonly due: number;
  readonly attempt: number;
  readonly failures: number;
  readonly outcome: string;
}

interface JobRecord {
  readonly schedule: string;
  readonly after: number;
  readonly next: number;
  readonly run?: Run | undefined;
  readonly last?: Run | undefined;
}

type Step = { waitMs: number } | { write: JobRecord } | { due: number; pauseMs: number };

export function* oldJobInstance(
  process: Process,
  ledger: JobLedger,
  every: number,
  clocks: WallClocks,
): Task {
  const { name, missed, attempts, backoff } = ledger.plan;
  const [key, schedule] = [`${name}.job/record`, `every ${every} ms`];
  const next = (after: number): number => (Math.floor(after / every) + 1) * every;
  const isStopping = (): boolean => process.isStopping;
  let [isNew, revision] = [true, 0];

  const settled = (record: JobRecord | undefined, after: number): JobRecord => {
    return { ...record, schedule, after, next: next(after) };
  };
  function stepOf(record: JobRecord | undefined): Step {
    const now = clocks.earliestMs;
    if (record === undefined) return { write: settled(record, now) };
    const { run } = record;
    if (run?.outcome === 'retrying') {
      return { due: run.due, pauseMs: backoff * 2 ** (run.failures - 1) };
    }
    if (run && run.attempt - run.failures < 10) return { due: run.due, pauseMs: 0 };
    if (run)
      return { write: { ...record, run: undefined, last: { ...run, outcome: 'abandoned' } } };
    if (isNew && record.schedule !== schedule) {
      return { write: settled(record, Math.max(record.after, Math.min(now, record.next - 1))) };
    }
    const first = next(record.after);
    if (first > now) return { waitMs: Math.min(first - now, 60_000) };
    return { due: missed === 'all' ? first : next(now) - every, pauseMs: 0 };
  }
  function* read(): Task<JobRecord | undefined> {
    const entry = yield* process.get(key);
    const record: JobRecord | undefined = entry && JSON.parse(entry.text);
    revision = entry?.revision ?? 0;
    if (record?.schedule === schedule) isNew = false;
    return record;
  }
  function* write(record: JobRecord): Task<boolean | undefined> {
    const written = yield* process.replace(revision, [key, record]);
    if (written) [revision, isNew] = [written, isNew && record.schedule !== schedule];
    return written === undefined ? undefined : written > 0;
  }
  function* act(hold: Hold): Task {
    const isAsked = (): boolean => isStopping() || !process.isHeld(hold);
    const before = yield* read();
    const step = stepOf(before);
    if ('pauseMs' in step && step.pauseMs > 0) yield* process.until(isAsked, step.pauseMs);
    if ('waitMs' in step || isAsked()) return;
    if ('write' in step) return void (yield* write(step.write));
    const { due } = step;
    const { attempt: count = 0, failures = 0 } = before!.run ?? {};
    const start = { owner: process.owner, token: hold.token, startedAt: clocks.earliestMs };
    const run = { due, ...start, attempt: count + 1, failures, outcome: 'running' };
    const record = { ...settled(before, due), run };
    const attempt: Attempt = { due, process, hold, givenAt: 0 };
    ledger.announce(attempt);
    if (!(yield* write(record)) || isAsked()) return;
    const outcome = yield* work(ledger, attempt, isAsked);
    if (outcome === 'stopped' || outcome === 'lost') return;
    const last = { ...run, failures: failures + Number(outcome === 'failed'), outcome };
    const isRetried = outcome === 'failed' && last.failures < attempts;
    const ended = isRetried ? { run: { ...last, outcome: 'retrying' } } : { run: undefined, last };
    const isTaken = yield* write({ ...record, ...ended });
    if (isTaken === false && process.isHeld(hold)) ledger.refusedUnderHold(attempt);
    ledger.end(attempt, isTaken);
  }

  while (!isStopping()) {
    const step = stepOf(yield* read());
    if ('waitMs' in step) {
      yield* process.until(isStopping, step.waitMs);
      continue;
    }
    const hold = yield* process.hold(`${name}.job/run`, isStopping);
    if (hold === undefined) continue;
    yield* act(hold);
    yield* process.release(hold);
  }
}
