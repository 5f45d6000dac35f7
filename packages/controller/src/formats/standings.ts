// What the controller remembers of a group's instances. All times are cluster time.
import type { Stored } from '../store.ts';
import { countOf, FORMAT, isCount, isFields, listOf, parseMarked, textOf } from './json.ts';
import { PARTITIONS_MAX } from './offers.ts';

/** At this level an instance gets its whole share. */
export const PROVEN = 3;

export interface Standing {
  joinedAt: number;
  /** From 0 to `PROVEN`. */
  level: number;
  /** When it last changed its level, or recovered. */
  levelAt: number;
  /** The newest question in its order, and when that was asked if it is still open. */
  ask: number;
  askedAt: number | undefined;
  /** It has left that question open for too long. */
  isSilent: true | undefined;
  /** All its work has failed. It gets a new trial at this time. */
  sickUntil: number | undefined;
  /** Why it is sick. Its report no longer has the error once the partitions have moved. */
  error: string | undefined;
  /** When it got partitions although it was sick, because all instances were. */
  givenAt: number | undefined;
  /** How often it has been sick since it was last proven. */
  strikes: number;
  /** The partitions that have failed at it, and when the last one did. */
  barred: number[];
  barredAt: number | undefined;
  /** From its offer, which is gone when they are needed. */
  name: string | undefined;
  ttl: number;
}

/** The share of a named instance that has left, or is drained. */
export interface Seat {
  readonly partitions: readonly number[];
  readonly leftAt: number;
  /** Until then, no other instance gets them. */
  reservedUntil: number;
}

export interface Standings {
  readonly instances: Map<string, Standing>;
  readonly seats: Map<string, Seat>;
  /** After an early death, a new instance must stay up for `ms` before it gets anything. */
  warmUp: { readonly ms: number; readonly until: number } | undefined;
}

const numbersIn = (value: unknown): number[] =>
  listOf(value).filter((one) => isCount(one, PARTITIONS_MAX - 1));

const nameIn = (value: unknown): string | undefined => textOf(value, 1024);

function mapOf<T>(value: unknown, read: (fields: Record<string, unknown>) => T): Map<string, T> {
  return new Map(listOf(value).map((one) => [nameIn(Object(one).id) ?? '', read(Object(one))]));
}

export function standingsOf(stored: Stored | undefined): Standings {
  const { instances, seats, warmUp } = parseMarked(stored) ?? {};
  const count = (value: unknown): number => countOf(value) ?? 0;
  return {
    instances: mapOf(instances, (one) => ({
      joinedAt: count(one.joinedAt),
      level: Math.min(count(one.level), PROVEN),
      levelAt: count(one.levelAt),
      ask: count(one.ask),
      askedAt: countOf(one.askedAt),
      isSilent: one.isSilent === true || undefined,
      sickUntil: countOf(one.sickUntil),
      error: textOf(one.error),
      givenAt: countOf(one.givenAt),
      strikes: count(one.strikes),
      barred: numbersIn(one.barred),
      barredAt: countOf(one.barredAt),
      name: nameIn(one.name),
      ttl: count(one.ttl),
    })),
    seats: mapOf(seats, (one) => ({
      partitions: numbersIn(one.partitions),
      leftAt: count(one.leftAt),
      reservedUntil: count(one.reservedUntil),
    })),
    warmUp: isFields(warmUp) ? { ms: count(warmUp.ms), until: count(warmUp.until) } : undefined,
  };
}

const listed = (map: ReadonlyMap<string, object>): object[] =>
  [...map].map(([id, fields]) => ({ id, ...fields }));

/** Undefined if there is nothing to remember. */
export function standingsFields({ instances, seats, warmUp }: Standings): object | undefined {
  if (instances.size === 0 && seats.size === 0) return undefined;
  return { format: FORMAT, instances: listed(instances), seats: listed(seats), warmUp };
}
