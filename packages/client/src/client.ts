import type {
  CancelOptions,
  Client,
  Config,
  ConfigOptions,
  ConnectOptions,
  Entry,
  GroupOptions,
  Hold,
  HoldOptions,
  Instance,
  JobOptions,
  JobWork,
  Leader,
  Leadership,
  LeadOptions,
  LockOptions,
  PartitionWork,
  Status,
  WriteOptions,
} from './api.ts';
import { checkMs, checkName, checkOptions } from './arguments.ts';
import { clock } from './async/clock.ts';
import { Limiter } from './async/limiter.ts';
import { type Signal, Trigger } from './async/trigger.ts';
import { onAbort, waitFor } from './async/wait.ts';
import { Connection, type Dial } from './connection/connection.ts';
import { ClientClosedError, LockBusyError } from './errors.ts';
import { type KeyRange, prefixRange, type TxnResponse } from './etcd.ts';
import { type Claim, electionClaim, leadClaim, lockClaim, semaphoreClaim } from './queue/claim.ts';
import { Contender } from './queue/contender.ts';
import type { Context } from './queue/context.ts';
import { refuseLockOfRun } from './queue/deadlocks.ts';
import { LeasePool } from './queue/lease-pool.ts';
import type { Place, QueueContext } from './queue/place.ts';
import { keysOf, WatchedConfig } from './recipes/config.ts';
import {
  followLeaders,
  LeaderHold,
  leaderOf,
  readLeaderKey,
  readQueue,
  requestStepDown,
} from './recipes/election.ts';
import { KeyHold } from './recipes/hold.ts';
import type { Kind } from './recipes/hold-states.ts';
import { instancesIn, instancesRange } from './recipes/instances.ts';
import { bytesOf, type Change, keyOf, readEntries, write } from './recipes/keys.ts';
import { lead } from './recipes/lead.ts';
import { keepProbing, statusOf } from './recipes/status.ts';
import { readSnapshot } from './streams/key-cache.ts';
import { Renewals } from './streams/renewals.ts';
import { Watches } from './streams/watches.ts';
import { Report, type Reporter, UNREPORTED, type WaitFailure } from './telemetry/report.ts';
import { share } from './work/group.ts';
import { schedule } from './work/job.ts';
import type { WorkClient } from './work/worker.ts';

const JOINS_MAX = 64;

type Cancellable = { readonly signal?: Signal | undefined };
type Task<T> = (signal: Signal) => Promise<T>;
type Work<T> = (hold: Hold) => T | Promise<T>;
type WorkArguments<Options, W> = [W] | [Options, W];

function checkWork<W>(work: W): W {
  if (typeof work !== 'function') throw new TypeError('The last argument must be a function');
  return work;
}

function optionsAndWork<Options, W>(rest: WorkArguments<Options, W>): [Partial<Options>, W] {
  checkWork(rest.at(-1));
  return rest.length === 1 ? [{}, rest[0]] : rest;
}

function failureOf(error: unknown, { waitMs }: Claim): WaitFailure {
  if (!(error instanceof LockBusyError)) return 'failed';
  return waitMs === 0 ? 'busy' : 'timeout';
}

/** Resolves once a member with a quorum has answered and accepted the credentials. */
export function connect(options: ConnectOptions = {}): Promise<Client> {
  return connectThrough(undefined, options);
}

/** Connects on first use, so a program can start while the cluster is down. */
export function createClient(options: ConnectOptions = {}): Client {
  return new EtcdClient(new Connection(options), options);
}

export async function connectThrough(
  dial: Dial | undefined,
  options: ConnectOptions,
): Promise<Client> {
  const connection = new Connection(options, dial);
  const client = new EtcdClient(connection, options);
  try {
    await connection.establish();
  } catch (error) {
    connection.close();
    throw error;
  }
  return client;
}

class EtcdClient implements Client {
  readonly #context: QueueContext;
  readonly #workClient: WorkClient;
  /** Cancels reads and writes of keys. They end last: work that is finishing may need them. */
  readonly #reads: Context['closers'] = new Set();
  #isClosed = false;
  #probing: Promise<void> | undefined;
  #closing: Promise<void> | undefined;

  constructor(connection: Connection, { grace }: ConnectOptions) {
    const renewals = new Renewals(connection);
    const context: Context = {
      connection,
      renewals,
      watches: new Watches(connection, renewals),
      joins: new Limiter(JOINS_MAX),
      graceMs: checkMs('grace', grace ?? 5000, 0),
      closers: new Set(),
      unreleased: new Set(),
    };
    this.#context = { ...context, leases: new LeasePool(context), places: new Map() };
    this.#workClient = {
      context,
      hold: (claim, signal, isOffer) => this.#holdForWork(claim, signal, isOffer),
      untilClosed: (signal, task) => this.#request({ signal }, task),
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
    const hold = await this.#hold(KeyHold, lockClaim(names, options), options, 'work');
    return await hold.run(work);
  }

  async withSemaphore<T>(
    name: string,
    permits: number,
    ...rest: WorkArguments<LockOptions, Work<T>>
  ): Promise<T> {
    const [options, work] = optionsAndWork(rest);
    const claim = semaphoreClaim(name, permits, options);
    return (await this.#hold(KeyHold, claim, options, 'work')).run(work);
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
    const { signal } = options;
    const campaign = async (pauseMs: number): Promise<LeaderHold> => {
      if (pauseMs > 0) await this.#request({ signal }, (cancelled) => waitFor(pauseMs, cancelled));
      return this.#hold(LeaderHold, claim, options, 'term');
    };
    return lead(name, campaign, work, signal);
  }

  leader(name: string, options: CancelOptions = {}): Promise<Leader | null> {
    return this.#read(options, async (signal) =>
      leaderOf(await readLeaderKey(this.#context, name, signal)),
    );
  }

  async *leaders(name: string, options: CancelOptions = {}): AsyncGenerator<Leader | null> {
    const first = await this.#request(options, (signal) =>
      readQueue(this.#context, name, signal),
    ).catch((error) => {
      if (!options?.signal?.aborted && !this.#isClosed) throw error;
    });
    if (first && !this.#isClosed) yield* followLeaders(this.#context, name, first, options.signal);
  }

  requestStepDown(name: string, options: CancelOptions = {}): Promise<Leader | null> {
    return this.#request(options, (signal) => requestStepDown(this.#context, name, signal));
  }

  async schedule(name: string, options: JobOptions, work: JobWork): Promise<void> {
    return schedule(this.#workClient, name, options, checkWork(work));
  }

  async share(name: string, options: GroupOptions, work: PartitionWork): Promise<void> {
    return share(this.#workClient, name, options, checkWork(work));
  }

  instances(name: string, options: CancelOptions = {}): Promise<Instance[]> {
    return this.#read(options, async (signal) => {
      const range = instancesRange(name);
      const snapshot = await readSnapshot(this.#context.connection, range, signal);
      return instancesIn(keysOf(snapshot, range.key.length));
    });
  }

  async watchInstances(name: string, options: CancelOptions = {}): Promise<Config<Instance[]>> {
    return this.#config(instancesRange(name), instancesIn, options);
  }

  async config<T>(
    prefix: string,
    parse: (keys: Map<string, Buffer>) => T,
    options: ConfigOptions<T> = {},
  ): Promise<Config<T>> {
    return this.#config(prefixRange(checkName('prefix', prefix)), parse, options);
  }

  #config<T>(
    range: KeyRange,
    parse: (keys: Map<string, Buffer>) => T,
    options: ConfigOptions<T>,
  ): Promise<Config<T>> {
    checkOptions(options, ['signal', 'initial']);
    if (typeof parse !== 'function') throw new TypeError('parse must be a function');
    return this.#request({ signal: options.signal }, async (signal) => {
      const first = await ('initial' in options
        ? { initial: options.initial }
        : readSnapshot(this.#context.connection, range, signal));
      signal.throwIfAborted();
      return new WatchedConfig(this.#context, range, parse, first);
    });
  }

  async get(key: string, options: CancelOptions = {}): Promise<Buffer | null> {
    return (await this.entry(key, options))?.value ?? null;
  }

  entry(key: string, options: CancelOptions = {}): Promise<Entry | null> {
    return this.#read(options, async (signal) => {
      const [found] = await readEntries(this.#context.connection, { key: keyOf(key) }, signal);
      return found ?? null;
    });
  }

  list(prefix: string, options: CancelOptions = {}): Promise<Entry[]> {
    return this.#read(options, (signal) =>
      readEntries(this.#context.connection, prefixRange(checkName('prefix', prefix)), signal),
    );
  }

  async put(key: string, value: string | Uint8Array, options: WriteOptions = {}): Promise<number> {
    const reply = await this.#write({ put: { key: keyOf(key), value: bytesOf(value) } }, options);
    return reply.header.revision;
  }

  async delete(key: string, options: WriteOptions = {}): Promise<boolean> {
    const reply = await this.#write({ delete: { key: keyOf(key) } }, options);
    return reply.responses[0]!.delete!.deleted > 0;
  }

  status(): Status {
    this.#probing ??= keepProbing(this.#context.connection);
    return statusOf(this.#context);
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
    const { closers, watches, renewals, connection, leases } = this.#context;
    leases.close();
    // The deletion of a key and the revocation of a lease add further closers.
    while (closers.size > 0) {
      const round = [...closers];
      closers.clear();
      await Promise.allSettled(round.map((close) => close()));
    }
    const reads = [...this.#reads].map((cancel) => cancel());
    watches.stop();
    renewals.stop();
    connection.close();
    await Promise.allSettled(reads);
  }

  /** A waiter that loses its key joins again at the tail. */
  #hold<H extends KeyHold>(
    Class: new (context: Context, place: Place, kind: Kind, report: Reporter) => H,
    claim: Claim,
    { signal }: Cancellable,
    kind: Kind = 'manual',
    reporter?: Reporter,
  ): Promise<H> {
    const giveUpAt = clock.now() + claim.waitMs;
    return this.#request({ signal }, async (cancelled) => {
      const report = reporter ?? new Report(claim.names, claim.kind);
      let place: Place | undefined;
      try {
        const { connection } = this.#context;
        refuseLockOfRun(connection.cluster, claim);
        if (!connection.isEstablished) await connection.establish(cancelled);
        while (!place)
          place = await new Contender(this.#context, claim, cancelled, giveUpAt).acquire();
        cancelled.throwIfAborted();
      } catch (error) {
        void place?.leave();
        report.notGranted(cancelled.aborted ? 'cancelled' : failureOf(error, claim));
        throw error;
      }
      report.granted(place.token);
      return new Class(this.#context, place, kind, report);
    });
  }

  async #holdForWork(claim: Claim, signal: Signal, isOffer: boolean): Promise<KeyHold> {
    const unreported = isOffer ? UNREPORTED : undefined;
    const hold = await this.#hold(KeyHold, claim, { signal }, 'work', unreported);
    if (isOffer) this.#context.unreleased.delete(hold);
    return hold;
  }

  #write(change: Change, options: WriteOptions): Promise<TxnResponse> {
    checkOptions(options, ['signal', 'ifRevision']);
    return this.#read({ signal: options.signal }, (signal) =>
      write(this.#context.connection, change, options.ifRevision, signal),
    );
  }

  #request<T>(options: Cancellable, task: Task<T>): Promise<T> {
    if (this.#isClosed) return Promise.reject(new ClientClosedError());
    return this.#cancellable(this.#context.closers, options, task);
  }

  #read<T>(options: CancelOptions, task: Task<T>): Promise<T> {
    return this.#cancellable(this.#reads, options, task);
  }

  /** Runs `task` with a signal that fires with the caller's, and when `closers` are called. */
  async #cancellable<T>(
    closers: Context['closers'],
    options: Cancellable,
    task: Task<T>,
  ): Promise<T> {
    checkOptions(options, ['signal']);
    const { signal } = options;
    const cancelled = new Trigger();
    const stopListening = onAbort(signal, () => cancelled.abort(signal?.reason));
    const running = task(cancelled);
    const close = (): Promise<T> => {
      cancelled.abort(new ClientClosedError());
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
