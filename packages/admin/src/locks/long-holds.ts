// Finds locks that are held far longer than usual while other clients wait. That is how a leaked
// renewal thread shows: the lease stays healthy, but nothing will release the lock.

import type { ByteString } from '@lockstep/model';
import { setBounded } from '@lockstep/model';
import type { Alarm } from '../api.ts';
import { excerpt } from '../bridges/places.ts';
import { inspectCommand } from './abbreviation.ts';
import type { LockMonitor } from './lock-monitor.ts';
import type { LockSource } from './lock-source.ts';

export const LONG_HOLD = 'long-hold';

const HELD_MS_MIN = 30_000;
const USUAL_FACTOR = 10;
/** Fewer releases say nothing about what is usual. This also spares most elections. */
const RELEASES_MIN = 5;
/** The usual time is the longest of the last one to two generations of releases. */
const GENERATION_RELEASES = 100;

const FAMILIES_MAX = 10_000;
const QUEUES_MAX = 10_000;
const RELEASES_PER_TICK = 500;
const CHECKS_PER_TICK = 500;
const KEY_BYTES_MAX = 1024;
/** Instances wait for these by design: a partition, and a job of 0.11.0's libraries. */
const WORK_LOCK = /\.(?:partition\/\d+|job\/run)$/;

/** Locks that differ only in a number or an id, such as `order:17`, share their usual time. */
const familyOf = (source: number, key: ByteString): string =>
  `${source} ${key.replace(/[\da-f]{4,}|\d+/gi, (part) => (/\d/.test(part) ? '#' : part))}`;

interface Releases {
  count: number;
  longestMs: number;
  longestBeforeMs: number;
}

interface Awaited {
  readonly source: LockSource;
  readonly key: ByteString;
}

interface LongHold extends Awaited {
  readonly heldMs: number;
  readonly usualMs: number;
}

/** The locks that this member's clients wait for outside a queue, by protocol. */
export type AwaitedLocks = (protocol: string) => Iterable<ByteString> | undefined;

/** Reads the changes once a second, so that taking and releasing a lock costs nothing more. */
export class LongHolds {
  readonly #monitor: LockMonitor;
  readonly #awaitedHere: AwaitedLocks;
  /** Least recently released first. */
  readonly #releases = new Map<string, Releases>();
  /** Locks for which a client has queued. Least recently checked first. */
  readonly #queues = new Map<string, Awaited>();
  readonly #longQueued = new Map<string, LongHold>();
  #nextEntry = 0;

  constructor(monitor: LockMonitor, awaitedHere: AwaitedLocks = () => undefined) {
    this.#monitor = monitor;
    this.#awaitedHere = awaitedHere;
  }

  /** Call it once a second. Returns at most one alarm, about the longest hold. */
  tick(): Alarm[] {
    this.#readChanges();
    this.#checkQueues();
    const found = new Map(this.#longQueued);
    for (const source of this.#monitor.sources) {
      let checks = 0;
      for (const key of this.#awaitedHere(source.protocol) ?? []) {
        const hold = key.length > KEY_BYTES_MAX ? undefined : this.#longHold({ source, key });
        if (hold !== undefined) found.set(`${source.number} ${key}`, hold);
        if (++checks === CHECKS_PER_TICK) break;
      }
    }
    const [longest] = [...found.values()].sort((a, b) => b.heldMs - a.heldMs);
    return longest === undefined ? [] : [alarmOf(longest, found.size)];
  }

  #readChanges(): void {
    const { log, sources, recorder } = this.#monitor;
    const { recent } = log;
    const { first, end } = recent;
    const from = Math.max(first, this.#nextEntry);
    this.#nextEntry = end;
    // Under load, only a sample of the short holds is read. The long ones set the usual time.
    const stride = Math.ceil((end - from) / RELEASES_PER_TICK);
    let releases = 0;
    const queued = sources.map(() => new Set<ByteString>());
    const released = sources.map(() => new Map<ByteString, Releases>());
    for (let number = from; number < end; number++) {
      const kind = recent.kindOf(number);
      if (kind === 'queued') {
        const key = recent.keyOf(number);
        if (key.length <= KEY_BYTES_MAX) queued[recent.sourceOf(number)]!.add(key);
      } else if (typeof kind !== 'string' && kind.kind === 'released') {
        const ms = recent.msOf(number);
        const isLong = ms * USUAL_FACTOR > HELD_MS_MIN;
        // A hold that lasted through an outage says nothing about what is usual.
        if (isLong && recent.entry(number).at - ms < recorder.wallTimes.steadySince) continue;
        if (!isLong && (ms < 0 || releases++ % stride !== 0)) continue;
        const source = recent.sourceOf(number);
        this.#released(source, recent.keyOf(number), ms, released[source]!);
      }
    }
    for (const source of sources) {
      for (const key of queued[source.number]!) {
        if (this.#queues.size < QUEUES_MAX)
          this.#queues.set(`${source.number} ${key}`, { source, key });
      }
    }
  }

  /** `known` has the families of the keys that this tick has seen. */
  #released(
    source: number,
    key: ByteString,
    heldMs: number,
    known: Map<ByteString, Releases>,
  ): void {
    if (key.length > KEY_BYTES_MAX || WORK_LOCK.test(key)) return;
    let releases = known.get(key);
    if (releases === undefined) {
      const family = familyOf(source, key);
      releases = this.#releases.get(family) ?? { count: 0, longestMs: 0, longestBeforeMs: 0 };
      setBounded(this.#releases, family, releases, FAMILIES_MAX);
      known.set(key, releases);
    }
    if (++releases.count % GENERATION_RELEASES === 0) {
      [releases.longestBeforeMs, releases.longestMs] = [releases.longestMs, 0];
    }
    releases.longestMs = Math.max(releases.longestMs, heldMs);
  }

  #checkQueues(): void {
    const { time } = this.#monitor.replica.state;
    let checks = Math.min(this.#queues.size, CHECKS_PER_TICK);
    for (const [id, lock] of this.#queues) {
      if (checks-- === 0) break;
      const hasWaiters = (lock.source.inspector.summary(lock.key, time, false)?.waiters ?? 0) > 0;
      const hold = hasWaiters ? this.#longHold(lock) : undefined;
      this.#queues.delete(id);
      if (hasWaiters) this.#queues.set(id, lock);
      if (hold === undefined) this.#longQueued.delete(id);
      else this.#longQueued.set(id, hold);
    }
  }

  #longHold({ source, key }: Awaited): LongHold | undefined {
    const releases = this.#releases.get(familyOf(source.number, key));
    if (releases === undefined || releases.count < RELEASES_MIN) return undefined;
    const usualMs = Math.max(releases.longestMs, releases.longestBeforeMs);
    const heldMs = source.inspector.holders(key, this.#monitor.replica.state.time)[0]?.ageMs ?? 0;
    const isLong = heldMs >= Math.max(HELD_MS_MIN, USUAL_FACTOR * usualMs);
    return isLong ? { source, key, heldMs, usualMs } : undefined;
  }
}

const durationOf = (ms: number): string =>
  ms < 120_000 ? `${Number((ms / 1000).toPrecision(2))} s` : `${Math.round(ms / 60_000)} min`;

function alarmOf({ source, key, heldMs, usualMs }: LongHold, count: number): Alarm {
  const name = excerpt(source.inspector.nameOf?.(key) ?? key);
  const more = count === 1 ? '' : ` In all, ${count} locks are held that unusually long.`;
  return {
    id: LONG_HOLD,
    level: 'warning',
    reason:
      `The ${source.protocol} lock ${name} has been held for ${durationOf(heldMs)} while others ` +
      `wait. Its recent holders needed at most ${durationOf(usualMs)}.${more}`,
    remedy:
      'Check the holder. If it only renews the lock and no longer works, restart it or release ' +
      'the lock (docs/operations/troubleshooting.md).',
    command: inspectCommand(source, key),
  };
}
