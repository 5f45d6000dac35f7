import type {
  CancelOptions,
  Client,
  Config,
  ConnectOptions,
  Hold,
  HoldOptions,
  Leader,
  Leadership,
  LeadOptions,
  LockOptions,
} from './api.ts';
import { checkMs, checkName, checkOptions } from './arguments.ts';
import { Limiter } from './async/limiter.ts';
import { onAbort } from './async/wait.ts';
import { Connection } from './connection/connection.ts';
import { ClientClosedError, LockBusyError } from './errors.ts';
import { prefixRange } from './etcd.ts';
import {
  type Claim,
  electionClaim,
  leadClaim,
  lockClaim,
  queueOf,
  semaphoreClaim,
} from './recipes/claim.ts';
import { WatchedConfig } from './recipes/config.ts';
import { acquire, type Grant } from './recipes/contender.ts';
import type { Context } from './recipes/context.ts';
import {
  followLeaders,
  LeaderHold,
  leaderOf,
  readLeaderKey,
  requestStepDown,
} from './recipes/election.ts';
import { KeyHold } from './recipes/hold.ts';
import { lead } from './recipes/lead.ts';
import { readSnapshot } from './streams/key-cache.ts';
import { Renewals } from './streams/renewals.ts';
import { Watches } from './streams/watches.ts';

const JOINS_MAX = 32;

type Task<T> = (signal: AbortSignal) => Promise<T>;
type Work<T> = (hold: Hold) => T | Promise<T>;
type WorkArguments<Options, W> = [W] | [Options, W];

function optionsAndWork<Options, W>(rest: WorkArguments<Options, W>): [Partial<Options>, W] {
  if (typeof rest.at(-1) !== 'function')
    throw new TypeError('The last argument must be a function');
  return rest.length === 1 ? [{}, rest[0]] : rest;
}

/** Resolves once a member with a quorum has answered and accepted the credentials. */
export async function connect(options: ConnectOptions = {}): Promise<Client> {
  const connection = new Connection(options);
  const graceMs = checkMs('grace', options.grace ?? 5000, 0);
  try {
    await connection.probe();
  } catch (error) {
    connection.close();
    throw error;
  }
  return new EtcdClient(connection, graceMs);
}

class EtcdClient implements Client {
  readonly #context: Context;
  /** Cancels the reads. They end last, because work that is finishing may need them. */
  readonly #reads: Context['closers'] = new Set();
  #isClosed = false;
  #closing: Promise<void> | undefined;

  constructor(connection: Connection, graceMs: number) {
    this.#context = {
      connection,
      renewals: new Renewals(connection),
      watches: new Watches(connection),
      joins: new Limiter(JOINS_MAX),
      graceMs,
      closers: new Set(),
    };
  }

  async lock(name: string, options: LockOptions = {}): Promise<KeyHold> {
    return this.#hold(KeyHold, lockClaim([name], options), options);
  }

  async tryLock(name: string, options: LockOptions = {}): Promise<Hold | null> {
    const claim = { ...lockClaim([name], options), waitMs: 0 };
    return this.#hold(KeyHold, claim, options).catch((error) => {
      if (error instanceof LockBusyError) return null;
      throw error;
    });
  }

  withLock<T>(name: string, ...rest: WorkArguments<LockOptions, Work<T>>): Promise<T> {
    return this.withLocks([name], ...rest);
  }

  async withLocks<T>(
    names: readonly string[],
    ...rest: WorkArguments<LockOptions, Work<T>>
  ): Promise<T> {
    const [options, work] = optionsAndWork(rest);
    return (await this.#hold(KeyHold, lockClaim(names, options), options)).run(work);
  }

  async semaphore(name: string, permits: number, options: LockOptions = {}): Promise<Hold> {
    return this.#hold(KeyHold, semaphoreClaim(name, permits, options), options);
  }

  async campaign(name: string, value: string, options: HoldOptions = {}): Promise<Leadership> {
    return this.#hold(LeaderHold, electionClaim(name, value, options), options);
  }

  async lead(
    name: string,
    ...rest: WorkArguments<LeadOptions, (leadership: Leadership) => unknown>
  ): Promise<void> {
    const [options, work] = optionsAndWork(rest);
    const claim = leadClaim(name, options);
    if (this.#isClosed) throw new ClientClosedError();
    return lead(() => this.#hold(LeaderHold, claim, options), work, options.signal);
  }

  leader(name: string, options: CancelOptions = {}): Promise<Leader | null> {
    return this.#read(options, async (signal) =>
      leaderOf(await readLeaderKey(this.#context, name, signal)),
    );
  }

  async *leaders(name: string, options: CancelOptions = {}): AsyncGenerator<Leader | null> {
    const first = await this.#request(options, (signal) =>
      readSnapshot(this.#context.connection, queueOf(name), signal),
    ).catch((error) => {
      if (!options?.signal?.aborted && !this.#isClosed) throw error;
    });
    if (first && !this.#isClosed) yield* followLeaders(this.#context, name, first, options.signal);
  }

  requestStepDown(name: string, options: CancelOptions = {}): Promise<Leader | null> {
    return this.#request(options, (signal) => requestStepDown(this.#context, name, signal));
  }

  config<T>(
    prefix: string,
    parse: (keys: Map<string, Buffer>) => T,
    options: CancelOptions = {},
  ): Promise<Config<T>> {
    return this.#request(options, async (signal) => {
      const range = prefixRange(checkName('prefix', prefix));
      const first = await readSnapshot(this.#context.connection, range, signal);
      signal.throwIfAborted();
      return new WatchedConfig(this.#context, prefix, parse, first);
    });
  }

  get(key: string, options: CancelOptions = {}): Promise<Buffer | null> {
    return this.#read(options, async (signal) => {
      const range = { key: Buffer.from(checkName('key', key)) };
      return (await readSnapshot(this.#context.connection, range, signal)).kvs[0]?.value ?? null;
    });
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#closing ??= Promise.resolve().then(() => this.#close());
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    const { closers, watches, connection } = this.#context;
    // A cancelled wait adds a closer for the revocation of its lease.
    while (closers.size > 0) {
      const round = [...closers];
      closers.clear();
      await Promise.allSettled(round.map((close) => close()));
    }
    const reads = [...this.#reads].map((cancel) => cancel());
    watches.stop();
    connection.close();
    await Promise.allSettled(reads);
  }

  #hold<H extends KeyHold>(
    Kind: new (context: Context, claim: Claim, grant: Grant) => H,
    claim: Claim,
    { signal }: CancelOptions,
  ): Promise<H> {
    return this.#request({ signal }, async (cancelled) => {
      const grant = await acquire(this.#context, claim, cancelled);
      if (!cancelled.aborted) return new Kind(this.#context, claim, grant);
      void grant.lease.revoke();
      throw cancelled.reason;
    });
  }

  async #request<T>(options: CancelOptions, task: Task<T>): Promise<T> {
    if (this.#isClosed) throw new ClientClosedError();
    return this.#cancellable(this.#context.closers, options, task);
  }

  #read<T>(options: CancelOptions, task: Task<T>): Promise<T> {
    return this.#cancellable(this.#reads, options, task);
  }

  /** Runs `task` with a signal that fires with the caller's, and when `closers` are called. */
  async #cancellable<T>(
    closers: Context['closers'],
    options: CancelOptions,
    task: Task<T>,
  ): Promise<T> {
    checkOptions(options, ['signal']);
    const { signal } = options;
    const controller = new AbortController();
    const stopListening = onAbort(signal, () => controller.abort(signal?.reason));
    const running = task(controller.signal);
    const close = (): Promise<T> => {
      controller.abort(new ClientClosedError());
      return running;
    };
    closers.add(close);
    try {
      return await running;
    } finally {
      closers.delete(close);
      stopListening();
    }
  }
}
