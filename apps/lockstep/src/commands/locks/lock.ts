import { once } from 'node:events';
import { printable } from '@lockstep/model';
import { monotonicMs } from '../../client/deadline.ts';
import { EXIT_CODES } from '../../exit-code.ts';
import { type Held, WaitOver } from './hold/held.ts';
import { HeldJob } from './hold/held-job.ts';
import { Locker, type OwnedHold } from './hold/locker.ts';
import { type TargetFlags, targetOf } from './hold/target.ts';
import { catchSignals, exitCodeFor } from './job/job.ts';
import { checkProcessControl } from './job/process-tree.ts';

export interface LockFlags extends TargetFlags {
  readonly ttl: number;
  /** 0 is no limit. */
  readonly wait: number;
}

const say = (text: string): void => console.error(`lockstep lock: ${printable(text)}`);

/**
 * Takes the lock, runs the command with LOCKSTEP_TOKEN, LOCKSTEP_LOCK and LOCKSTEP_OWNER in its
 * environment, and releases the lock. When renewals fail, the command and its children are stopped
 * before the lease can have ended. Returns the exit code.
 */
export async function runLocked(
  name: string,
  command: readonly string[],
  flags: LockFlags,
): Promise<number> {
  if (command.length > 0) checkProcessControl();
  try {
    return await holdAndRun(name, command, flags);
  } catch (error) {
    if (!(error instanceof WaitOver)) throw error;
    const within = `within ${flags.wait} ms`;
    if (error.message === '') say(`'${name}' was not free ${within}`);
    else say(`'${name}' could not be acquired ${within}: ${error.message}`);
    return EXIT_CODES.timedOut.code;
  }
}

async function holdAndRun(
  name: string,
  command: readonly string[],
  flags: LockFlags,
): Promise<number> {
  const endMs = monotonicMs() + (flags.wait || Number.POSITIVE_INFINITY);
  const claim = { name, ttlMs: flags.ttl, endMs, say };
  const locker = await Locker.open(claim, await targetOf(flags, 'redis'));
  const interruption = new AbortController();
  const { signal } = interruption;
  let running: HeldJob | undefined;
  let hold: OwnedHold | undefined;
  catchSignals(say, (caught) =>
    running ? running.job.forward(caught) : interruption.abort(caught),
  );
  try {
    hold = await locker.take(signal);
    if (command.length === 0) return await keep(name, hold, signal);
    running = new HeldJob(hold, { command }, claim);
    return (await running.run()) ?? EXIT_CODES.lost.code;
  } catch (error) {
    if (signal.aborted) return exitCodeFor(signal.reason);
    throw error;
  } finally {
    await hold?.release();
    await locker.close();
  }
}

async function keep(name: string, hold: Held, interrupted: AbortSignal): Promise<number> {
  const { token, signal } = hold;
  console.log(`holding '${printable(name)}' with token ${token}; Ctrl-C releases it`);
  await Promise.race([signal, interrupted].map((one) => one.aborted || once(one, 'abort')));
  if (!signal.aborted) return EXIT_CODES.success.code;
  say(signal.reason.message);
  return EXIT_CODES.lost.code;
}
