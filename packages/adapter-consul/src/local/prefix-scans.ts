import type { ByteString, Revision } from '@lockstep/model';
import type { Flow, Replica } from '@lockstep/replica';
import type { AnyKeyspace, ChangeEvent, LiveRecord, StateView } from '@lockstep/state-machine';
import { ENTRIES, TOMBSTONES } from '../state/keyspaces.ts';
import type { Call } from '../wire/call.ts';
import { type Watch, WatchIndexes } from './watch-index.ts';

const STEP_RECORDS = 512;
/** A scan of more records needs the call's `slot`, so that few long lists exist at a time. */
export const UNRESERVED_RECORDS_MAX = 10_000;

/**
 * The records under one prefix. The scan takes many steps, and the writes in between are kept as
 * corrections. Together they give the state at the scan's last step.
 */
export class Listing<V = unknown> implements Watch {
  readonly key: ByteString;
  readonly isPrefix = true;
  /** The revision of the latest write or remembered delete under the prefix; 0 if there is none. */
  newest: Revision = 0;
  readonly #keys: ByteString[] = [];
  readonly #records: LiveRecord<V>[] = [];
  readonly #corrections = new Map<ByteString, LiveRecord<V> | undefined>();

  constructor(prefix: ByteString) {
    this.key = prefix;
  }

  /** The number of records that the scan has visited. */
  get size(): number {
    return this.#keys.length;
  }

  add(key: ByteString, record: LiveRecord<V>): void {
    this.#keys.push(key);
    this.#records.push(record);
    this.newest = Math.max(this.newest, record.modRevision);
  }

  correct({ key, record, revision }: ChangeEvent): void {
    this.#corrections.set(key, record as LiveRecord<V> | undefined);
    this.newest = Math.max(this.newest, revision);
  }

  /** In key order. */
  *[Symbol.iterator](): Generator<readonly [ByteString, LiveRecord<V>], void> {
    const corrections = this.#corrections;
    const written = [...corrections.keys()].filter((key) => corrections.get(key)).sort();
    for (let scanned = 0, next = 0; scanned < this.size || next < written.length;) {
      const [key, other] = [this.#keys[scanned], written[next]];
      if (key === undefined || (other !== undefined && other < key)) {
        yield [other!, corrections.get(written[next++]!)!];
      } else if (corrections.has(key)) scanned++;
      else yield [key, this.#records[scanned++]!];
    }
  }
}

export interface ScanRequest {
  readonly keyspace: AnyKeyspace;
  readonly prefixes: readonly ByteString[];
  /** After this many records, no further prefix is begun. */
  readonly recordsMax?: number;
}

/** Reads prefixes in steps of a client's flow, with a result from one point in the log. */
export class PrefixScans {
  readonly #replica: Replica;
  readonly #open = new WatchIndexes<Listing>();
  #count = 0;
  #skips = 0;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  get isIdle(): boolean {
    return this.#count === 0;
  }

  changed(event: ChangeEvent): void {
    if (this.isIdle) return;
    this.#open.get(event.keyspace)?.each(event.key, (listing) => listing.correct(event));
  }

  /** A snapshot has replaced the state without events, so the open scans start again. */
  skipped(): void {
    this.#skips++;
  }

  /** The listings are current when `done` runs. It never runs after a disconnect. */
  read(call: Call, flow: Flow, request: ScanRequest, done: (listings: Listing[]) => void): void {
    const open = this.#open.of(request.keyspace);
    const begin = (recordsMax: number): void => {
      const listings: Listing[] = [];
      const skips = this.#skips;
      const steps = this.#scan(request, listings);
      const stop = (): void => {
        if (call.onAbandoned !== stop) return;
        call.onAbandoned = undefined;
        for (const listing of listings) open.delete(listing);
        this.#count--;
      };
      if (call.isAbandoned) return;
      this.#count++;
      call.onAbandoned = stop;
      flow.read('consul scan', 0, () => {
        if (call.onAbandoned !== stop) return false;
        const { done: isDone, value: records = 0 } = steps.next();
        if (!isDone && records <= recordsMax && skips === this.#skips) return true;
        stop();
        if (skips !== this.#skips) begin(recordsMax);
        else if (isDone) done(listings);
        else call.slot!.take(() => begin(Number.POSITIVE_INFINITY));
        return false;
      });
    };
    begin(call.slot === undefined ? Number.POSITIVE_INFINITY : UNRESERVED_RECORDS_MAX);
  }

  /** Yields the number of records so far. */
  *#scan(request: ScanRequest, listings: Listing[]): Generator<number, undefined> {
    const { keyspace, prefixes, recordsMax = Number.POSITIVE_INFINITY } = request;
    let records = 0;
    for (const prefix of prefixes) {
      if (records > recordsMax) return;
      if (listings.length > 0) yield records;
      const listing = new Listing(prefix);
      listings.push(listing);
      this.#open.of(keyspace).add(listing);
      const add = (key: ByteString, record: LiveRecord): void => listing.add(key, record);
      for (const _ of this.#each(keyspace, prefix, add)) yield records + listing.size;
      records += listing.size;
      if (keyspace !== ENTRIES || prefix === '') continue;
      const deleted = (_: ByteString, { value }: LiveRecord): void => {
        listing.newest = Math.max(listing.newest, value as Revision);
      };
      for (const _ of this.#each(TOMBSTONES, prefix, deleted)) yield records;
    }
  }

  *#each(keyspace: AnyKeyspace, prefix: ByteString, visit: Visit): Generator<void, void> {
    let from = visitSome(this.#replica.state, keyspace, prefix, prefix, visit);
    while (from !== undefined) {
      yield;
      from = visitSome(this.#replica.state, keyspace, prefix, from, visit);
    }
  }
}

type Visit = (key: ByteString, record: LiveRecord) => void;

/** Returns the key at which the next step begins, if there is one. */
function visitSome(
  state: StateView,
  keyspace: AnyKeyspace,
  prefix: ByteString,
  from: ByteString,
  visit: Visit,
): ByteString | undefined {
  let left = STEP_RECORDS;
  let next: ByteString | undefined;
  state.range(keyspace, from, undefined, (key, record) => {
    if (!key.startsWith(prefix)) return false;
    if (left-- === 0) next = key;
    else visit(key, record);
    return next === undefined;
  });
  return next;
}
