// `lockstep lock --endpoints`: the lock that `@lockstep/client` and etcd's recipe take.
import { once } from 'node:events';
import { type Hold, LockBusyError, UnreachableError } from '@lockstep/client';
import { printable } from '@lockstep/model';
import { connectWith, type EtcdFlags } from '../../../client/etcd-client.ts';
import { EXIT_CODES } from '../../../exit-code.ts';
import { catchSignals, exitCodeFor } from '../job/job.ts';
import { checkProcessControl } from '../job/process-tree.ts';
import { reportFailedReleases } from './failed-release.ts';
import { HeldJob, marginOf } from './held-job.ts';

/** Each lasts for the client's timeout. Together they match the Redis lock's 30 s. */
const OUTAGES_MAX = 3;

const say = (text: string): void => console.error(`lockstep lock: ${printable(text)}`);

/** Returns the exit code. A `wait` of 0 is no limit. */
export async function runUnderEtcdLock(
  name: string,
  command: readonly string[],
  { ttl, wait, ...flags }: EtcdFlags & { readonly ttl: number; readonly wait: number },
): Promise<number> {
  if (command.length > 0) checkProcessControl();
  const client = await connectWith(flags);
  reportFailedReleases(ttl, say);
  const interruption = new AbortController();
  const { signal } = interruption;
  let running: HeldJob | undefined;
  let hold: Hold | undefined;
  catchSignals((caught) => (running ? running.job.forward(caught) : interruption.abort(caught)));
  try {
    const options = { ttl, margin: marginOf(ttl), signal };
    hold = await acquire(wait || Infinity, (wait) => client.lock(name, { ...options, wait }));
    if (command.length === 0) return await keep(hold, signal);
    running = new HeldJob(hold, command, ttl, say);
    return (await running.run()) ?? EXIT_CODES.lost.code;
  } catch (error) {
    if (signal.aborted) return exitCodeFor(signal.reason);
    if (!(error instanceof LockBusyError)) throw error;
    say(`'${name}' was not free within ${wait} ms`);
    return EXIT_CODES.timedOut.code;
  } finally {
    await hold?.release();
    await client.close();
  }
}

async function acquire(waitMs: number, lock: (waitMs: number) => Promise<Hold>): Promise<Hold> {
  const endMs = performance.now() + waitMs;
  for (let outages = 1; ; outages++) {
    try {
      return await lock(Math.max(1, Math.ceil(endMs - performance.now())));
    } catch (error) {
      const hasTime = outages < OUTAGES_MAX && performance.now() < endMs;
      if (!(error instanceof UnreachableError && hasTime)) throw error;
    }
  }
}

async function keep({ name, token, signal }: Hold, interrupted: AbortSignal): Promise<number> {
  console.log(`holding '${printable(name)}' with token ${token}; Ctrl-C releases it`);
  await Promise.race([signal, interrupted].map((one) => one.aborted || once(one, 'abort')));
  if (!signal.aborted) return EXIT_CODES.success.code;
  say(signal.reason.message);
  return EXIT_CODES.lost.code;
}
