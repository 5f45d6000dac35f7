// The public types. All durations are in milliseconds.
import type { LossReason } from './errors.ts';

export interface ConnectOptions {
  /**
   * The etcd addresses of the members, tried in order: `host:port`, or `https://host:port` for TLS.
   * A string may list several with commas. Default: `127.0.0.1:2379`.
   */
  readonly endpoints?: string | readonly string[] | undefined;
  /** Use TLS for all endpoints. `true` trusts the CAs that Node.js trusts. */
  readonly tls?: boolean | TlsOptions | undefined;
  /** A tenant's secret. It takes the place of `user` and `password`. */
  readonly secret?: string | undefined;
  /** In place of `secret`: called for each connection, and with a secret that was refused. */
  readonly readSecret?: ((refused?: string) => string) | undefined;
  /** An etcd user. */
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  /** How long a request keeps trying members before an `UnreachableError`. Default: 10,000. */
  readonly timeout?: number | undefined;
  /** How long a hold is still renewed after its holder was asked to stop. Default: 5,000. */
  readonly grace?: number | undefined;
}

/** PEM contents, not file names. */
export interface TlsOptions {
  readonly ca?: string | Uint8Array | undefined;
  readonly cert?: string | Uint8Array | undefined;
  readonly key?: string | Uint8Array | undefined;
  /** The name to expect in the members' certificates, if it is not the endpoint's host. */
  readonly servername?: string | undefined;
}

export interface CancelOptions {
  /** Cancels the wait. It never ends a hold that has been returned. */
  readonly signal?: AbortSignal | undefined;
}

export interface HoldOptions extends CancelOptions {
  /** How long the lock outlives its last renewal, rounded up to seconds. Default: 15,000. */
  readonly ttl?: number | undefined;
  /** How long before the lease can expire the hold's signal fires. Default: a third of the TTL. */
  readonly margin?: number | undefined;
  /** How long to wait in the queue before a `LockBusyError`. Default: no limit. */
  readonly wait?: number | undefined;
}

export interface LockOptions extends HoldOptions {
  /** Stored with the lock, for people who inspect it. Default: `hostname:pid`. */
  readonly owner?: string | undefined;
  /** Hold as a reader: beside other readers, and never beside a writer. */
  readonly shared?: boolean | undefined;
}

export interface LeadOptions extends Pick<HoldOptions, 'ttl' | 'margin'> {
  /** What observers see. Default: `hostname:pid`. */
  readonly value?: string | undefined;
  /** Stops the work and ends the candidacy, as closing the client does. */
  readonly signal?: AbortSignal | undefined;
}

export interface RecipeOptions extends Pick<LockOptions, 'ttl' | 'margin' | 'owner'> {
  /** Asks the work to finish and ends the call, as closing the client does. */
  readonly signal?: AbortSignal | undefined;
}

/** Give `every`, or `cron` and `timeZone`. */
export interface JobOptions extends RecipeOptions {
  /** The job is due at each multiple of this since 1970, so 3,600,000 is on the hour. */
  readonly every?: number | undefined;
  /** Minute, hour, day, month and weekday, as in a crontab. Seconds may come first. */
  readonly cron?: string | undefined;
  /** Such as `Europe/Berlin` or `UTC`. */
  readonly timeZone?: string | undefined;
  /** Which times run that an outage or a long run has missed. Default: `latest`. */
  readonly missed?: 'latest' | 'all' | 'none' | undefined;
  /** How often the work may fail for one due time. Default: 5. */
  readonly attempts?: number | undefined;
  /** The pause after the first failure. It doubles, up to ten minutes. Default: 5,000. */
  readonly backoff?: number | undefined;
  /** After this long, an attempt has failed, and its work is asked to stop. Default: no limit. */
  readonly timeLimit?: number | undefined;
}

export interface JobRun {
  /** The time that this run is for. */
  readonly due: Date;
  /** Above 1 after a failure or an interruption. */
  readonly attempt: number;
}

export type JobWork = (hold: Hold, run: JobRun) => unknown;

export interface GroupOptions extends RecipeOptions {
  /** Their number, which all instances must agree on. They are numbered from 0. */
  readonly partitions: number;
  /** What this instance publishes, such as its address. Default: empty. */
  readonly value?: string | undefined;
  /** A name of its own, by which this instance gets its partitions back after a restart. */
  readonly instance?: string | undefined;
}

export type PartitionWork = (hold: Hold, partition: number) => unknown;

export interface Instance {
  /** New whenever the instance joins. */
  readonly id: string;
  readonly owner: string;
  readonly value: string;
  /** Its share. A partition that is moving here may still be with its last holder. */
  readonly partitions: readonly number[];
}

export type Write =
  { readonly put: string; readonly value: string | Uint8Array } | { readonly delete: string };

export interface WriteOptions extends CancelOptions {
  /** Write only if the key's `Entry` still has this revision. 0: only if the key does not exist. */
  readonly ifRevision?: number | undefined;
}

export interface Entry {
  readonly key: string;
  readonly value: Buffer;
  /** The revision of the key's last write. */
  readonly revision: number;
  /** The id of the key's lease, in hex. Null if the key stays until it is deleted. */
  readonly lease: string | null;
}

export interface ConfigOptions<T> extends CancelOptions {
  /** The value until the keys have been read. With it, `config` does not wait for the cluster. */
  readonly initial?: T;
}

/** Each list is sorted, and has a name once for each hold. */
export interface Status {
  /** A member with a quorum has answered, and no attempt has failed since. */
  readonly connected: boolean;
  /** The locks and semaphores that this client holds. */
  readonly holding: readonly string[];
  /** The elections that this client leads. */
  readonly leading: readonly string[];
  /** Holds that have ended, while their work still runs or the program has not released them. */
  readonly overdue: readonly string[];
}

/**
 * A lock, a permit of a semaphore, or a leadership. It is renewed until it ends. The end of
 * `await using` releases it, and throws a `LockLostError` if it had not lasted.
 */
export interface Hold extends AsyncDisposable {
  /** The first of `names`. */
  readonly name: string;
  /** Only `withLocks` holds more than one. */
  readonly names: readonly string[];
  readonly shared: boolean;
  /** The fencing token. Each later holder of a lock has a higher one. */
  readonly token: number;
  /**
   * Fires with a `LockLostError`, at the latest `margin` before expiry. In `withLock`, `withLocks`
   * and `withSemaphore`, the result then no longer counts. Elsewhere it fires with `stopping`.
   */
  readonly signal: AbortSignal;
  /** Asks the holder to finish soon: after a close or a step-down request, and with `signal`. */
  readonly stopping: AbortSignal;
  /** For how long from now the lease cannot expire, even without another renewal. */
  readonly expiresIn: number;
  /** Throws a `LockLostError` if the hold has ended. It reads the clock and sends no request. */
  assertHeld(): void;
  /** Applies all writes atomically, if the cluster still has this hold. Returns the revision. */
  commit(writes: readonly Write[]): Promise<number>;
  /** Ends the hold. Call it after a loss too. It may be repeated, and it never rejects. */
  release(): Promise<void>;
}

export interface Leadership extends Hold {
  /** Changes the value that observers see, without a new election. */
  proclaim(value: string): Promise<void>;
}

export interface Leader {
  readonly value: string;
  readonly token: number;
}

/** Iterating yields the current value and then each new one. A slow loop skips to the newest. */
export interface Config<T> extends AsyncDisposable, AsyncIterable<T> {
  /** The last value that parsed. */
  readonly value: T;
  /** The revision at which `value` was read, or 0 for the initial value. */
  readonly revision: number;
  /** False while changes cannot arrive, so that `value` may be outdated. */
  readonly connected: boolean;
  /** What `parse` threw for the newest keys, or why they cannot be read. Otherwise undefined. */
  readonly error: unknown;
  close(): void;
}

export interface Client extends AsyncDisposable {
  /** Waits for the lock, first come, first served. Locks are not re-entrant. */
  lock(name: string, options?: LockOptions): Promise<Hold>;
  /** Returns null if the lock is taken. */
  tryLock(name: string, options?: Omit<LockOptions, 'wait'>): Promise<Hold | null>;
  /** Releases the lock after `work` has settled. Rejects if the lock was lost meanwhile. */
  withLock<T>(name: string, work: (hold: Hold) => T | Promise<T>): Promise<T>;
  withLock<T>(name: string, options: LockOptions, work: (hold: Hold) => T | Promise<T>): Promise<T>;
  /** Like `withLock`, for all names or none, under one token. Their order does not matter. */
  withLocks<T>(names: readonly string[], work: (hold: Hold) => T | Promise<T>): Promise<T>;
  withLocks<T>(
    names: readonly string[],
    options: LockOptions,
    work: (hold: Hold) => T | Promise<T>,
  ): Promise<T>;
  /** Waits for one of `permits` permits. All contenders must pass the same number. */
  semaphore(name: string, permits: number, options?: Omit<LockOptions, 'shared'>): Promise<Hold>;
  /** Like `withLock`, for one permit. */
  withSemaphore<T>(name: string, permits: number, work: (hold: Hold) => T | Promise<T>): Promise<T>;
  withSemaphore<T>(
    name: string,
    permits: number,
    options: Omit<LockOptions, 'shared'>,
    work: (hold: Hold) => T | Promise<T>,
  ): Promise<T>;
  /** Waits until this candidate leads. Observers see `value`. */
  campaign(name: string, value: string, options?: HoldOptions): Promise<Leadership>;
  /** Runs `work` in each term as leader, until it ends by itself or the client closes. */
  lead(name: string, work: (leadership: Leadership) => unknown): Promise<void>;
  lead(
    name: string,
    options: LeadOptions,
    work: (leadership: Leadership) => unknown,
  ): Promise<void>;
  /** The current leader, or null. */
  leader(name: string, options?: CancelOptions): Promise<Leader | null>;
  /** Yields the current leader and then each change, until `signal` fires or the client closes. */
  leaders(name: string, options?: CancelOptions): AsyncIterable<Leader | null>;
  /** Asks the leader to step down and returns it, or null if there is none. Does not wait. */
  requestStepDown(name: string, options?: CancelOptions): Promise<Leader | null>;
  /** Runs `work` for each due time, on one of all instances, until `signal` or `close`. */
  schedule(name: string, options: JobOptions, work: JobWork): Promise<void>;
  /** Runs `work` for each partition of this instance's share, until `signal` or `close`. */
  share(name: string, options: GroupOptions, work: PartitionWork): Promise<void>;
  /** The live instances of a group. */
  instances(name: string, options?: CancelOptions): Promise<Instance[]>;
  /** The same, as a value that stays current. */
  watchInstances(name: string, options?: CancelOptions): Promise<Config<Instance[]>>;
  /** Follows the keys under `prefix`. `parse` gets their names without the prefix. */
  config<T>(
    prefix: string,
    parse: (keys: Map<string, Buffer>) => T,
    options?: ConfigOptions<T>,
  ): Promise<Config<T>>;
  /** A linearizable read of one key. Returns null if the key does not exist. */
  get(key: string, options?: CancelOptions): Promise<Buffer | null>;
  /** Like `get`, with the key's revision. */
  entry(key: string, options?: CancelOptions): Promise<Entry | null>;
  /** A linearizable read of the keys that begin with `prefix`, in the order of their bytes. */
  list(prefix: string, options?: CancelOptions): Promise<Entry[]>;
  /** Returns the key's new revision. Throws a `ConflictError` if `ifRevision` does not match. */
  put(key: string, value: string | Uint8Array, options?: WriteOptions): Promise<number>;
  /** Returns whether the key existed. Throws a `ConflictError` if `ifRevision` does not match. */
  delete(key: string, options?: WriteOptions): Promise<boolean>;
  /** Answers from memory. From the first call on, an idle client probes its member every second. */
  status(): Status;
  /**
   * Cancels all waits, gives the holders `grace` to finish, and disconnects. A hold that the
   * program has not released by then is left to expire.
   */
  close(): Promise<void>;
}

/** The message on each channel `lockstep:EVENT` of `node:diagnostics_channel`. */
export interface Diagnostics {
  /** A member has answered on a new connection. */
  connect: { endpoint: string };
  /** The client has given up on this member, and tries the next. */
  failover: { endpoint: string; reason: string };
  /** A caller has asked for a hold. The names of `withLocks` are joined with commas. */
  wait: { name: string; kind: 'lock' | 'semaphore' | 'election' };
  /** A hold has begun, after `waited` milliseconds. */
  grant: Diagnostics['wait'] & { token: number; waited: number };
  /** The holder has ended a hold, after `held` milliseconds. */
  release: Diagnostics['wait'] & {
    token: number;
    held: number;
    outcome: 'released' | 'release-failed';
  };
  /** Something else has ended a hold. Each `grant` is followed by one `release` or one `loss`. */
  loss: Diagnostics['wait'] & { token: number; held: number; reason: LossReason };
}
