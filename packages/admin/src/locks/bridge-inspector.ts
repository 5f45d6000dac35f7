import type { ByteString, ClusterTimeMs, Sliced, Token } from '@lockstep/model';
import {
  type Adapter,
  commonEnding,
  type LockInspector,
  type LockObserver,
  type LockParty,
  type LockSummary,
  RELEASED,
} from '@lockstep/replica';
import {
  type AppliedTransaction,
  type BoundPlace,
  BRIDGE_BINDINGS,
  BRIDGE_QUEUE,
  type BridgeContender,
  BridgeRole,
  bindingIndex,
  bridgedLock,
  bridgeForcedRelease,
  type ChangeEvent,
  contendersOf,
  encodeForcedRelease,
  ForcedRelease,
  hasBindings,
  isClosedAt,
  lockPlaceAt,
  type PlaceKind,
  parseQueueKey,
  queuedNames,
  type StateView,
} from '@lockstep/state-machine';

export const BRIDGE = 'bridge';

export type BridgedAdapter = Pick<Adapter<never>, 'name' | 'nameLease'> &
  Partial<Pick<Adapter<never>, 'extension'>>;

/** The place of an adapter's lock, if the adapter's inspector has `placeOf`. */
export type PlaceOf = (protocol: string, key: ByteString) => BoundPlace | undefined;

/** The places that an adapter has in the bridged locks that have contenders. */
export function* contendedPlaces(state: StateView, adapter: BridgedAdapter): Iterable<BoundPlace> {
  const keyspaces = new Set(adapter.extension?.places?.map(({ keyspace }) => keyspace.id));
  if (keyspaces.size === 0) return;
  for (const name of queuedNames(state)) {
    yield* bridgedLock(state, name)!.places.filter(({ keyspace }) => keyspaces.has(keyspace));
  }
}

interface Grant {
  readonly owner: ByteString;
  readonly ticket: Token;
  /** Undefined for a grant that already existed when the inspector loaded. */
  readonly at: ClusterTimeMs | undefined;
}

/** Shows each bridged lock as one row with one queue, in place of the adapters' own rows. */
export class BridgeInspector implements LockInspector {
  readonly #state: StateView;
  readonly #observer: LockObserver;
  readonly #adapters: readonly BridgedAdapter[];
  readonly #placeOf: PlaceOf;
  readonly #kinds = new Map<number, { kind: PlaceKind; adapter: BridgedAdapter }>();
  readonly #grants = new Map<ByteString, Grant>();

  constructor(
    state: StateView,
    observer: LockObserver,
    adapters: readonly BridgedAdapter[],
    placeOf: PlaceOf,
  ) {
    this.#state = state;
    this.#observer = observer;
    this.#adapters = adapters;
    this.#placeOf = placeOf;
    for (const adapter of adapters) {
      for (const kind of adapter.extension?.places ?? []) {
        this.#kinds.set(kind.keyspace.id, { kind, adapter });
      }
    }
  }

  *load(): Sliced<void> {
    for (const name of queuedNames(this.#state)) {
      const [head] = contendersOf(this.#state, name, 1);
      if (head !== undefined && this.#holds(name, head) && !this.#grants.has(name)) {
        this.#grants.set(name, {
          owner: this.#owner(name, head),
          ticket: head.ticket,
          at: undefined,
        });
      }
      yield;
    }
  }

  applied(transaction: AppliedTransaction): void {
    const state = this.#state;
    if (this.#grants.size === 0 && !hasBindings(state)) return;
    for (const event of transaction.events) {
      if (event.kind !== 'change') continue;
      if (event.keyspace === BRIDGE_BINDINGS) this.#observer.reset();
      if (event.keyspace !== BRIDGE_QUEUE) {
        this.#followKey(event, transaction);
        continue;
      }
      const { name, ticket } = parseQueueKey(event.key);
      this.#followHead(name, transaction);
      const [joined] = event.previous === undefined ? contendersOf(state, name, 1, ticket) : [];
      if (
        joined?.ticket === ticket &&
        !joined.isOpen &&
        this.#grants.get(name)?.ticket !== ticket
      ) {
        this.#observer.queued(name, this.#owner(name, joined), ticket);
      } else this.#observer.changed(name);
    }
  }

  keys(): Iterable<ByteString> {
    return queuedNames(this.#state);
  }

  contended(): Iterable<ByteString> {
    return this.counts().waiters > 0 ? this.keys() : [];
  }

  summary(name: ByteString, clusterMs: number): LockSummary | undefined {
    const [head, ...waiters] = contendersOf(this.#state, name);
    if (head === undefined) return undefined;
    const { owner, leaseMsLeft } = this.#party(name, head, clusterMs);
    const closed = this.#isClosed(name, head) && { closed: true };
    return { owner, token: head.ticket, leaseMsLeft, waiters: waiters.length, ...closed };
  }

  holders(name: ByteString, clusterMs: number): LockParty[] {
    const at = this.#grants.get(name)?.at;
    return contendersOf(this.#state, name, 1).map((head) => ({
      ...this.#party(name, head, clusterMs),
      ageMs: at === undefined ? undefined : Math.max(0, clusterMs - at),
    }));
  }

  queue(name: ByteString, clusterMs: number, limit: number): LockParty[] {
    const waiters = contendersOf(this.#state, name, limit + 1).slice(1);
    return waiters.map((waiter) => this.#party(name, waiter, clusterMs));
  }

  counts(): { held: number; waiters: number } {
    const held = this.#grants.size;
    return { held, waiters: this.#state.size(BRIDGE_QUEUE) - held };
  }

  releaseCommand(
    key: ByteString,
    tokens: readonly Token[],
    by: string,
    reason: string,
  ): Uint8Array {
    const holders = tokens.map((token) => ({ key, token }));
    return encodeForcedRelease(bridgeForcedRelease.id, new ForcedRelease(holders, by, reason));
  }

  represents(protocol: string, key: ByteString): boolean {
    if (!hasBindings(this.#state)) return false;
    const [first] = this.#adapters.find(({ name }) => name === protocol)?.extension?.places ?? [];
    if (first === undefined) return false;
    const place = this.#placeOf(protocol, key) ?? { keyspace: first.keyspace.id, location: key };
    return bindingIndex(this.#state).placeAt(place.keyspace, place.location) !== undefined;
  }

  #isClosed(name: ByteString, head: BridgeContender): boolean {
    const { kind } = this.#placeKind(name, head);
    return head.role === BridgeRole.Record && isClosedAt(this.#state, kind, head.key);
  }

  #holds(name: ByteString, head: BridgeContender): boolean {
    return head.role === BridgeRole.Record && !this.#isClosed(name, head);
  }

  /** A holder's own key can close without a change of the queue. */
  #followKey({ keyspace, key, record }: ChangeEvent, transaction: AppliedTransaction): void {
    if (!record?.deadline || this.#kinds.get(keyspace.id)?.kind.form !== 'key') return;
    const name = lockPlaceAt(this.#state, keyspace, key)?.lock.name;
    if (name !== undefined) this.#followHead(name, transaction);
  }

  #followHead(name: ByteString, transaction: AppliedTransaction): void {
    const { time } = this.#state;
    const [head] = contendersOf(this.#state, name, 1);
    const holder = head !== undefined && this.#holds(name, head) ? head : undefined;
    const former = this.#grants.get(name);
    if (former?.ticket === holder?.ticket) return;
    this.#grants.delete(name);
    // After `bridge remove`, the holder keeps the lock under its own protocol.
    if (former !== undefined && bridgedLock(this.#state, name) !== undefined) {
      const heldMs = former.at === undefined ? undefined : time - former.at;
      const ending = commonEnding(transaction) ?? RELEASED;
      this.#observer.ended(name, former.owner, former.ticket, heldMs, ending);
    } else if (former !== undefined) this.#observer.dissolved?.(name, former.owner, former.ticket);
    if (holder === undefined) return;
    const owner = this.#owner(name, holder);
    this.#grants.set(name, { owner, ticket: holder.ticket, at: time });
    this.#observer.granted(name, owner, holder.ticket, time - holder.since);
  }

  #placeKind(name: ByteString, { place }: BridgeContender) {
    return this.#kinds.get(bridgedLock(this.#state, name)!.places[place]!.keyspace)!;
  }

  #owner(name: ByteString, contender: BridgeContender): ByteString {
    if (contender.isOpen) return 'the next client that polls';
    const isShared = contender.role === BridgeRole.Turn && contender.key === '';
    const who = isShared ? 'the next client that polls' : contender.owner;
    return `${this.#placeKind(name, contender).kind.name}: ${who}`;
  }

  #party(name: ByteString, contender: BridgeContender, clusterMs: number): LockParty {
    const { kind, adapter } = this.#placeKind(name, contender);
    const isRecord = contender.role === BridgeRole.Record;
    const record = isRecord ? this.#state.get(kind.keyspace, contender.key) : undefined;
    const lease = record && this.#state.lease(record.lease);
    const deadlines = [contender.deadline, record?.deadline, lease?.deadline];
    const endsAt = Math.min(...deadlines.map((deadline) => deadline || Infinity));
    return {
      owner: this.#owner(name, contender),
      token: contender.ticket,
      ageMs: Math.max(0, clusterMs - contender.since),
      lease: lease && adapter.nameLease?.(lease)?.id,
      leaseMsLeft: endsAt === Infinity ? undefined : Math.max(0, endsAt - clusterMs),
      leaseTtlMs: lease?.deadline === endsAt ? lease.ttlMs : undefined,
      leaseHandle: lease?.handle,
    };
  }
}
