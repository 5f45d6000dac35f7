import { monotonicMs } from '../../../client/deadline.ts';
import { GRACE_AFTER_LOSS_MS_MAX, Job, type Launch } from '../job/job.ts';
import { type Claim, graceOf, type Loss } from './held.ts';
import type { OwnedHold } from './locker.ts';

type JobClaim = Omit<Claim, 'endMs'>;

/** One run of the command, under one hold. */
export class HeldJob {
  readonly job: Job;
  readonly #hold: OwnedHold;
  readonly #claim: JobClaim;
  /** When the watchdog kills the command, unless it gets a later time first. */
  #killAtMs: number;

  constructor(hold: OwnedHold, launch: Launch, claim: JobClaim) {
    this.#hold = hold;
    this.#claim = claim;
    this.#killAtMs = hold.killAtMs();
    this.job = new Job(launch, claim.name, hold.owner, hold.token, this.#killAtMs, claim.say);
  }

  /** Returns the command's exit code, or undefined if it was stopped because the hold ended. */
  async run(): Promise<number | undefined> {
    const { job } = this;
    const { signal } = this.#hold;
    const { name, ttlMs, say } = this.#claim;
    const graceMs = graceOf(ttlMs);
    const isLate = (): boolean => monotonicMs() >= this.#killAtMs;
    const extend = (): void => {
      if (signal.aborted || isLate()) return;
      this.#killAtMs = this.#hold.killAtMs();
      job.allowUntil(this.#killAtMs);
    };
    extend();
    const extensions = setInterval(extend, graceMs / 4);
    const lost = new Promise<undefined>((resolve) => {
      if (signal.aborted) resolve(undefined);
      signal.addEventListener('abort', () => resolve(undefined));
    });
    const code = await Promise.race([lost, job.ended(graceMs)]);
    clearInterval(extensions);
    // After a suspension, the command's exit may be handled before the overdue timer fires.
    const isOver = code === undefined || isLate();
    if (isOver) {
      const loss = signal.reason as Loss | undefined;
      // Another contender may already hold when the key has been removed.
      const limitMs = loss?.reason === 'removed' ? GRACE_AFTER_LOSS_MS_MAX : graceMs;
      const stopped = job.stop(
        Math.min(this.#killAtMs, monotonicMs() + Math.min(graceMs, limitMs)),
      );
      say(loss?.message ?? `'${name}' is lost: this process was suspended and did not renew it`);
      await stopped;
    }
    job.dismissWatchdog();
    return isOver ? undefined : code;
  }
}
