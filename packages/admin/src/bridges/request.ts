import type { ByteString } from '@lockstep/model';
import { keyBytes } from '@lockstep/replica';
import { Allowance, type Binding, type BoundPlace } from '@lockstep/state-machine';
import { type ApiCall, ApiError } from '../route.ts';
import { isPattern, type PlaceKinds, protocolOf, stemOf } from './places.ts';

/** A protocol that `given` does not name gets its default place. */
export function placesOf(kinds: PlaceKinds, name: ByteString, given: unknown): BoundPlace[] {
  if (!Array.isArray(given)) throw new ApiError(400, 'places must be a list');
  const all = [...kinds.values()];
  const named = given.map((place: { protocol?: unknown; location?: unknown } | null) => {
    const kind = all.find((one) => one.name === place?.protocol);
    if (kind !== undefined && place?.location === null) return { kind, location: undefined };
    if (kind === undefined || typeof place?.location !== 'string') {
      const names = all.filter((one) => one.defaultLocation).map((one) => one.name);
      throw new ApiError(400, `a place needs a location and a protocol: ${names.join(', ')}`);
    }
    const typed = keyBytes(place.location);
    if (isPattern(typed) && !isPattern(name)) {
      throw new ApiError(400, 'a place can end with * only if the name does');
    }
    return { kind, location: kind.normalize?.(stemOf(typed), isPattern(name)) ?? stemOf(typed) };
  });
  return all.flatMap((kind) => {
    const own = named.filter((one) => protocolOf(one.kind) === protocolOf(kind));
    if (new Set(own.map(({ location }) => location === undefined)).size > 1) {
      throw new ApiError(400, `${protocolOf(kind)} cannot both have a place and be left out`);
    }
    const locations =
      own.length > 0
        ? own.filter((one) => one.kind === kind).map((one) => one.location)
        : [kind.defaultLocation?.(stemOf(name))];
    return locations.flatMap((location) =>
      location === undefined ? [] : { keyspace: kind.keyspace.id, location },
    );
  });
}

/** Whether `asked` matches the stored binding, which an older release may have normalized less. */
export function repeats(kinds: PlaceKinds, stored: Binding, asked: readonly BoundPlace[]): boolean {
  const isSame = ({ keyspace, location }: BoundPlace, other: BoundPlace): boolean =>
    keyspace === other.keyspace &&
    (location === other.location ||
      kinds.get(keyspace)!.normalize?.(location, isPattern(stored.name)) === other.location);
  return (
    stored.places.every((one) => asked.some((other) => isSame(one, other))) &&
    asked.every((other) => stored.places.some((one) => isSame(one, other)))
  );
}

/** The bits of `Allowance` that a request asks for. */
export function allowancesIn(body: ApiCall['body']): number {
  const bit = (field: string, value: number): number => {
    if (body[field] === undefined || typeof body[field] === 'boolean')
      return body[field] ? value : 0;
    throw new ApiError(400, `${field} must be true or false`);
  };
  return (
    bit('crossAuthentication', Allowance.CrossAuthentication) | bit('literal', Allowance.Literal)
  );
}
