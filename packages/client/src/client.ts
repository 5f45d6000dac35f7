import type {
  CancelOptions,
  Client,
  Config,
  ConnectOptions,
  Hold,
  HoldOptions,
  Leader,
  Leadership,
  LockOptions,
} from './api.ts';
import { checkName, checkOptions } from './arguments.ts';
import { Limiter } from './async/limiter.ts';
import { onAbort } from './async/wait.ts';
import { Connection } from './connection/connection.ts';
import { ClientClosedError, LockBusyError } from './errors.ts';
import { prefixRange } from './etcd.ts';
import { type Claim, electionClaim, lockClaim, queueOf, semaphoreClaim } from './recipes/claim.ts';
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
import { readSnapshot } from './streams/key-cache.ts';
import { Renewals } from './streams/renewals.ts';
import { Watches } from './streams/watches.ts';

const JOINS_MAX = 32;

type Work<T> = (hold: Hold) => T | Promise<T>;

/** Resolves once a member with a quorum has answered and accepted the credentials. */
export async function connect(options: ConnectOptions = {}): Promise<Client> {
  const connection = new Connection(options);
  try {
    await connection.probe();
  } catch (error) {
    connection.close();
    throw error;
  }
  return new EtcdClient(connection);
}

class EtcdClient implements Client {
  readonly #context: Context;
  #isClosed = false;
  #closing: Promise<void> | undefined;

  constructor(connection: Connection) {
    this.#context = {
      connection,
      renewals: new Renewals(connection),
      watches: new Watches(connection),
      joins: new Limiter(JOINS_MAX),
      closers: new Set(),
    };
  }

  async lock(name: string, options: LockOptions = {}): Promise<KeyHold> {
    return this.#hold(KeyHold, lockClaim(name, options), options);
  }

  async tryLock(name: string, options: LockOptions = {}): Promise<Hold | null> {
    const claim = { ...lockClaim(name, options), waitMs: 0 };
    return this.#hold(KeyHold, claim, options).catch((error) => {
      if (error instanceof LockBusyError) return null;
      throw error;
    });
  }

  async withLock<T>(name: string, ...rest: [Work<T>] | [LockOptions, Work<T>]): Promise<T> {
    const [options, work] = rest.length === 1 ? [{}, rest[0]] : rest;
    if (typeof work !== 'function') throw new TypeError('The last argument must be a function');
    return (await this.lock(name, options)).run(work);
  }

  async semaphore(name: string, permits: number, options: LockOptions = {}): Promise<Hold> {
    return this.#hold(KeyHold, semaphoreClaim(name, permits, options), options);
  }

  async campaign(name: string, value: string, options: HoldOptions = {}): Promise<Leadership> {
    return this.#hold(LeaderHold, electionClaim(name, value, options), options);
  }

  leader(name: string, options: CancelOptions = {}): Promise<Leader | null> {
    return this.#request(options, async (signal) =>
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
    return this.#request(options, async (signal) => {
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
    watches.stop();
    connection.close();
  }

  #hold<H extends KeyHold>(
    Kind: new (context: Context, name: string, grant: Grant) => H,
    claim: Claim,
    { signal }: CancelOptions,
  ): Promise<H> {
    return this.#request({ signal }, async (cancelled) => {
      const grant = await acquire(this.#context, claim, cancelled);
      if (!cancelled.aborted) return new Kind(this.#context, claim.name, grant);
      void grant.lease.revoke();
      throw cancelled.reason;
    });
  }

  /** Runs `task` with a signal that fires with the caller's, and when the client closes. */
  async #request<T>(options: CancelOptions, task: (signal: AbortSignal) => Promise<T>): Promise<T> {
    checkOptions(options, ['signal']);
    if (this.#isClosed) throw new ClientClosedError();
    const { signal } = options;
    const { closers } = this.#context;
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
