import type { ByteString, LeaseHandle } from '@lockstep/model';
import type { LockParty, Replica } from '@lockstep/replica';
import {
  type BoundPlace,
  bridgedLock,
  contendersOf,
  type PlaceKind,
} from '@lockstep/state-machine';
import { type BridgedAdapter, contendedPlaces } from './bridge-inspector.ts';
import type { LockCounts, LockSource } from './lock-source.ts';

type Keyspace = PlaceKind['keyspace'];

/** Where locks are stored. That relates a bridged lock to the adapters' locks that it joins. */
export class LockPlaces {
  readonly #replica: Replica;
  readonly #adapters: readonly BridgedAdapter[];
  readonly #sources: readonly LockSource[];
  /** By keyspace id, with the number of the adapter's source. */
  readonly #kinds = new Map<number, { kind: PlaceKind; number: number }>();

  /** `sources` has one for each adapter, and then the bridge's. */
  constructor(
    replica: Replica,
    adapters: readonly BridgedAdapter[],
    sources: readonly LockSource[],
  ) {
    this.#replica = replica;
    this.#adapters = adapters;
    this.#sources = sources;
    for (const [number, { extension }] of adapters.entries()) {
      for (const kind of extension?.places ?? [])
        this.#kinds.set(kind.keyspace.id, { kind, number });
    }
  }

  /** Empty if the adapter does not say where its locks are. */
  of(source: LockSource, key: ByteString): readonly BoundPlace[] {
    if (this.#isBridge(source)) return bridgedLock(this.#replica.state, key)?.places ?? [];
    const first = this.firstKeyspaceOf(source);
    if (first === undefined) return [];
    return [source.inspector.placeOf?.(key) ?? { keyspace: first.id, location: key }];
  }

  keyspaceWith(id: number): Keyspace | undefined {
    return this.#kinds.get(id)?.kind.keyspace;
  }

  firstKeyspaceOf({ number }: LockSource): Keyspace | undefined {
    return this.#adapters[number]?.extension?.places?.[0]?.keyspace;
  }

  keyspaceOf({ protocol, key }: { protocol: string; key: ByteString }): number | undefined {
    const source = this.#sources.find((one) => one.protocol === protocol);
    return source?.inspector.placeOf?.(key).keyspace;
  }

  /** The contenders of a bridged lock count under the bridge, and not under their adapters. */
  counts({ inspector, number }: LockSource): LockCounts {
    const { state } = this.#replica;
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
    if (!this.#isBridge(source)) return [holders, queue];
    const identifiers = new Map<LeaseHandle | undefined, ByteString | undefined>();
    for (const place of this.of(source, key)) {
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
    if (!this.#isBridge(source)) return [source, key];
    const [head] = contendersOf(this.#replica.state, key, 1);
    return this.#lockAt(this.of(source, key)[head!.place]!);
  }

  #lockAt(place: BoundPlace): [LockSource, ByteString] {
    const { kind, number } = this.#kinds.get(place.keyspace)!;
    const source = this.#sources[number]!;
    return [source, source.inspector.keyAt?.(place) ?? place.location + (kind.suffix ?? '')];
  }

  #isBridge({ number }: LockSource): boolean {
    return number === this.#adapters.length;
  }
}
