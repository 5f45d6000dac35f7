import {
  BinaryWriter,
  type ByteString,
  ProcedureFamily,
  SINCE,
  writeCommandHead,
} from '@lockstep/model';
import type {
  Extension,
  Location,
  PlaceKind,
  Procedure,
  StateReader,
  UnservedClaim,
} from '../contract.ts';
import { forcedReleaseProcedure } from '../lock/forced-release.ts';
import { LOCK_WAITER_KIND } from '../records/lock-claim.ts';
import type { BridgeState } from '../store/store.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { ALLOWANCES, allow, allowancesOf } from './allowances.ts';
import {
  BINDINGS,
  type BoundPlace,
  type BridgedLock,
  bindingIndex,
  bridgedLock,
  isPattern,
  LOCATION_BYTES_MAX,
  readPlaces,
  writePlaces,
} from './bindings.ts';
import type { BridgeWrites } from './bridge-writes.ts';
import {
  type BridgeContender,
  contendersOf,
  headAtKey,
  POLLERS,
  QUEUE,
  queuedNames,
  Role,
  TICKETS,
} from './queue.ts';
import { dequeue, enqueue, kindOf, mirrorHead, TURN_MS_OPTION } from './queue-writes.ts';
import { BridgeRefusal, Cause, unservedClaim } from './refusals.ts';
import { placesInUse } from './users.ts';

export interface Binding {
  /** A final `*` matches every name with that prefix. */
  readonly name: ByteString;
  readonly places: readonly BoundPlace[];
}

export type BindOutcome =
  | { readonly kind: 'done' | 'unchanged' | 'unknown' }
  | { readonly kind: 'invalid'; readonly why: string }
  | { readonly kind: 'overlaps'; readonly other: ByteString }
  /** The lock has contenders in several places, or waiters that have no ticket. */
  | { readonly kind: 'busy'; readonly lock: ByteString; readonly why?: string };

/** Each write to a place is compared with every binding that has a `*`. */
export const BRIDGE_LIMITS = {
  bindings: 10_000,
  patterns: 100,
  places: 16,
  bytes: LOCATION_BYTES_MAX,
} as const;

export function bindingsOf(reader: StateReader): Binding[] {
  const bindings: Binding[] = [];
  reader.range(BINDINGS, '', undefined, (name, { value }) => {
    bindings.push({ name, places: value });
    return true;
  });
  return bindings;
}

/** Whether two names or locations, each exact or a prefix, have a lock in common. */
function intersect(a: ByteString, isPrefixA: boolean, b: ByteString, isPrefixB: boolean): boolean {
  return a === b || (isPrefixA && b.startsWith(a)) || (isPrefixB && a.startsWith(b));
}

const stemOf = (name: ByteString): ByteString => (isPattern(name) ? name.slice(0, -1) : name);

function overlap(a: Binding, b: Binding): boolean {
  const [wideA, wideB] = [isPattern(a.name), isPattern(b.name)];
  if (intersect(stemOf(a.name), wideA, stemOf(b.name), wideB)) return true;
  return a.places.some((x) =>
    b.places.some(
      (y) => x.keyspace === y.keyspace && intersect(x.location, wideA, y.location, wideB),
    ),
  );
}

/** The state machine must have the tenants' extension. */
export const locationsOf = (reader: StateReader, { name, places }: Binding): Location[] =>
  places.map(({ keyspace, location }) => ({
    keyspace: reader.tenants!.keyspaceOf(keyspace)!,
    location,
    isPattern: isPattern(name),
  }));

/** Why this binding cannot be added, ignoring current contenders. Check it before proposing. */
export function checkBinding(
  reader: StateReader,
  kinds: (keyspace: number) => PlaceKind | undefined,
  binding: Binding,
): BindOutcome | undefined {
  const { name, places } = binding;
  const invalid = (why: string): BindOutcome => ({ kind: 'invalid', why });
  const isWide = isPattern(name);
  if (stemOf(name) === '') return invalid('a name is needed');
  if ([name, ...places.map((one) => one.location)].some((t) => t.length > BRIDGE_LIMITS.bytes)) {
    return invalid(`a name or place can have ${BRIDGE_LIMITS.bytes} bytes`);
  }
  if (places.length < 1 || places.length > BRIDGE_LIMITS.places) {
    return invalid(`a lock needs 1 to ${BRIDGE_LIMITS.places} places`);
  }
  for (const [at, { keyspace, location }] of places.entries()) {
    const kind = kinds(keyspace);
    if (kind === undefined) return invalid(`keyspace ${keyspace} has no places`);
    const closed = kind.closedBecause?.(reader);
    if (closed !== undefined) return invalid(closed);
    if (location === '' || !kind.isLocation(isWide ? `${location}x` : location)) {
      return invalid(`'${location}' is not a possible place for ${kind.name}`);
    }
    const isTwice = (other: BoundPlace) =>
      other.keyspace === keyspace && intersect(other.location, isWide, location, isWide);
    if (places.slice(0, at).some(isTwice)) return invalid(`two places for ${kind.name} overlap`);
  }
  const tenant = reader.tenants?.directory.partOwnerOf(locationsOf(reader, binding));
  if (tenant !== undefined) {
    return invalid(`a bridge belongs to one tenant, and ${tenant} owns only some of these places`);
  }
  const others = bindingsOf(reader);
  const other = others.find((one) => overlap(one, binding));
  if (other !== undefined) {
    return isSame(other, binding) ? { kind: 'unchanged' } : { kind: 'overlaps', other: other.name };
  }
  if (others.length >= BRIDGE_LIMITS.bindings) return invalid(`${others.length} names are bound`);
  if (isWide && bindingIndex(reader).patternCount >= BRIDGE_LIMITS.patterns) {
    return invalid(`${BRIDGE_LIMITS.patterns} names with * are bound`);
  }
  return undefined;
}

const isSame = (a: Binding, b: Binding): boolean =>
  a.name === b.name &&
  a.places.length === b.places.length &&
  a.places.every(
    (x, at) => x.keyspace === b.places[at]!.keyspace && x.location === b.places[at]!.location,
  );

interface Present {
  readonly lock: ByteString;
  readonly place: number;
  readonly key: ByteString;
  readonly token: number;
  /** False for a record that cannot get a ticket: a mirror, a shared lock, a key with waiters. */
  readonly fits: boolean;
  readonly recipe: string | undefined;
}

/** The records at the places of a binding, sorted by lock and token. */
function presentAt(tx: MachineTransaction, { name, places }: Binding): Present[] {
  const present: Present[] = [];
  for (const [place, { keyspace, location: bound }] of places.entries()) {
    const kind = tx.registry.placeKind(keyspace)!;
    const look = (key: ByteString): undefined => {
      const at = kind.form === 'queue' ? kind.locate(key, tx) : { location: key, isMirror: false };
      if (at === undefined || !intersect(bound, isPattern(name), at.location, false)) return;
      const record = tx.get(kind.keyspace, key);
      if (record === undefined || !kind.isLocation(at.location)) return;
      const hasWaiters = tx.waiters(kind.keyspace, key).some((w) => w.kind === LOCK_WAITER_KIND);
      const fits = !at.isMirror && !hasWaiters && !tx.lockNote(kind.keyspace, key)?.sharers;
      const lock = stemOf(name) + at.location.slice(bound.length);
      const isStrict = tx.featureLevel >= SINCE.strictBridges;
      const recipe = isStrict && kind.form === 'queue' ? kind.recipeOf?.(key) : undefined;
      present.push({ lock, place, key, token: record.token, fits, recipe });
    };
    if (kind.form === 'key' && !isPattern(name)) look(bound);
    else if (!kind.keyspace.ordered) tx.scan(kind.keyspace, look);
    else tx.range(kind.keyspace, bound, undefined, (key) => key.startsWith(bound) && look(key));
  }
  const order = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);
  return present.sort((a, b) => order(a.lock, b.lock) || a.token - b.token || order(a.key, b.key));
}

/** A record that may hold the lock, and that the new queue would leave out. */
function firstUnserved(tx: MachineTransaction, binding: Binding): UnservedClaim | undefined {
  if (tx.featureLevel < SINCE.strictBridges) return undefined;
  for (const { keyspace, location } of binding.places) {
    const kind = tx.registry.placeKind(keyspace)!;
    const claim = kind.unserved?.(tx, location, isPattern(binding.name), 1)[0];
    if (claim !== undefined) return claim;
  }
  return undefined;
}

/** Steps of the budget for a contender that gets or loses its mirrors. */
const CONTENDER_STEPS = 200;

const bind: Procedure<Binding, BindOutcome> = {
  id: ProcedureFamily.Lock + 1,
  version: 1,
  since: SINCE.bridges,
  name: 'bridge.bind',
  readOnly: false,
  decode: (reader) => ({ name: reader.byteString(), places: readPlaces(reader) }),
  run(transaction, binding) {
    const tx = transaction as MachineTransaction;
    const refusal = checkBinding(tx, (id) => tx.registry.placeKind(id), binding);
    if (refusal !== undefined) return refusal;
    const unserved = firstUnserved(tx, binding);
    if (unserved !== undefined) {
      const { place, key, cause } = unserved;
      return { kind: 'invalid', why: `'${key}' in ${place} cannot be queued. ${cause}` };
    }
    const present = presentAt(tx, binding);
    const busy = present.find((one, at) => {
      const former = present[at - 1];
      if (former?.lock !== one.lock) return !one.fits;
      if (former.recipe !== one.recipe) return true;
      return !one.fits || former.place !== one.place || former.token === one.token;
    });
    if (busy !== undefined) return { kind: 'busy', lock: busy.lock };
    tx.spend(CONTENDER_STEPS * present.length);
    tx.put(BINDINGS, binding.name, binding.places);
    for (const { lock: name, place, key, token } of present) {
      const lock = bridgedLock(tx, name)!;
      const kind = kindOf(tx, lock, place);
      if (!enqueue(tx, lock, { place, role: Role.Record, key }, token, kind.ownerOf(tx, key))) {
        throw new BridgeRefusal(unservedClaim(name, kind, key, Cause.NoMirror));
      }
      mirrorHead(tx, lock);
    }
    (tx.bridge as BridgeWrites).acceptChanges();
    return { kind: 'done' };
  },
};

export const unbind: Procedure<ByteString, BindOutcome> = {
  id: ProcedureFamily.Lock + 2,
  version: 1,
  since: SINCE.bridges,
  name: 'bridge.unbind',
  readOnly: false,
  decode: (reader) => reader.byteString(),
  run(transaction, name) {
    const tx = transaction as MachineTransaction;
    if (tx.get(BINDINGS, name) === undefined) return { kind: 'unknown' };
    const names = [...queuedNames(tx)].filter((one) =>
      intersect(stemOf(name), isPattern(name), one, false),
    );
    for (const lock of tx.bridge.isStrict ? names : []) {
      const used = placesInUse(tx, bridgedLock(tx, lock)!);
      if (used.length < 2) continue;
      return { kind: 'busy', lock, why: `clients of ${used.join(' and ')} hold it or wait for it` };
    }
    const busy = names.find((one) => {
      const inPerson = contendersOf(tx, one).filter(({ role }) => role !== Role.Turn);
      // Libraries at one place exclude each other only through their contenders' own mirrors.
      const needsBridge = ({ place, mirrors }: BridgeContender): boolean =>
        place !== inPerson[0]!.place || mirrors[place] !== '';
      return inPerson.length > 1 && inPerson.some(needsBridge);
    });
    if (busy !== undefined) return { kind: 'busy', lock: busy };
    for (const one of names) deleteQueue(tx, bridgedLock(tx, one)!);
    tx.delete(BINDINGS, name);
    if (allowancesOf(tx, name) !== 0) tx.delete(ALLOWANCES, name);
    (tx.bridge as BridgeWrites).acceptChanges();
    return { kind: 'done' };
  },
};

/** Deletes a lock's queue and its mirrors. The clients' own records stay. */
function deleteQueue(tx: MachineTransaction, lock: BridgedLock): void {
  const contenders = contendersOf(tx, lock.name);
  tx.spend(CONTENDER_STEPS * contenders.length);
  for (const [place, { location }] of lock.places.entries()) {
    const kind = kindOf(tx, lock, place);
    if (kind.form !== 'key') continue;
    if (contenders[0]!.place !== place && kind.isLocation(location)) kind.remove(tx, location);
    tx.touchKey(tx.store.table(kind.keyspace), location);
  }
  for (const contender of contenders) dequeue(tx, lock, contender);
}

/** An administrator's forced release. Each holder's `key` is the name of the lock. */
export const bridgeForcedRelease = forcedReleaseProcedure(
  ProcedureFamily.Lock + 3,
  'bridge.forcedRelease',
  (tx, { key, token }) => (tx.bridge as BridgeWrites).evictHead(key, token),
);

export const BRIDGE_STATE: BridgeState = {
  keyspaces: [BINDINGS, QUEUE, TICKETS, POLLERS, ALLOWANCES],
  headAtKey,
};

export const BRIDGE_EXTENSION: Extension = {
  name: 'bridge',
  // The store gets them from `BRIDGE_STATE`, since their numbers are below those of extensions.
  keyspaces: [],
  procedures: [bind, unbind, bridgeForcedRelease, allow],
  options: [TURN_MS_OPTION],
};

/** Its result is a `BindOutcome`. */
export function encodeBind({ name, places }: Binding): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(256), bind.id, bind.version).byteString(name);
  writePlaces(writer, places);
  return writer.take();
}

/** Its result is a `BindOutcome`. */
export function encodeUnbind(name: ByteString): Uint8Array {
  return writeCommandHead(new BinaryWriter(64), unbind.id, unbind.version).byteString(name).take();
}
