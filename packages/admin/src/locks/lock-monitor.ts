import { Journal } from '@lockstep/journal';
import { createSlicer } from '@lockstep/listener';
import { runWhole, type Sliced } from '@lockstep/model';
import { type Adapter, backgroundSink, type InspectLocks, type Replica } from '@lockstep/replica';
import {
  type AppliedTransaction,
  BRIDGE_BINDINGS,
  FENCED_WRITE,
  type LeaseEndedEvent,
} from '@lockstep/state-machine';
import { ChangeRecorder } from '../changes/recorder.ts';
import { type Authors, LockAuthors } from '../clients/authors.ts';
import { type Identify, identifyNone } from '../clients/identify.ts';
import { Recorder } from '../history/recorder.ts';
import { OneAtATime } from '../one-at-a-time.ts';
import { Applying } from './applying.ts';
import { BRIDGE, type BridgedAdapter, BridgeInspector, type PlaceOf } from './bridge-inspector.ts';
import { listedLocks } from './listed-locks.ts';
import { LockLog } from './lock-log.ts';
import { LockPlaces } from './lock-places.ts';
import { LockSource } from './lock-source.ts';
import { TenantLocks } from './tenant-locks.ts';

/** Shows each transaction to the inspectors of all adapters, and loads them after a snapshot. */
export class LockMonitor {
  readonly replica: Replica;
  readonly log: LockLog;
  readonly journal: Journal;
  readonly recorder: Recorder;
  readonly changes: ChangeRecorder;
  /** Searches for one lock's events, in one line for each tenant. */
  readonly searches = new OneAtATime();
  readonly sources: readonly LockSource[];
  /** The sources that have events, and so metrics. */
  readonly measured: readonly LockSource[];
  readonly places: LockPlaces;
  readonly tenants: TenantLocks;
  readonly slicer = createSlicer();
  identify: Identify = identifyNone;
  /** The cluster time of the checkpoint or snapshot after which this member applied every entry. */
  followedSince = 0;
  readonly #bridge: LockSource;
  readonly #applying: Applying;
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
    this.#applying = new Applying(replica);
    this.log = new LockLog(replica, this.#applying);
    this.journal = journal ?? new Journal();
    this.recorder = new Recorder(this.journal, replica, this.#applying, (at, key) =>
      this.tenants.tenantOf(this.sources[at]!, key),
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
      this.places.parties(this.#bridge, key, replica.state.time, 0)[0][0]?.identifier;
    this.sources = [...own, this.#bridge];
    this.places = new LockPlaces(replica, adapters, this.sources);
    this.tenants = new TenantLocks(replica, this.places);
    this.measured = [...own.filter((_, at) => adapters[at]!.inspectLocks), this.#bridge];
    this.#unsubscribe = replica.subscribe(
      backgroundSink({
        transaction: (transaction) => this.#applied(transaction),
        skipped: () => {
          for (const source of this.sources) source.restart(replica.state);
          this.#load();
        },
      }),
    );
    this.recorder.start();
    this.#load(journal !== undefined);
  }

  rememberAuthors(authors: Authors, identify: Identify): void {
    this.identify = identify;
    for (const source of this.sources) source.authors = new LockAuthors(authors, this.#applying);
  }

  get isLoading(): boolean {
    return this.#waiting !== undefined;
  }

  /** Resolves when the inspectors know all locks. */
  async loaded(): Promise<void> {
    const waiting = this.#waiting;
    if (waiting !== undefined) await new Promise<void>((resolve) => waiting.push(resolve));
  }

  sourceOf(protocol: string): LockSource | undefined {
    return this.sources.find((source) => source.protocol === protocol);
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
    const { interruptions } = this.log;
    const { end } = this.log.recent;
    this.#applying.begin(transaction, leaseEnd);
    this.recorder.wallTimes.note(transaction.time, transaction.wall);
    for (const { inspector } of this.sources) inspector.applied(transaction);
    if (this.log.interruptions !== interruptions) this.#dissolveAdopted(transaction, end);
    this.#applying.end();
    this.changes.applied(transaction);
    this.recorder.reached(transaction);
  }

  /** A new bridge takes over the present holds. `from` is the transaction's first change. */
  #dissolveAdopted({ events, time }: AppliedTransaction, from: number): void {
    if (!events.some((one) => one.kind === 'change' && one.keyspace === BRIDGE_BINDINGS)) return;
    const { recent } = this.log;
    for (let at = Math.max(from, recent.first); at < recent.end; at++) {
      const change = recent.entry(at);
      if (change.source !== this.#bridge.number || change.kind !== 'granted') continue;
      const [source, key] = this.places.unbridged(this.#bridge, change.key);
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
      this.recorder.resume();
      this.log.interrupt();
      for (const resolve of this.#waiting ?? []) resolve();
      this.#waiting = undefined;
    };
    this.#waiting ??= [];
    this.recorder.pause();
    this.log.interrupt();
    if (isAtOnce) {
      runWhole(loadAll());
      done();
    } else this.slicer.run(loadAll(), done, () => load !== this.#loads);
  }
}
