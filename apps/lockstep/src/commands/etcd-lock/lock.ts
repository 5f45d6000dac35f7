// `lockstep lock --endpoints`: the lock that `@lockstep/client` and etcd's recipe take.
import { once } from 'node:events';
import { type Hold, LockBusyError } from '@lockstep/client';
import { printable } from '@lockstep/model';
import { connectWith, type EtcdFlags } from '../../client/etcd-client.ts';
import { EXIT_CODES } from '../../exit-code.ts';
import { catchSignals, exitCodeFor } from '../job.ts';
import { checkProcessControl } from '../process-tree.ts';
import { HeldJob, marginOf } from './held-job.ts';

const say = (text: string): void => console.error(`lockstep lock: ${printable(text)}`);

/** Returns the exit code. A `wait` of 0 is no limit. */
export async function runUnderEtcdLock(
  name: string,
  command: readonly string[],
  { ttl, wait, ...flags }: EtcdFlags & { readonly ttl: number; readonly wait: number },
): Promise<number> {
  if (command.length > 0) checkProcessControl();
  const client = await connectWith(flags);
  const interruption = new AbortController();
  const { signal } = interruption;
  let running: HeldJob | undefined;
  let hold: Hold | undefined;
  catchSignals((caught) => (running ? running.job.forward(caught) : interruption.abort(caught)));
  try {
    hold = await client.lock(name, { ttl, margin: marginOf(ttl), wait: wait || Infinity, signal });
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

async function keep({ name, token, signal }: Hold, interrupted: AbortSignal): Promise<number> {
  console.log(`holding '${printable(name)}' with token ${token}; Ctrl-C releases it`);
  await Promise.race([signal, interrupted].map((one) => one.aborted || once(one, 'abort')));
  if (!signal.aborted) return EXIT_CODES.success.code;
  say(signal.reason.message);
  return EXIT_CODES.lost.code;
}
