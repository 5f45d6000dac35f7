import type { ByteString } from '@lockstep/model';
import { named, shownName, type Word } from '@lockstep/model/names';
import type { Replica } from '@lockstep/replica';
import { keyText } from '@lockstep/replica';
import {
  type Binding,
  type BoundPlace,
  BRIDGE_BINDINGS,
  type Extension,
  type PlaceKind,
} from '@lockstep/state-machine';

/** The kinds of places of all adapters, by the id of their keyspace. */
export type PlaceKinds = ReadonlyMap<number, PlaceKind>;

export const placeKinds = (extensions: readonly Extension[]): PlaceKinds =>
  new Map(extensions.flatMap(({ places = [] }) => places.map((one) => [one.keyspace.id, one])));

/** `redis/3` belongs to `redis`. */
export const protocolOf = ({ name }: PlaceKind): string => name.split('/')[0]!;

export const isPattern = (name: ByteString): boolean => name.endsWith('*');

export const stemOf = (name: ByteString): ByteString => name.replace(/\*$/, '');

export const starOf = (name: ByteString): string => (isPattern(name) ? '*' : '');

/** The state may change between two yields. */
export function* eachBinding(replica: Replica): Iterable<Binding> {
  for (let from = ''; ;) {
    const found: Binding[] = [];
    replica.state.range(BRIDGE_BINDINGS, from, undefined, (name, { value }) => {
      found.push({ name, places: value });
      return false;
    });
    if (found[0] === undefined) return;
    yield found[0];
    from = `${found[0].name}\0`;
  }
}

/** A name within a sentence, in which backticks mark a command. */
export const quoted = (bytes: ByteString): string =>
  `'${shownName(keyText(bytes)).replaceAll("'", '\\x27').replaceAll('`', '\\x60')}'`;

/** A name within a `commandLine`. */
export const nameWord = (bytes: ByteString): Word => named(keyText(bytes));

const SHOWN_BYTES_MAX = 200;

/** For a name that a client chose, which can be megabytes long. */
export const excerpt = (bytes: ByteString): string =>
  quoted(bytes.slice(0, SHOWN_BYTES_MAX)) + (bytes.length > SHOWN_BYTES_MAX ? '…' : '');

/** As `bridge list` shows it. */
export function placeText(kinds: PlaceKinds, name: ByteString, place: BoundPlace): string {
  const { name: protocol, suffix = '' } = kinds.get(place.keyspace)!;
  return `${protocol} ${quoted(place.location + starOf(name) + suffix)}`;
}

export const placesText = (kinds: PlaceKinds, { name, places }: Binding): string =>
  places.map((place) => placeText(kinds, name, place)).join(', ');
