import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { RefusedError, UnreachableError } from '@lockstep/client';
import { printable } from '@lockstep/model';
import { connectWith, type EtcdFlags } from '../../client/etcd-client.ts';
import { printJson } from '../../client/output.ts';
import { EXIT_CODES } from '../../exit-code.ts';
import { HeldJob } from './hold/held-job.ts';
import { Locker } from './hold/locker.ts';
import { RedisOutage } from './hold/redis-hold.ts';
import { type TargetFlags, targetOf } from './hold/target.ts';
import { catchSignals, exitCodeFor } from './job/job.ts';
import { checkProcessControl } from './job/process-tree.ts';

const RETRY_MS = 1000;

export interface ElectFlags extends TargetFlags {
  readonly ttl: number;
  readonly value?: string;
  readonly once?: true;
}

/** In the words of the etcd port, or of the Redis port. */
const isFull = (error: Error): boolean =>
  error instanceof RefusedError
    ? error.message.includes('database space exceeded')
    : error.message.startsWith('OOM');

const say = (text: string): void => console.error(`lockstep elect: ${printable(text)}`);

/** Runs the command in each term of leadership, until it exits by itself. Returns the exit code. */
export async function runElected(
  name: string,
  command: readonly string[],
  flags: ElectFlags,
): Promise<number> {
  const { ttl, value = `${hostname()}:${process.pid}` } = flags;
  checkProcessControl();
  const claim = { name, value, ttlMs: ttl, endMs: Number.POSITIVE_INFINITY, say };
  const locker = await Locker.open(claim, await targetOf(flags, 'etcd'));
  const interruption = new AbortController();
  const { signal } = interruption;
  let term: HeldJob | undefined;
  catchSignals(say, (caught) => (term ? term.job.forward(caught) : interruption.abort(caught)));
  let wasFull = false;
  try {
    while (!signal.aborted) {
      const leadership = await locker.take(signal).catch(async (error) => {
        if (signal.aborted) return;
        const isOutage = error instanceof UnreachableError || error instanceof RedisOutage;
        if (!isOutage && !isFull(error)) throw error;
        if (isOutage || !wasFull) say(`${error.message.replace(/\.$/, '')}. Still trying.`);
        wasFull = !isOutage;
        await sleep(RETRY_MS);
      });
      if (!leadership) continue;
      wasFull = false;
      say(`leading '${name}' with token ${leadership.token}`);
      term = new HeldJob(leadership, { command }, claim);
      const code = await term.run();
      const isLast = flags.once || term.job.wasAskedToStop;
      term = undefined;
      await leadership.release();
      if (code !== undefined || isLast) return code ?? EXIT_CODES.lost.code;
    }
    return exitCodeFor(signal.reason);
  } finally {
    await locker.close();
  }
}

export async function askToStepDown(name: string, flags: EtcdFlags, json: boolean): Promise<void> {
  const client = await connectWith(flags);
  const leader = await client.requestStepDown(name).finally(() => client.close());
  if (leader === null)
    throw new Error(`'${name}' has no leader; \`lockstep locks\` lists the names`);
  if (json) printJson({ name, ...leader });
  else console.log(printable(`Asked ${leader.value} (token ${leader.token}) to step down.`));
}
