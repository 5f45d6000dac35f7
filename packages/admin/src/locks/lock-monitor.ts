import { Journal } from '@lockstep/journal';
import { createSlicer } from '@lockstep/listener';
import {
  ascending,
  type ByteString,
  type LeaseHandle,
  mapSliced,
  runWhole,
  type Sliced,
  sortSliced,
} from '@lockstep/model';
import {
  type Adapter,
  backgroundSink,
  type InspectLocks,
  keyText,
  type LockParty,
  lockRowOf,
  type Replica,
} from '@lockstep/replica';
import {
  type AppliedTransaction,
  type BoundPlace,
  BRIDGE_BINDINGS,
  bridgedLock,
  contendersOf,
  FENCED_WRITE,
  type LeaseEndedEvent,
  type LockRow,
  type PlaceKind,
  type Use,
} from '@lockstep/state-machine';
import { type Tenant, tenantsOf } from '@lockstep/tenants';
import type { Metric } from 'prom-client';
import { ChangeRecorder } from '../changes/recorder.ts';
import { type Authors, LockAuthors } from '../clients/authors.ts';
import { type Identify, identifyNone } from '../clients/identify.ts';
import { Recorder } from '../history/recorder.ts';
import { OneAtATime } from '../one-at-a-time.ts';
import { chrootOf, type TenantCaller } from '../tenants/tenant-scope.ts';
import {
  BRIDGE,
  type BridgedAdapter,
  BridgeInspector,
  contendedPlaces,
  type PlaceOf,
} from './bridge-inspector.ts';
import { listedLocks } from './listed-locks.ts';
import { LockLog } from './lock-log.ts';
import { type LockCounts, lockMetrics } from './lock-metrics.ts';
import { LockSource } from './lock-source.ts';

export interface FoundLock {
  readonly source: LockSource;
  readonly key: ByteString;
  readonly name: string;
}

/** Follows the locks of all adapters on one member, for the routes, the stream and the metrics. */
export class LockMonitor {
  readonly replica: Replica;
  readonly log: LockLog;
  readonly journal: Journal;
  readonly recorder: Recorder;
  readonly changes: ChangeRecorder;
  /** Searches for one lock's events, in one line for each tenant. */
  readonly searches = new OneAtATime();
  readonly sources: readonly LockSource[];
  readonly slicer = createSlicer();
  identify: Identify = identifyNone;
  /** The cluster time of the checkpoint or snapshot after which this member applied every entry. */
  followedSince = 0;
  #authors: Authors | undefined;
  readonly #measured: readonly LockSource[];
  readonly #bridge: LockSource;
  readonly #adapters: readonly BridgedAdapter[];
  /** By keyspace id, with the number of the adapter's source. */
  readonly #kinds = new Map<number, { kind: PlaceKind; number: number }>();
  readonly #unsubscribe: () => void;
  /** Undefined once the inspectors have loaded. */
  #waiting: (() => void)[] | undefined;
  #loads = 0;

  /** With a `journal`, call it as soon as the replica has opened, before the log is replayed. */
  constructor(
    replica: Replica,
    adapters: readonly (Pick<Adapter<never>, 'listLocks' | 'inspectLocks' | 'keys'> &
      BridgedAdapter)[],
    journal?: Journal,
  ) {
    this.replica = replica;
    this.#adapters = adapters;
    for (const [number, { extension }] of adapters.entries()) {
      for (const kind of extension?.places ?? [])
        this.#kinds.set(kind.keyspace.id, { kind, number });
    }
    this.log = new LockLog(replica);
    this.journal = journal ?? new Journal();
    this.recorder = new Recorder(this.journal, replica, (at, key) =>
      this.tenantOf(this.sources[at]!, key),
    );
    const stores = adapters.flatMap(({ keys = [] }) => keys);
    this.changes = new ChangeRecorder(replica, this.journal, stores);
    const own = adapters.map((adapter, at) => {
      const inspect = adapter.inspectLocks ?? listedLocks(adapter);
      return new LockSource(adapter.name, at, inspect, this.log, this.recorder, replica.state);
    });
    const placeOf: PlaceOf = (protocol, key) => this.sourceOf(protocol)?.inspector.placeOf?.(key);
    const inspectBridge: InspectLocks = (state, observer) =>
      new BridgeInspector(state, observer, adapters, placeOf);
    this.#bridge = new LockSource(
      BRIDGE,
      own.length,
      inspectBridge,
      this.log,
      this.recorder,
      replica.state,
    );
    this.#bridge.identifierOf = (key) =>
      this.parties(this.#bridge, key, replica.state.time, 0)[0][0]?.identifier;
    this.sources = [...own, this.#bridge];
    this.#measured = [...own.filter((_, at) => adapters[at]!.inspectLocks), this.#bridge];
    this.#unsubscribe = replica.subscribe(
      backgroundSink({
        transaction: (transaction) => this.#applied(transaction),
        skipped: () => {
          for (const source of this.sources) source.restart(replica.state);
          this.#load();
        },
      }),
    );
    this.#resumeJournal('stopped');
    this.#load(journal !== undefined);
  }

  rememberAuthors(authors: Authors, identify: Identify): void {
    this.#authors = authors;
    this.identify = identify;
    for (const source of this.sources) source.authors = new LockAuthors(authors);
  }

  /** Resolves when the inspectors know all locks. */
  async loaded(): Promise<void> {
    const waiting = this.#waiting;
    if (waiting !== undefined) await new Promise<void>((resolve) => waiting.push(resolve));
  }

  sourceOf(protocol: string): LockSource | undefined {
    return this.sources.find((source) => source.protocol === protocol);
  }

  /** A tenant sees no lock of an adapter that does not say where its locks are. */
  shows(
    tenant: TenantCaller | undefined,
    source: LockSource,
    key: ByteString,
    use: Use = 'read',
  ): boolean {
    if (tenant === undefined) return true;
    const places = this.#placesOf(source, key);
    const mayUse = ({ keyspace: id, location }: BoundPlace): boolean => {
      const keyspace = this.#kinds.get(id)?.kind.keyspace;
      return keyspace !== undefined && tenant.rights().mayAt(use, keyspace, location);
    };
    return places.length > 0 && places.every(mayUse);
  }

  /**
   * The key of the lock that a caller names. A tenant may leave out its database or chroot, as its
   * clients do. A name that listings would show to that tenant takes precedence.
   */
  keyFor(tenant: TenantCaller | undefined, source: LockSource, name: string): ByteString {
    const listed = source.keyOf(name);
    const home = this.homeOf(tenant, source);
    if (home === undefined || this.shows(tenant, source, listed)) return listed;
    const own = source.keyOf(home + name);
    return this.shows(tenant, source, own) ? own : listed;
  }

  /** Whether a listed name begins with a prefix, in either spelling. */
  hasPrefix(
    tenant: TenantCaller | undefined,
    source: LockSource,
    name: string,
    prefix: string,
  ): boolean {
    return name.startsWith(prefix) || !!this.ownName(tenant, source, name)?.startsWith(prefix);
  }

  /** A listed name as the tenant's clients spell it, if that differs. */
  ownName(tenant: TenantCaller | undefined, source: LockSource, name: string): string | undefined {
    const home = this.homeOf(tenant, source);
    return home !== undefined && name.startsWith(home) ? name.slice(home.length) : undefined;
  }

  /** What listings put before the names that a tenant's clients use. */
  homeOf(tenant: TenantCaller | undefined, source: LockSource): string | undefined {
    const rule = this.#adapters[source.number]?.extension?.places?.[0]?.keyspace.tenants;
    if (tenant === undefined || typeof rule !== 'object') return undefined;
    const rights = tenant.rights();
    if (rule.space.lastDatabase && rights.database) return `${rights.database}:`;
    const chroot = chrootOf(rights, rule.space);
    return chroot && keyText(chroot);
  }

  /** The tenant that owns the lock's name now. */
  tenantOf(source: LockSource, key: ByteString): Tenant | undefined {
    const tenants = tenantsOf(this.replica.state);
    if (tenants.size === 0) return undefined;
    const [place] = this.#placesOf(source, key);
    const rules = place && this.#kinds.get(place.keyspace)?.kind.keyspace.tenants;
    if (place === undefined || typeof rules !== 'object') return undefined;
    const name = rules.nameAt?.(place.location) ?? place.location;
    return tenants.byId(tenants.ownerOf(rules.space, name, rules.database));
  }

  keyspaceOf({ protocol, key }: { protocol: string; key: ByteString }): number | undefined {
    return this.sourceOf(protocol)?.inspector.placeOf?.(key).keyspace;
  }

  /** Notes that the journal has all changes so far. While inspectors load, they report none. */
  advance(): void {
    const { revision, time, wall } = this.replica.state;
    this.recorder.wallTimes.note(time, wall);
    if (this.#waiting === undefined) this.journal.advance(revision, wall);
  }

  #resumeJournal(reason: string): void {
    const { revision, wall: at } = this.replica.state;
    this.journal.resume({ revision, at }, reason);
  }

  /** The holders, then the first waiters. On a bridge, the places' inspectors add identifiers. */
  parties(
    source: LockSource,
    key: ByteString,
    clusterMs: number,
    waiters: number,
  ): [LockParty[], LockParty[]] {
    const of = ({ inspector }: LockSource, at: ByteString): [LockParty[], LockParty[]] => [
      inspector.holders(at, clusterMs),
      waiters > 0 ? inspector.queue(at, clusterMs, waiters) : [],
    ];
    const [holders, queue] = of(source, key);
    if (source !== this.#bridge) return [holders, queue];
    const identifiers = new Map<LeaseHandle | undefined, ByteString | undefined>();
    for (const place of this.#placesOf(source, key)) {
      for (const party of of(...this.#lockAt(place)).flat()) {
        if (party.leaseHandle !== undefined) identifiers.set(party.leaseHandle, party.identifier);
      }
    }
    const named = (party: LockParty): LockParty => ({
      ...party,
      identifier: identifiers.get(party.leaseHandle),
    });
    return [holders.map(named), queue.map(named)];
  }

  /** A held lock as its holder's protocol knows it. That differs only for a bridged lock. */
  unbridged(source: LockSource, key: ByteString): [LockSource, ByteString] {
    if (source !== this.#bridge) return [source, key];
    const [head] = contendersOf(this.replica.state, key, 1);
    return this.#lockAt(this.#placesOf(source, key)[head!.place]!);
  }

  #lockAt(place: BoundPlace): [LockSource, ByteString] {
    const { kind, number } = this.#kinds.get(place.keyspace)!;
    const source = this.sources[number]!;
    return [source, source.inspector.keyAt?.(place) ?? place.location + (kind.suffix ?? '')];
  }

  #placesOf(source: LockSource, key: ByteString): readonly BoundPlace[] {
    if (source === this.#bridge) return bridgedLock(this.replica.state, key)?.places ?? [];
    const [first] = this.#adapters[source.number]!.extension?.places ?? [];
    if (first === undefined) return [];
    return [source.inspector.placeOf?.(key) ?? { keyspace: first.keyspace.id, location: key }];
  }

  /** The locks with a prefix, by name. Some may be free again by the time it returns. */
  *find(
    prefix: string,
    withPlainKeys: boolean,
    clusterMs?: number,
    tenant?: TenantCaller,
  ): Sliced<FoundLock[]> {
    const found: FoundLock[] = [];
    for (const source of this.sources) {
      for (const key of source.inspector.keys(withPlainKeys, clusterMs)) {
        const name = key === undefined ? undefined : source.nameOf(key);
        if (
          name !== undefined &&
          this.hasPrefix(tenant, source, name, prefix) &&
          this.shows(tenant, source, key!)
        )
          found.push({ source, key: key!, name });
        yield;
      }
    }
    const sorted = yield* sortSliced(found, (a, b) => ascending(a.name, b.name));
    // A lock whose holder changed during the scan may have been found twice.
    return yield* mapSliced(sorted.entries(), ([at, lock]) => {
      const next = sorted[at + 1];
      return next?.key === lock.key && next.source === lock.source ? undefined : lock;
    });
  }

  /** The rows of `/locks`, by name. */
  *rows(clusterMs: number, tenant?: TenantCaller): Sliced<LockRow[]> {
    while (this.#waiting !== undefined) yield;
    return yield* mapSliced(yield* this.find('', true, clusterMs, tenant), ({ source, key }) => {
      if (source.isHidden(key)) return undefined;
      const row = lockRowOf(source.protocol, source.inspector, key, clusterMs);
      const ownName = row && this.ownName(tenant, source, row.name);
      return row && ownName !== undefined ? { ...row, ownName } : row;
    });
  }

  metrics(): Metric[] {
    return lockMetrics(this.#measured, (source) => this.#counts(source));
  }

  /** The contenders of a bridged lock count under the bridge, and not under their adapters. */
  #counts({ inspector, number }: LockSource): LockCounts {
    const { state } = this.replica;
    const adapter = this.#adapters[number];
    let { held, waiters } = inspector.counts();
    for (const place of adapter ? contendedPlaces(state, adapter) : []) {
      const own = inspector.countsAt?.(place);
      const lock = own ? undefined : inspector.summary(place.location, state.time, false);
      held -= own?.held ?? (lock?.token ? 1 : 0);
      waiters -= (own ?? lock)?.waiters ?? 0;
    }
    return { held, waiters };
  }

  close(): void {
    this.#loads++;
    this.#unsubscribe();
  }

  #applied(transaction: AppliedTransaction): void {
    let leaseEnd: LeaseEndedEvent | undefined;
    for (const event of transaction.events) {
      if (event.kind === 'lease-ended') leaseEnd = event;
      if (event.kind !== 'adapter' || event.protocol !== FENCED_WRITE) continue;
      const source = this.sourceOf(event.payload as string);
      if (source !== undefined) source.statistics.fencedWrites++;
    }
    this.log.revision = transaction.revision;
    this.log.wall = transaction.wall;
    this.#authors?.follow(transaction);
    this.recorder.follow(transaction, leaseEnd);
    const {
      interruptions,
      recent: { end },
    } = this.log;
    for (const { inspector } of this.sources) inspector.applied(transaction);
    if (this.log.interruptions !== interruptions) this.#dissolveAdopted(transaction, end);
    this.#authors?.follow(undefined);
    this.recorder.follow(undefined);
    this.changes.applied(transaction);
    if (this.#waiting === undefined) this.journal.advance(transaction.revision, transaction.wall);
  }

  /** A new bridge takes over the present holds. `from` is the transaction's first change. */
  #dissolveAdopted({ events, time }: AppliedTransaction, from: number): void {
    if (!events.some((one) => one.kind === 'change' && one.keyspace === BRIDGE_BINDINGS)) return;
    const { recent } = this.log;
    for (let at = Math.max(from, recent.first); at < recent.end; at++) {
      const change = recent.entry(at);
      if (change.source !== this.#bridge.number || change.kind !== 'granted') continue;
      const [source, key] = this.unbridged(this.#bridge, change.key);
      for (const { owner, token = 0 } of source.inspector.holders(key, time))
        source.dissolved(key, owner, token);
    }
  }

  #load(isAtOnce = false): void {
    const load = ++this.#loads;
    this.followedSince = this.replica.state.time;
    this.changes.reload();
    const inspectors = this.sources.map(({ inspector }) => inspector);
    for (const source of this.sources) {
      source.representatives = inspectors.filter(
        (one) => one !== source.inspector && one.represents,
      );
    }
    function* loadAll(): Sliced<void> {
      for (const inspector of inspectors) yield* inspector.load?.() ?? [];
    }
    const done = (): void => {
      if (this.journal.reached.revision < this.replica.state.revision)
        this.#resumeJournal('snapshot');
      this.log.interrupt();
      for (const resolve of this.#waiting ?? []) resolve();
      this.#waiting = undefined;
    };
    this.#waiting ??= [];
    this.log.interrupt();
    if (isAtOnce) {
      runWhole(loadAll());
      done();
    } else this.slicer.run(loadAll(), done, () => load !== this.#loads);
  }
}
