import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import {
  type Client,
  connect,
  type Leadership,
  type LockLostError,
  type TlsOptions,
  UnreachableError,
} from '@lockstep/client';
import { LockstepError, printable } from '@lockstep/model';
import { memberSecurity, tenantSecretSource } from '../client/credentials.ts';
import { monotonicMs } from '../client/deadline.ts';
import { printJson } from '../client/output.ts';
import { EXIT_CODES } from '../exit-code.ts';
import {
  catchSignals,
  exitCodeFor,
  GRACE_AFTER_LOSS_MS_MAX,
  GRACE_MS_MAX,
  Job,
  MARGIN,
} from './job.ts';
import { checkProcessControl } from './process-tree.ts';

export interface EtcdFlags {
  readonly endpoints: string;
  readonly user?: string;
  readonly password?: string;
}

export interface ElectFlags extends EtcdFlags {
  readonly ttl: number;
  readonly value?: string;
  readonly once?: true;
}

const say = (text: string): void => console.error(`lockstep elect: ${printable(text)}`);
const graceOf = (ttlMs: number): number => Math.min(ttlMs / 5, GRACE_MS_MAX);

async function connectWith({ endpoints, user, password }: EtcdFlags): Promise<Client> {
  const secret = password ?? (user && process.env.LOCKSTEP_ETCD_PASSWORD);
  if ((user === undefined) !== (secret === undefined) || user?.includes(':')) {
    const why = 'give a name with --user, and --password or LOCKSTEP_ETCD_PASSWORD with it';
    throw new LockstepError('INVALID_OPTION', '--user', 'the login', why);
  }
  const { ca, cert, key } = memberSecurity();
  const tls: TlsOptions | undefined = /https:/i.test(endpoints) ? { ca, cert, key } : undefined;
  const login =
    user === undefined ? { readSecret: tenantSecretSource() } : { user, password: secret };
  return connect({ endpoints, tls, ...login }).catch((error) => {
    if (!(error instanceof TypeError)) throw error;
    throw new LockstepError('INVALID_OPTION', '--endpoints', 'the connection', error.message);
  });
}

/** Runs the command in each term of leadership, until it exits by itself. Returns the exit code. */
export async function runElected(
  name: string,
  command: readonly string[],
  flags: ElectFlags,
): Promise<number> {
  const { ttl, value = `${hostname()}:${process.pid}` } = flags;
  checkProcessControl();
  const client = await connectWith(flags);
  const interruption = new AbortController();
  const { signal } = interruption;
  let term: Term | undefined;
  catchSignals((caught) => (term ? term.job.forward(caught) : interruption.abort(caught)));
  const options = { ttl, margin: graceOf(ttl) + ttl * MARGIN, signal };
  try {
    while (!signal.aborted) {
      const leadership = await client.campaign(name, value, options).catch((error) => {
        if (error instanceof UnreachableError) say(`${error.message} Still trying.`);
        else if (!signal.aborted) throw error;
      });
      if (!leadership) continue;
      say(`leading '${name}' with token ${leadership.token}`);
      term = new Term(leadership, command, ttl);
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

/** One run of the command, under one leadership. */
class Term {
  readonly job: Job;
  readonly #leadership: Leadership;
  readonly #ttlMs: number;
  /** When the watchdog kills the command, unless it gets a later time first. */
  #killAtMs: number;

  constructor(leadership: Leadership, command: readonly string[], ttlMs: number) {
    this.#leadership = leadership;
    this.#ttlMs = ttlMs;
    this.#killAtMs = this.#latestKill();
    const owner = `${hostname()}:${process.pid}:${randomUUID()}`;
    this.job = new Job(command, leadership.name, owner, leadership.token, this.#killAtMs, say);
  }

  /** Returns the command's exit code, or undefined if it was stopped because the term ended. */
  async run(): Promise<number | undefined> {
    const { job } = this;
    const { signal, name } = this.#leadership;
    const graceMs = graceOf(this.#ttlMs);
    const isLate = (): boolean => monotonicMs() >= this.#killAtMs;
    const extend = (): void => {
      if (signal.aborted || isLate()) return;
      this.#killAtMs = this.#latestKill();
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
      const loss = signal.reason as LockLostError | undefined;
      // Another candidate may already lead when the key has been removed.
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

  #latestKill(): number {
    return monotonicMs() + this.#leadership.expiresIn - this.#ttlMs * MARGIN;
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
