// A scheduled job. Every instance sleeps by its own clock, and the record decides under the lock.
import { inspect } from 'node:util';
import type { JobOptions, JobWork } from '../api.ts';
import { checkMs } from '../arguments.ts';
import { onAbort, waitFor } from '../async/wait.ts';
import { ConflictError, LockLostError } from '../errors.ts';
import type { KeyHold } from '../recipes/hold.ts';
import { type Host, isWhole, persist } from './host.ts';
import { ended, type Job, type JobRecord, recordOf, started, stepOf } from './job-record.ts';
import { scheduleOf } from './schedule.ts';

export const JOB_OPTIONS = ['every', 'cron', 'timeZone', 'missed', 'attempts', 'backoff'];
/** The wall clock can jump and the record can change, so no sleep is longer. */
const SLEEP_MS_MAX = 60_000;
const SKEW_MS_MAX = 3_600_000;

export function jobOf(options: JobOptions): Job {
  const { missed = 'latest', attempts = 5, backoff = 5000 } = options;
  if (!['latest', 'all', 'none'].includes(missed)) {
    throw new RangeError(`missed must be 'latest', 'all' or 'none', not ${inspect(missed)}`);
  }
  if (!isWhole(attempts) || attempts < 1) {
    throw new RangeError(`attempts must be a whole number, 1 or more, not ${inspect(attempts)}`);
  }
  return {
    schedule: scheduleOf(options),
    missed,
    attempts,
    backoffMs: checkMs('backoff', backoff, 0),
  };
}

export class ScheduledJob {
  readonly #host: Host;
  readonly #job: Job;
  readonly #work: JobWork;
  readonly #lock: string;
  readonly #key: string;
  #isNew = true;
  /** As last read or written. Each write expects it. */
  #revision = 0;

  constructor(host: Host, name: string, job: Job, work: JobWork) {
    this.#host = host;
    this.#job = job;
    this.#work = work;
    this.#lock = `${name}.job/run`;
    this.#key = `${name}.job/record`;
  }

  /** Ends only with an error, which after `stop` is its reason. */
  async run(): Promise<never> {
    const host = this.#host;
    const { stop, terms } = host;
    for (;;) {
      const record = await this.#read(stop);
      const step = stepOf(this.#job, record, Date.now(), this.#isNew);
      if (step.kind === 'wait') {
        if (record!.after > Date.now() + SKEW_MS_MAX) this.#warnOfClock(record!.after);
        await waitFor(Math.min(step.until - Date.now(), SLEEP_MS_MAX), stop);
        continue;
      }
      const take = (): Promise<KeyHold> => host.hold(this.#lock, { ...terms, signal: stop });
      const hold = await persist(host, stop, take);
      const stopListening = onAbort(stop, () => hold.on('step-down', 'step-down'));
      await hold
        .run(() => this.#act(hold))
        .finally(stopListening)
        .catch((error) => {
          if (!(error instanceof LockLostError)) throw error;
        });
    }
  }

  async #act(hold: KeyHold): Promise<void> {
    const { stopping, token } = hold;
    const before = await this.#read(stopping);
    const step = stepOf(this.#job, before, Date.now(), this.#isNew);
    if (step.kind === 'wait') return;
    if (step.kind === 'run' && step.pauseMs > 0) await waitFor(step.pauseMs, stopping);
    hold.stopping.throwIfAborted();
    if (step.kind === 'write') {
      await this.#write(step.record, stopping);
      return;
    }
    const start = { due: step.due, owner: this.#host.terms.owner, token, startedAt: Date.now() };
    const record = started(this.#job, before!, start);
    if (!(await this.#write(record, stopping))) return;
    const hasFailed = await this.#attempt(hold, new Date(step.due), record.run!.attempt);
    // The work was done under the hold. That stays true if an outage now ends the hold.
    await this.#write(ended(this.#job, record, hasFailed, Date.now()), this.#host.stop);
  }

  /** Returns whether the work failed. Throws if it was interrupted, which is no failure. */
  async #attempt(hold: KeyHold, due: Date, attempt: number): Promise<boolean> {
    // Work that returned at once on this signal would be recorded as done.
    hold.stopping.throwIfAborted();
    try {
      await this.#work(hold, { due, attempt });
    } catch (error) {
      hold.stopping.throwIfAborted();
      const count = `attempt ${attempt} for ${due.toISOString()}`;
      this.#host.warn(`failed in ${count}`, error);
      return true;
    }
    try {
      hold.assertHeld();
    } catch (error) {
      // Work that has released its own hold was not interrupted.
      if ((error as LockLostError).reason !== 'released') throw error;
    }
    return false;
  }

  async #read(signal: AbortSignal): Promise<JobRecord | undefined> {
    const host = this.#host;
    const entry = await persist(host, signal, () => host.keys.entry(this.#key, { signal }));
    this.#revision = entry?.revision ?? 0;
    return entry === null ? undefined : this.#seen(recordOf(entry));
  }

  #seen(record: JobRecord): JobRecord {
    if (record.schedule === this.#job.schedule.text) this.#isNew = false;
    return record;
  }

  /** Returns false if someone else has changed the record. */
  #write(record: JobRecord, stop: AbortSignal): Promise<boolean> {
    const [host, text] = [this.#host, JSON.stringify(record)];
    return persist(host, stop, async () => {
      try {
        this.#revision = await host.keys.put(this.#key, text, { ifRevision: this.#revision });
      } catch (error) {
        if (!(error instanceof ConflictError)) throw error;
        // An attempt that got no answer may have written it.
        const found = await host.keys.entry(this.#key);
        if (found?.value.toString() !== text) return false;
        this.#revision = found.revision;
      }
      this.#seen(record);
      return true;
    });
  }

  #warnOfClock(after: number): void {
    this.#host.warn(
      `is recorded as done until ${new Date(after).toISOString()}, so a clock is or was wrong. ` +
        `Once it is right, delete the key ${JSON.stringify(this.#key)}`,
    );
  }
}
