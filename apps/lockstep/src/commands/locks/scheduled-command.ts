// A command as the work of a scheduled job, for `lockstep schedule` and `lockstep crontab`.
import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import {
  type Client,
  type Hold,
  type JobOptions,
  type JobRun,
  RUN_DETAILS,
} from '@lockstep/client';
import { createClientWith, type EtcdFlags } from '../../client/etcd-client.ts';
import { EXIT_CODES } from '../../exit-code.ts';
import { heldOf } from './hold/etcd-hold.ts';
import { marginOf, type Say } from './hold/held.ts';
import { HeldJob } from './hold/held-job.ts';
import type { Job, Launch } from './job/job.ts';
import { checkProcessControl } from './job/process-tree.ts';

export type Terms = Omit<JobOptions, 'signal' | 'margin' | 'owner' | 'ttl'>;

export interface RunFlags
  extends EtcdFlags,
    Pick<Terms, 'timeZone' | 'missed' | 'attempts' | 'backoff' | 'timeLimit'> {
  readonly ttl: number;
  readonly keepOutput?: true;
}

export interface Scheduler {
  readonly client: Client;
  readonly flags: RunFlags;
  readonly say: Say;
}

/** After a signal the lock is kept until the command has exited, as in `lockstep lock`. */
const GRACE_MS = 2 ** 31 - 1;
/** At the exit, a slow reader has this long to take the rest of the commands' output. */
const FLUSH_MS = 5000;

/** A start blocks the event loop, so a hundred in one turn would keep the renewals waiting. */
let lastStart: Promise<void> = Promise.resolve();

/** `process.exit` drops what a pipe has not taken yet. */
export async function flushOutput(): Promise<void> {
  for (const stream of [process.stdout, process.stderr]) {
    await new Promise((resolve) => stream.write('', resolve));
  }
}

export async function withScheduler<T>(
  flags: RunFlags,
  say: Say,
  task: (scheduler: Scheduler) => Promise<T>,
): Promise<T> {
  checkProcessControl();
  // After a burst of runs, V8 would keep tens of MiB for speed that this process does not need.
  setFlagsFromString('--semi-space-growth-factor=1');
  setFlagsFromString('--optimize-for-size');
  const client = createClientWith(flags, GRACE_MS);
  process.removeAllListeners('warning').on('warning', ({ message }) => say(message));
  try {
    return await task({ client, flags, say });
  } finally {
    await client.close();
    await Promise.race([flushOutput(), sleep(FLUSH_MS)]);
  }
}

/**
 * The job's call is ended only between two runs. So during a run, `hold.stopping` always comes from
 * the cluster: an operator has stopped the run, or its time limit has passed.
 */
export class ScheduledCommand {
  /** Settles after `leave`, or when the cluster refuses the job. */
  readonly ended: Promise<void>;
  readonly #scheduler: Scheduler;
  readonly #name: string;
  readonly #launch: () => Launch;
  readonly #stop = new AbortController();
  #job: Job | undefined;
  #isLeaving = false;
  #isInterrupted = false;

  /** `launch` is called for each attempt. If it throws, the attempt has failed. */
  constructor(scheduler: Scheduler, name: string, terms: Terms, launch: () => Launch) {
    this.#scheduler = scheduler;
    this.#name = name;
    this.#launch = launch;
    const { ttl } = scheduler.flags;
    const options = { ...terms, ttl, margin: marginOf(ttl), signal: this.#stop.signal };
    this.ended = scheduler.client.schedule(name, options, (hold, run) =>
      this.#attempt(hold, run).finally(() => {
        this.#job = undefined;
        // Any sooner, the client would take a failure for a clean stop, and repeat the run.
        if (this.#isLeaving) setImmediate(() => this.leave());
      }),
    );
  }

  get isRunning(): boolean {
    return this.#job !== undefined;
  }

  /** Takes no further run. A command that is running may finish. */
  leave(): void {
    this.#isLeaving = true;
    if (!this.isRunning) this.#stop.abort();
  }

  /** Passes a signal on to a running command. */
  forward(signal: NodeJS.Signals): void {
    this.#job?.forward(signal);
  }

  /** Leaves, and asks a running command to end with `stop`. Its run is then repeated. */
  interrupt(stop: (job: Job) => void): void {
    this.leave();
    if (this.#job === undefined || this.#job.hasExited) return;
    this.#isInterrupted = true;
    stop(this.#job);
  }

  async #attempt(hold: Hold, { due, attempt }: JobRun): Promise<object> {
    lastStart = lastStart.then(() => nextTurn());
    await lastStart;
    hold.stopping.throwIfAborted();
    const [name, { flags, say }] = [this.#name, this.#scheduler];
    say(`running '${name}' for ${due.toISOString()} with token ${hold.token}`);
    const { env = process.env, ...launch } = this.#launch();
    const variables = { LOCKSTEP_DUE: due.toISOString(), LOCKSTEP_ATTEMPT: String(attempt) };
    const held = new HeldJob(
      { ...heldOf(hold, flags.ttl), owner: `${hostname()}:${process.pid}:${randomUUID()}` },
      { ...launch, env: { ...env, ...variables }, keepsOutput: flags.keepOutput },
      { name, ttlMs: flags.ttl, say },
    );
    const { job } = held;
    this.#job = job;
    let isCancelled = false;
    function cancel(): void {
      // After a loss, `held` stops the command, and has less time for that.
      if (hold.signal.aborted || job.hasExited) return;
      isCancelled = true;
      say(`stopping '${name}': its time limit has passed, or an operator has asked for it`);
      job.terminate();
    }
    hold.stopping.addEventListener('abort', () => queueMicrotask(cancel));
    const exitCode = await held.run();
    const details = { [RUN_DETAILS]: { exitCode, output: await job.streams.output() } };
    if (exitCode === undefined) await hold.release();
    // A trap may exit with 0 halfway through. An error after this abort makes the run repeat.
    if (this.#isInterrupted) this.#stop.abort();
    else if (exitCode === EXIT_CODES.success.code && !isCancelled) return details;
    const end = exitCode === undefined ? 'lost its lock' : `exited with ${exitCode}`;
    throw Object.assign(new Error(job.whyNotStarted ?? `the command ${end}`), details);
  }
}
