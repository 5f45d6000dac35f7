import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { RefusedError, UnreachableError } from '@lockstep/client';
import { printable } from '@lockstep/model';
import { connectWith, type EtcdFlags } from '../../client/etcd-client.ts';
import { printJson } from '../../client/output.ts';
import { EXIT_CODES } from '../../exit-code.ts';
import { reportFailedReleases } from './etcd-lock/failed-release.ts';
import { HeldJob, marginOf } from './etcd-lock/held-job.ts';
import { catchSignals, exitCodeFor } from './job/job.ts';
import { checkProcessControl } from './job/process-tree.ts';

export interface ElectFlags extends EtcdFlags {
  readonly ttl: number;
  readonly value?: string;
  readonly once?: true;
}

const FULL_PAUSE_MS = 1000;

const isFull = (error: unknown): error is RefusedError =>
  error instanceof RefusedError && error.message.includes('database space exceeded');

const say = (text: string): void => console.error(`lockstep elect: ${printable(text)}`);

/** Runs the command in each term of leadership, until it exits by itself. Returns the exit code. */
export async function runElected(
  name: string,
  command: readonly string[],
  flags: ElectFlags,
): Promise<number> {
  const { ttl, value = `${hostname()}:${process.pid}` } = flags;
  checkProcessControl();
  const client = await connectWith(flags);
  reportFailedReleases(ttl, say);
  const interruption = new AbortController();
  const { signal } = interruption;
  let term: HeldJob | undefined;
  catchSignals((caught) => (term ? term.job.forward(caught) : interruption.abort(caught)));
  const options = { ttl, margin: marginOf(ttl), signal };
  let wasFull = false;
  try {
    while (!signal.aborted) {
      const leadership = await client.campaign(name, value, options).catch(async (error) => {
        if (error instanceof UnreachableError) say(`${error.message} Still trying.`);
        else if (isFull(error)) {
          if (!wasFull) say(`${error.message}. Still trying.`);
          wasFull = true;
          await sleep(FULL_PAUSE_MS);
        } else if (!signal.aborted) throw error;
      });
      if (!leadership) continue;
      wasFull = false;
      say(`leading '${name}' with token ${leadership.token}`);
      term = new HeldJob(leadership, command, ttl, say);
      const code = await term.run();
      const isLast = flags.once || term.job.wasAskedToStop;
      term = undefined;
      await leadership.release();
      if (code !== undefined || isLast) return code ?? EXIT_CODES.lost.code;
    }
    return exitCodeFor(signal.reason);
  } finally {
    await client.close();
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
