import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import type { Hold, JobOptions, JobRun } from '@lockstep/client';
import { LockstepError, printable } from '@lockstep/model';
import { createClientWith, type EtcdFlags } from '../../client/etcd-client.ts';
import { EXIT_CODES } from '../../exit-code.ts';
import { heldOf } from './hold/etcd-hold.ts';
import { marginOf } from './hold/held.ts';
import { HeldJob } from './hold/held-job.ts';
import { catchSignals, exitCodeFor } from './job/job.ts';
import { checkProcessControl } from './job/process-tree.ts';

export interface ScheduleFlags extends EtcdFlags, Omit<JobOptions, 'signal' | 'margin' | 'owner'> {
  readonly ttl: number;
}

/** After a signal the lock is kept until the command has exited, as in `lockstep lock`. */
const GRACE_MS = 2 ** 31 - 1;

const say = (text: string): void => console.error(`lockstep schedule: ${printable(text)}`);

/** Runs the command at its due times until a signal comes. Returns the exit code. */
export async function runScheduled(
  name: string,
  command: readonly string[],
  flags: ScheduleFlags,
): Promise<number> {
  const { every, cron, timeZone, missed, attempts, backoff, ttl } = flags;
  if (every === undefined && (cron === undefined || timeZone === undefined)) {
    const why = 'give --every, or --cron with a --time-zone such as Europe/Berlin';
    throw new LockstepError('INVALID_OPTION', 'the schedule', 'none', why);
  }
  checkProcessControl();
  const client = createClientWith(flags, GRACE_MS);
  // Its reason is the exit code.
  const stop = new AbortController();
  let running: HeldJob | undefined;
  catchSignals((caught) => {
    running?.job.forward(caught);
    if (running?.job.wasAskedToStop !== false) stop.abort(exitCodeFor(caught));
  });
  process.removeAllListeners('warning').on('warning', ({ message }) => say(message));

  async function work(hold: Hold, { due, attempt }: JobRun): Promise<void> {
    say(`running '${name}' for ${due.toISOString()} with token ${hold.token}`);
    process.env.LOCKSTEP_DUE = due.toISOString();
    process.env.LOCKSTEP_ATTEMPT = String(attempt);
    const owner = `${hostname()}:${process.pid}:${randomUUID()}`;
    const claim = { name, ttlMs: ttl, say };
    running = new HeldJob({ ...heldOf(hold, ttl), owner }, command, claim);
    const code = await running.run();
    // Another machine may have the program, so this one leaves, and the run has not failed.
    if (!running.job.hasStarted) stop.abort(code);
    running = undefined;
    if (code === undefined) await hold.release();
    if (code !== EXIT_CODES.success.code) throw new Error(`the command exited with ${code}`);
  }

  const schedule = { every, cron, timeZone, missed, attempts, backoff };
  try {
    await client.schedule(
      name,
      { ...schedule, ttl, margin: marginOf(ttl), signal: stop.signal },
      work,
    );
    return stop.signal.reason;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw new LockstepError('INVALID_OPTION', 'the schedule', `of '${name}'`, error.message);
  } finally {
    await client.close();
  }
}
