// Checks the arguments of `schedule` and `share`, and runs them until they are stopped.
import type { GroupOptions, JobOptions, JobWork, PartitionWork, RecipeOptions } from '../api.ts';
import { checkName, checkOptions } from '../arguments.ts';
import type { Signal } from '../async/trigger.ts';
import { onAbort, settled } from '../async/wait.ts';
import { lockClaim, THIS_PROCESS } from '../queue/claim.ts';
import { GROUP_OPTIONS, GroupInstance, memberOf } from './group.ts';
import type { Host } from './host.ts';
import { JOB_OPTIONS, jobOf, ScheduledJob } from './job.ts';

export interface RecipeClient extends Pick<Host, 'keys' | 'hold'> {
  /** Runs `task` with a signal that also fires when the client closes, which then waits for it. */
  untilClosed(
    signal: AbortSignal | undefined,
    task: (stop: Signal) => Promise<void>,
  ): Promise<void>;
}

export async function callJob(
  client: RecipeClient,
  name: string,
  options: JobOptions,
  work: JobWork,
): Promise<void> {
  checkCall(name, options, JOB_OPTIONS, work);
  const job = jobOf(options);
  await run(client, 'Job', name, options, (host) => new ScheduledJob(host, name, job, work).run());
}

export async function callGroup(
  client: RecipeClient,
  name: string,
  options: GroupOptions,
  work: PartitionWork,
): Promise<void> {
  checkCall(name, options, GROUP_OPTIONS, work);
  const member = memberOf(options, termsOf(options).owner);
  await run(client, 'Group', name, options, (host) =>
    new GroupInstance(host, name, member, work).run(),
  );
}

function termsOf({ ttl, margin, owner = THIS_PROCESS }: RecipeOptions): Host['terms'] {
  return { ttl, margin, owner };
}

function checkCall(name: string, options: RecipeOptions, own: string[], work: unknown): void {
  checkOptions(options, [...own, 'ttl', 'margin', 'owner', 'signal']);
  lockClaim([checkName('name', name)], termsOf(options));
  if (typeof work !== 'function') throw new TypeError('The last argument must be a function');
}

async function run(
  { keys, hold, untilClosed }: RecipeClient,
  kind: 'Job' | 'Group',
  name: string,
  options: RecipeOptions,
  recipe: (host: Host) => Promise<never>,
): Promise<void> {
  const stopper = new AbortController();
  const stop = stopper.signal;
  let lastWarning = '';
  function warn(text: string, error?: unknown): void {
    const cause = error === undefined ? '' : `: ${(error as Error)?.message ?? error}`;
    const message = `${kind} ${JSON.stringify(name)} ${text}${cause}`;
    if (message !== lastWarning)
      process.emitWarning(message, { code: `LOCKSTEP_${kind.toUpperCase()}` });
    lastWarning = message;
  }
  let running: Promise<never> | undefined;
  // A close waits for the holds, within their limits. It must not also wait for work that hangs.
  const stopped = untilClosed(options.signal, async (signal) => {
    onAbort(signal, () => stopper.abort(signal.reason));
    running = recipe({ keys, hold, stop, terms: termsOf(options), warn });
    await settled(running, Infinity, signal);
  });
  await (running === undefined ? stopped : stopped.catch(() => undefined));
  await running?.catch((error) => {
    if (!stop.aborted) throw error;
  });
}
