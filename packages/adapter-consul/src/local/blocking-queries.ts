import { clientOn, countRefusal } from '@lockstep/listener';
import type { ByteString, Clock, LockstepError, Random, Scheduler, Timer } from '@lockstep/model';
import {
  type Clients,
  type Flow,
  type QuorumLoss,
  RefusedAttempts,
  type Replica,
  type UnqueuedWaiter,
} from '@lockstep/replica';
import type { AnyKeyspace, AppliedTransaction, StateView, TenantId } from '@lockstep/state-machine';
import { undoneUntil } from '@lockstep/state-machine';
import { gateOf, tenantOf } from '@lockstep/tenants';
import type { Indexes } from '../state/indexes.ts';
import { ENTRIES } from '../state/keyspaces.ts';
import { holdOf } from '../state/locks/recognize.ts';
import { type Call, type Reply, textReply } from '../wire/call.ts';
import { failureReply } from '../wire/errors.ts';
import type { ReadOptions } from '../wire/read-options.ts';
import { OldDeletions } from './old-deletions.ts';
import { type Listing, PrefixScans, type ScanRequest } from './prefix-scans.ts';
import { type Watch, WatchIndexes } from './watch-index.ts';

export const QUERIES_MAX = 50_000;
const WATCHERS_LISTED_MAX = 2000;
const QUORUM_CHECK_MS = 1000;
const UNREPEATABLE_WAIT_MS = 100;
/** Spreads the timeouts of clients that began together. */
const JITTER = 1 / 16;
/** So many woken queries are handed to their flows in one iteration of the event loop. */
const WAKE_BATCH = 1024;
const READ = 'consul read';

const TOO_MANY = textReply(
  429,
  `This member has ${QUERIES_MAX} blocking queries open. Retry later, or use another member.`,
);

const TOO_MANY_OF_TENANT = textReply(
  429,
  'The tenant has too many blocking queries open at this member. Retry later, or raise its limit.',
);

export interface Ports {
  readonly clock: Clock;
  readonly random: Random;
  readonly scheduler: Scheduler;
}

/** A read that can wait for a change of its result. */
export interface Read extends Watch {
  readonly keyspace: AnyKeyspace;
  /** The prefixes whose listings `indexes` and `answer` get. Default: none. */
  prefixes?(state: StateView): readonly ByteString[];
  indexes(state: StateView, listings: readonly Listing[]): Indexes;
  answer(state: StateView, headers: readonly string[], listings: readonly Listing[]): Reply;
  /** Whether a change of this key under the prefix cannot change the result. */
  ignores?(key: ByteString): boolean;
  /** Called each time the read begins to wait. */
  waits?(): void;
}

interface Waiting extends Watch {
  readonly call: Call;
  readonly read: Read;
  readonly options: ReadOptions;
  readonly endsAtMs: number;
  readonly timer: Timer;
  readonly tenant: TenantId | undefined;
}

/** The holder of a Go lock watches it too, but with consistent reads. */
const mayAwaitLock = ({ read, options }: Waiting): boolean =>
  read.keyspace === ENTRIES && !read.isPrefix && options.consistency !== 'consistent';

const NO_LISTINGS: readonly Listing[] = [];

/** Answers reads, at once or when their result has changed. */
export class BlockingQueries {
  readonly attempts = new RefusedAttempts();
  readonly #quorumLoss: QuorumLoss;
  readonly oldDeletions: OldDeletions;
  readonly #replica: Replica;
  readonly #ports: Ports;
  readonly #clients: Clients;
  readonly #scans: PrefixScans;
  readonly #open = new Set<Waiting>();
  readonly #openOfTenant = new Map<TenantId, number>();
  /** The queries in `#open` that no change has woken. */
  readonly #asleep = new WatchIndexes<Waiting>();
  readonly #woken = new Set<Waiting>();
  readonly #unsubscribe: () => void;
  #sharedFlow: Flow | undefined;
  #isWaking = false;
  #isCheckingQuorum = false;
  #quorumTimer: Timer | undefined;
  #isDraining = false;

  constructor(replica: Replica, ports: Ports) {
    this.#replica = replica;
    this.#ports = ports;
    this.#clients = replica.clients;
    this.#scans = new PrefixScans(replica);
    this.#quorumLoss = replica.quorumLoss;
    this.oldDeletions = new OldDeletions(replica, ports.clock);
    const open = this.#open;
    this.#unsubscribe = replica.subscribe({
      get idle() {
        return open.size === 0;
      },
      transaction: (transaction) => this.#applied(transaction),
      skipped: () => {
        this.#scans.skipped();
        this.#open.forEach(this.#wake);
      },
    });
  }

  /** Whether the read may be answered from this member's state, without a read index. */
  #allowsLocal({ consistency, maxStaleMs = Infinity }: ReadOptions): boolean {
    return consistency === 'stale' && this.#quorumLoss.ms <= maxStaleMs;
  }

  /** Reports to the client of a stale read how old its result may be. */
  contactHeaders(consistency: ReadOptions['consistency']): readonly string[] {
    const isKnown = consistency !== 'stale' || this.#replica.inContact;
    const ms = isKnown ? 0 : Math.ceil(this.#quorumLoss.ms);
    return ['X-Consul-KnownLeader', String(isKnown), 'X-Consul-LastContact', String(ms)];
  }

  get size(): number {
    return this.#open.size;
  }

  /** The keys for which a client waits. */
  *awaitedKeys(): Iterable<ByteString> {
    for (const query of this.#open) if (mayAwaitLock(query)) yield query.read.key;
  }

  /** A query alone does not show whether its client wants the lock. A refused `acquire` does. */
  *waiters(): Iterable<UnqueuedWaiter> {
    const { state } = this.#replica;
    const idOf = ({ client, key }: UnqueuedWaiter): string => `${client.id} ${key}`;
    const watchers = new Map<string, UnqueuedWaiter>();
    for (const query of this.#open) {
      const { key } = query.read;
      if (!mayAwaitLock(query) || holdOf(state, key) === undefined) continue;
      const watcher = { key, client: this.flowOf(query.call).client, owner: '', uncertain: true };
      if (watchers.set(idOf(watcher), watcher).size === WATCHERS_LISTED_MAX) break;
    }
    const refused = [
      ...this.attempts.waiters(
        this.#ports.clock.monotonicMs(),
        (key) => holdOf(state, key)?.token,
        (one) => watchers.has(idOf(one)),
      ),
    ];
    for (const one of refused) watchers.delete(idOf(one));
    yield* refused;
    yield* watchers.values();
  }

  flowOf(call: Call): Flow {
    if (call.flow !== undefined) return call.flow;
    const connection = { protocol: 'consul', host: 'embedded', describe: () => ({}), close() {} };
    this.#sharedFlow ??= this.#clients.connect(connection).newFlow();
    return this.#sharedFlow;
  }

  /** Runs `then` in the call's flow once the state is new enough, or fails the call. */
  whenCurrent(call: Call, options: ReadOptions, then: () => void): void {
    const reached = (): void => this.flowOf(call).read(READ, 0, then);
    if (options.consistency === 'stale') this.#replica.attend();
    if (this.#allowsLocal(options) && this.#replica.joined) reached();
    else this.#replica.readIndex({ reached, failed: (why) => this.#fail(call, why) });
  }

  scan(call: Call, request: ScanRequest, done: (listings: readonly Listing[]) => void): void {
    if (request.prefixes.length === 0) done(NO_LISTINGS);
    else this.#scans.read(call, this.flowOf(call), request, done);
  }

  serve(call: Call, options: ReadOptions, read: Read): void {
    this.whenCurrent(call, options, () => this.#look(call, options, read));
  }

  /** Answers every query now. An early answer is allowed, and its client asks again. */
  drain(): void {
    this.#isDraining = true;
    for (const query of this.#open) this.#timeOut(query);
  }

  close(): void {
    this.#unsubscribe();
    this.#quorumTimer?.cancel();
    this.oldDeletions.close();
    for (const query of this.#open) this.#end(query);
    this.#sharedFlow?.client.end();
  }

  #fail(call: Call, error: LockstepError): void {
    this.flowOf(call).run(() => call.reply(failureReply(error)));
  }

  /** Answers or waits. A query that has waited before passes `endsAtMs`, or 0 if it has ended. */
  #look(call: Call, options: ReadOptions, read: Read, endsAtMs?: number): void {
    if (call.isAbandoned) return;
    const prefixes = read.prefixes?.(this.#replica.state) ?? [];
    this.scan(call, { keyspace: read.keyspace, prefixes }, (listings) => {
      const { state } = this.#replica;
      const indexes = unambiguous(state, read.indexes(state, listings), options);
      const hasWaited = endsAtMs !== undefined;
      if (this.#isDraining || endsAtMs === 0 || isNews(state, indexes, options, hasWaited)) {
        const contact = this.contactHeaders(options.consistency);
        call.reply(
          read.answer(state, ['X-Consul-Index', String(indexes.index), ...contact], listings),
        );
        return;
      }
      const refusal = hasWaited ? undefined : this.#refusalToWait(call);
      if (refusal === undefined) this.#begin(call, options, read, indexes, endsAtMs);
      else call.reply(refusal);
    });
  }

  #refusalToWait({ principal = 0 }: Call): Reply | undefined {
    if (this.#open.size >= QUERIES_MAX) {
      countRefusal('open-requests', clientOn('consul'));
      return TOO_MANY;
    }
    const tenant = tenantOf(this.#replica.state, principal);
    if (tenant === undefined) return undefined;
    // A tenant leaves as many as it takes: the holder of a Go lock gives up when it gets no query.
    const taken = this.#openOfTenant.get(tenant.id) ?? 0;
    if (taken >= QUERIES_MAX - this.#open.size) {
      countRefusal('open-requests', `a client of tenant ${tenant.name}`);
      return TOO_MANY_OF_TENANT;
    }
    const mayWatch = gateOf(this.#replica, this.#ports.clock).mayWatch(principal);
    return mayWatch ? undefined : TOO_MANY_OF_TENANT;
  }

  #begin(
    call: Call,
    options: ReadOptions,
    read: Read,
    { wakesUnder }: Indexes,
    formerEndMs: number | undefined,
  ): void {
    const { clock, random } = this.#ports;
    const nowMs = clock.monotonicMs();
    const endsAtMs =
      formerEndMs ?? nowMs + waitMsOf(call, options) * (1 + (JITTER * random.u32()) / 2 ** 32);
    const timer = clock.setTimer(Math.max(0, endsAtMs - nowMs), () => this.#timeOut(query));
    const { key, isPrefix } = wakesUnder === undefined ? read : { key: wakesUnder, isPrefix: true };
    const tenant = tenantOf(this.#replica.state, call.principal ?? 0)?.id;
    const query: Waiting = { key, isPrefix, call, read, options, endsAtMs, timer, tenant };
    this.#count(tenant, 1);
    if (read.prefixes !== undefined) call.slot?.leave();
    call.onAbandoned = () => this.#end(query);
    call.answerEarly = () => this.#timeOut(query);
    this.flowOf(call).client.watches++;
    this.#open.add(query);
    this.#asleep.of(read.keyspace).add(query);
    read.waits?.();
    this.#checkQuorumLater();
  }

  #count(tenant: TenantId | undefined, change: number): void {
    if (tenant === undefined) return;
    const count = (this.#openOfTenant.get(tenant) ?? 0) + change;
    if (count === 0) this.#openOfTenant.delete(tenant);
    else this.#openOfTenant.set(tenant, count);
  }

  #end(query: Waiting): void {
    if (!this.#open.delete(query)) return;
    this.#count(query.tenant, -1);
    query.timer.cancel();
    query.call.answerEarly = undefined;
    this.flowOf(query.call).client.watches--;
    this.#woken.delete(query);
    this.#asleep.of(query.read.keyspace).delete(query);
  }

  /** A timeout needs a quorum too, or a client with short waits would never notice its loss. */
  #timeOut(query: Waiting): void {
    const { call, options, read } = query;
    this.#end(query);
    const answer = (): void => this.#look(call, options, read, 0);
    if (this.#isDraining) this.flowOf(call).read(READ, 0, answer);
    else this.whenCurrent(call, options, answer);
  }

  #applied({ events }: AppliedTransaction): void {
    if (this.#open.size === 0 && this.#scans.isIdle) return;
    for (const event of events) {
      if (event.kind !== 'change') continue;
      this.#scans.changed(event);
      this.#asleep.get(event.keyspace)?.each(event.key, (query) => {
        if (query.read.ignores?.(event.key) !== true) this.#wake(query);
      });
    }
  }

  /** The reply is made later, in the flow of the query's client, so that apply does not wait. */
  readonly #wake = (query: Waiting): void => {
    this.#asleep.of(query.read.keyspace).delete(query);
    this.#woken.add(query);
    if (!this.#isWaking) this.#ports.scheduler.post(this.#resumeWoken);
    this.#isWaking = true;
  };

  readonly #resumeWoken = (): void => {
    let left = WAKE_BATCH;
    for (const query of this.#woken) {
      if (left-- === 0) break;
      const { call, options, read, endsAtMs } = query;
      this.#end(query);
      this.flowOf(call).read(READ, 0, () => this.#look(call, options, read, endsAtMs));
    }
    this.#isWaking = this.#woken.size > 0;
    if (this.#isWaking) this.#ports.scheduler.post(this.#resumeWoken);
  };

  /** The holder of a Go lock learns only from its open query that it may have lost the lock. */
  #checkQuorumLater(): void {
    if (this.#isCheckingQuorum || this.#open.size === 0) return;
    this.#isCheckingQuorum = true;
    const checked = (error?: LockstepError): void => {
      this.#isCheckingQuorum = false;
      if (error !== undefined) this.#failUnlessStale(error);
      this.#checkQuorumLater();
    };
    this.#quorumTimer = this.#ports.clock.setTimer(QUORUM_CHECK_MS, () =>
      this.#replica.readIndex({ reached: () => checked(), failed: checked }),
    );
  }

  #failUnlessStale(error: LockstepError): void {
    for (const query of this.#open) {
      if (this.#allowsLocal(query.options)) continue;
      this.#end(query);
      this.#fail(query.call, error);
    }
  }
}

/**
 * The holder of a Go lock watches it with consistent reads, and gives it up if one fails. After an
 * early answer it waits in a read that it would repeat at another member.
 */
function waitMsOf(call: Call, { consistency, waitMs }: ReadOptions): number {
  const endsEarly = consistency === 'consistent' && call.isUnrepeatable;
  return endsEarly ? Math.min(waitMs, UNREPEATABLE_WAIT_MS) : waitMs;
}

/**
 * A recovery keeps uncommitted writes, and a watcher may know their indexes for other results. A
 * plain read still gets the key's own index, which some clients pass to `cas`.
 */
function unambiguous(state: StateView, indexes: Indexes, options: ReadOptions): Indexes {
  const index = options.index > 1 ? undoneUntil(state, indexes.index) : undefined;
  return index === undefined ? indexes : { ...indexes, index };
}

/** As in Consul, a new query does not wait if its index is behind, even without a change. */
function isNews(
  state: StateView,
  { index, changedAt }: Indexes,
  options: ReadOptions,
  hasWaited: boolean,
): boolean {
  // Clients that have seen nothing yet send the index 1.
  if (options.index <= 1) return index > options.index;
  // A restore has dropped whatever the client saw after the backup.
  if (options.index < state.lastJump) return index !== options.index;
  return (hasWaited ? changedAt : index) > options.index;
}
