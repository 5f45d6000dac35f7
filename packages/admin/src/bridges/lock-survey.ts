// Looks for live locks that were probably meant to be bridged. It visits each lock once, and
// keeps a bounded number of names.

import type { ByteString, Sliced } from '@lockstep/model';
import { type Binding, BRIDGE_BINDINGS, bridgedLock, queuedNames } from '@lockstep/state-machine';
import type { Alarm } from '../api.ts';
import { BRIDGE } from '../locks/bridge-inspector.ts';
import type { LockMonitor } from '../locks/lock-monitor.ts';
import type { LockSource } from '../locks/lock-source.ts';
import { warning } from './alarms.ts';
import { type BridgeHint, bareName, hintFor, type PlacedLock } from './hints.ts';
import { eachBinding, excerpt, type PlaceKinds, placesText, quoted } from './places.ts';

/** Limits the names kept for comparison. The largest protocol comes last, and adds none. */
const NAMES_MAX = 200_000;
/** A longer name cannot be bridged. */
const NAME_BYTES_MAX = 1100;

/** A name without case, punctuation and the words `lock` and `locks`. */
function outline(name: ByteString): string {
  const words = name.toLowerCase().split(/[^a-z0-9\x80-\xff]+/);
  return words.filter((word) => word !== '' && word !== 'lock' && word !== 'locks').join('/');
}

/** Strips protocol conventions: `/job`, `job/` and `job/.lock` all become `job`. */
const plainName = (name: ByteString): ByteString => name.replace(/^\/|\/(\.lock)?$/g, '');

/** Finds a bridge whose name or place has the outline of a name. */
class Outlines {
  readonly #whole = new Map<string, Binding>();
  readonly #beginnings = new Map<string, Binding>();
  readonly #lengths = new Set<number>();

  get isEmpty(): boolean {
    return this.#whole.size + this.#beginnings.size === 0;
  }

  add(binding: Binding): void {
    const star = binding.name.endsWith('*') ? '*' : '';
    for (const written of [binding.name, ...binding.places.map((one) => one.location + star)]) {
      // A star in the middle was meant as a wildcard too.
      const [stem = '', rest] = written.split('*');
      const text = outline(stem);
      if (text === '') continue;
      if (rest === undefined) this.#whole.set(text, binding);
      else {
        const beginning = outline(`${stem}x`).endsWith('/x') ? `${text}/` : text;
        this.#beginnings.set(beginning, binding);
        this.#lengths.add(beginning.length);
      }
    }
  }

  near(name: ByteString): Binding | undefined {
    const text = outline(name);
    let found = this.#whole.get(text);
    for (const length of this.#lengths) found ??= this.#beginnings.get(text.slice(0, length));
    return found;
  }
}

interface Held {
  readonly source: LockSource;
  readonly key: ByteString;
}

const heldText = ({ source, key }: Held): string =>
  `${source.protocol} lock ${excerpt(source.inspector.nameOf?.(key) ?? key)}`;

export interface LockSurvey {
  /** At most `limit` of each kind. */
  readonly findings: Alarm[];
  readonly hints: BridgeHint[];
  /** False if there were too many names to compare them all. */
  readonly isComplete: boolean;
}

export function* surveyLocks(
  monitor: LockMonitor,
  kinds: PlaceKinds,
  limit: number,
): Sliced<LockSurvey> {
  const { replica } = monitor;
  const outlines = new Outlines();
  for (const binding of eachBinding(replica)) yield void outlines.add(binding);
  const sources = monitor.sources
    .filter(({ protocol }) => protocol !== BRIDGE)
    .map((source) => ({ source, held: source.inspector.counts().held }))
    .filter(({ held }) => held > 0)
    .sort((a, b) => a.held - b.held)
    .map(({ source }) => source);
  const isHeld = ({ source, key }: Held): boolean =>
    (source.lock(key, replica.state.time, false)?.token ?? 0) !== 0;
  const kindsByName = new Map([...kinds.values()].map((kind) => [kind.name, kind]));
  const names = new Map<ByteString, Held>();
  const misses = new Map<string, Alarm>();
  const doubles: Alarm[] = [];
  const groups = new Map<string, (Held & PlacedLock)[]>();
  let isComplete = true;

  /** By tenant too, because a bridge cannot join two tenants' locks. */
  function group(lock: Held & PlacedLock): void {
    const tenant = monitor.tenants.tenantOf(lock.source, lock.key);
    const id = `${tenant?.name} ${bareName(lock.location)}`;
    const others = groups.get(id);
    if (others === undefined) {
      if (lock.source !== sources.at(-1) && groups.size < NAMES_MAX) groups.set(id, [lock]);
    } else if (others.at(-1)!.source !== lock.source && isHeld(lock)) others.push(lock);
  }

  function look(lock: Held): void {
    const { source, key } = lock;
    const place = source.inspector.placeOf?.(key);
    const location = place?.location ?? key;
    if (location.length > NAME_BYTES_MAX || source.isHidden(key)) return;
    const binding = outlines.isEmpty ? undefined : outlines.near(location);
    if (binding !== undefined) {
      const id = `${source.protocol} ${binding.name}`;
      if (misses.size >= limit || misses.has(id) || !isHeld(lock)) return;
      misses.set(id, nearMiss(kinds, lock, binding));
      return;
    }
    const kind = place ? kinds.get(place.keyspace) : kindsByName.get(source.protocol);
    if (kind !== undefined) group({ source, key, kind, location });
    const name = plainName(location);
    const other = names.get(name);
    if (other !== undefined) {
      if (other.source === source || doubles.length >= limit) return;
      if (!isHeld(other) || !isHeld(lock)) return;
      doubles.push(double(other, lock));
      names.delete(name);
    } else if (source !== sources.at(-1)) {
      if (names.size < NAMES_MAX) names.set(name, lock);
      else isComplete = false;
    }
  }

  for (const source of outlines.isEmpty && sources.length < 2 ? [] : sources) {
    for (const key of source.inspector.keys(false)) {
      yield key === undefined ? undefined : void look({ source, key });
    }
  }
  const hints: BridgeHint[] = [];
  for (const locks of groups.values()) {
    const hint = locks.length > 1 && hintFor(kinds, locks.filter(isHeld));
    if (hint && hints.push(hint) >= limit) break;
    yield;
  }
  const strays = yield* strayLocks(monitor, limit);
  return { findings: [...misses.values(), ...strays, ...doubles], hints, isComplete };
}

/** Under `jobs/*`, a client that adds a slash to `jobs/7` gets a bridged lock of its own. */
function* strayLocks(monitor: LockMonitor, limit: number): Sliced<Alarm[]> {
  const found: Alarm[] = [];
  for (const name of queuedNames(monitor.replica.state)) {
    const usual = name.replace(/\/+/g, '/').replace(/\/$/, '');
    const { state } = monitor.replica;
    const isStray = usual !== name && state.get(BRIDGE_BINDINGS, name) === undefined;
    if (isStray && bridgedLock(state, usual) !== undefined) {
      const reason = `The bridged lock ${excerpt(name)} does not exclude ${excerpt(usual)}.`;
      const remedy = 'Remove the extra slash from the name that its client uses.';
      if (found.push(warning('bridge-near-miss', reason, remedy)) >= limit) break;
    }
    yield;
  }
  return found;
}

function nearMiss(kinds: PlaceKinds, lock: Held, binding: Binding): Alarm {
  return warning(
    'bridge-near-miss',
    `The ${heldText(lock)} is held outside the bridge ${quoted(binding.name)}, which it nearly ` +
      'matches. They do not exclude each other.',
    'If they are one lock, correct the client or the bridge, which has ' +
      `${placesText(kinds, binding)}.`,
  );
}

function double(first: Held, second: Held): Alarm {
  return warning(
    'unbridged-lock',
    `The ${heldText(first)} and the ${heldText(second)} are both held. Without a bridge they do ` +
      'not exclude each other.',
    'If they are one lock, bridge them while only one protocol uses it (docs/guides/bridge.md).',
    'lockstep locks',
  );
}
