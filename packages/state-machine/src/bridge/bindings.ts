import type { BinaryReader, BinaryWriter, ByteString } from '@lockstep/model';
import { SINCE, UnknownFormatError } from '@lockstep/model';
import type { KeyspaceDefinition, KeyspaceIndex, LiveRecord, StateReader } from '../contract.ts';

export const LOCATION_BYTES_MAX = 1024;

/** Stored after each place's keyspace, so that a keyspace can get more kinds of places later. */
const FIRST_KIND = 0;

export interface BoundPlace {
  /** The id of the keyspace. */
  readonly keyspace: number;
  /** In a binding with `*`, this is a prefix, and each lock's suffix is appended. */
  readonly location: ByteString;
}

/** One lock, with the suffix of a `*` binding filled in. */
export interface BridgedLock {
  readonly name: ByteString;
  readonly places: readonly BoundPlace[];
}

/** One place of one lock. `place` is an index into `lock.places`. */
export interface LockPlace {
  readonly lock: BridgedLock;
  readonly place: number;
}

export const isPattern = (name: ByteString): boolean => name.endsWith('*');

export function writePlaces(writer: BinaryWriter, places: readonly BoundPlace[]): void {
  writer.u8(places.length);
  for (const { keyspace, location } of places)
    writer.u16(keyspace).u8(FIRST_KIND).byteString(location);
}

export function readPlaces(reader: BinaryReader): BoundPlace[] {
  return Array.from({ length: reader.u8() }, () => {
    const [keyspace, kind] = [reader.u16(), reader.u8()];
    if (kind !== FIRST_KIND) throw new UnknownFormatError(`kind of place ${kind} is unknown`);
    return { keyspace, location: reader.byteString() };
  });
}

export const BINDINGS: KeyspaceDefinition<readonly BoundPlace[]> = {
  id: 11,
  name: 'bridge/bindings',
  since: SINCE.bridges,
  unnumbered: true,
  history: false,
  ordered: true,
  codec: {
    encode: writePlaces,
    decode: readPlaces,
    sizeBytes: (places) => places.reduce((sum, { location }) => sum + 8 + location.length, 0),
  },
  index: () => new BindingIndex(),
};

interface Bound {
  readonly name: ByteString;
  readonly places: readonly BoundPlace[];
  readonly place: number;
}

/** Finds the lock at a location. Bindings do not overlap, so their order does not matter. */
export class BindingIndex implements KeyspaceIndex<readonly BoundPlace[]> {
  /** By keyspace and location. */
  readonly #exact = new Map<number, Map<ByteString, Bound>>();
  readonly #prefixes = new Map<number, Map<ByteString, Bound>>();
  readonly #patterns = new Map<ByteString, readonly BoundPlace[]>();

  changed(
    name: ByteString,
    before: LiveRecord<readonly BoundPlace[]> | undefined,
    after: LiveRecord<readonly BoundPlace[]> | undefined,
  ): void {
    const table = isPattern(name) ? this.#prefixes : this.#exact;
    for (const { keyspace, location } of before?.value ?? []) table.get(keyspace)?.delete(location);
    this.#patterns.delete(name);
    if (after === undefined) return;
    const places = after.value;
    if (isPattern(name)) this.#patterns.set(name, places);
    for (const [place, { keyspace, location }] of places.entries()) {
      const bound = table.get(keyspace) ?? new Map<ByteString, Bound>();
      table.set(keyspace, bound.set(location, { name, places, place }));
    }
  }

  get patternCount(): number {
    return this.#patterns.size;
  }

  placeAt(keyspace: number, location: ByteString): LockPlace | undefined {
    const exact = this.#exact.get(keyspace)?.get(location);
    if (exact !== undefined) return { lock: exact, place: exact.place };
    for (const [prefix, { name, places, place }] of this.#prefixes.get(keyspace) ?? []) {
      if (!location.startsWith(prefix)) continue;
      return { lock: withSuffix(name, places, location.slice(prefix.length)), place };
    }
    return undefined;
  }

  /** The place whose location is `key` up to one of its slashes. Ignores bindings with `*`. */
  placeAbove(keyspace: number, key: ByteString): LockPlace | undefined {
    const exact = this.#exact.get(keyspace);
    if (!exact?.size) return undefined;
    for (let at = key.indexOf('/'); at >= 0 && at <= LOCATION_BYTES_MAX;) {
      const bound = exact.get(key.slice(0, at));
      if (bound !== undefined) return { lock: bound, place: bound.place };
      at = key.indexOf('/', at + 1);
    }
    return undefined;
  }

  /** The lock of that name under a binding with `*`. */
  matching(name: ByteString): BridgedLock | undefined {
    for (const [pattern, places] of this.#patterns) {
      const stem = pattern.slice(0, -1);
      if (name.startsWith(stem)) return withSuffix(pattern, places, name.slice(stem.length));
    }
    return undefined;
  }
}

function withSuffix(
  pattern: ByteString,
  places: readonly BoundPlace[],
  suffix: ByteString,
): BridgedLock {
  return {
    name: pattern.slice(0, -1) + suffix,
    places: places.map(({ keyspace, location }) => ({ keyspace, location: location + suffix })),
  };
}

export const hasBindings = (reader: StateReader): boolean => reader.size(BINDINGS) !== 0;

/** Whether any name is bridged under the strict rules. */
export const hasStrictBindings = (reader: StateReader): boolean =>
  reader.featureLevel >= SINCE.strictBridges && hasBindings(reader);

export const bindingIndex = (reader: StateReader): BindingIndex => reader.index(BINDINGS);

export function bridgedLock(reader: StateReader, name: ByteString): BridgedLock | undefined {
  const places = isPattern(name) ? undefined : reader.get(BINDINGS, name)?.value;
  return places === undefined ? bindingIndex(reader).matching(name) : { name, places };
}
