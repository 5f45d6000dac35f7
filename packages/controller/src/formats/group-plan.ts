// A group's plan, and its instances' reports. The libraries of 0.11.0 read and write the plan too.
import type { Stored } from '../store.ts';
import { countOf, type Fields, isCount, isFields, parse, textOf } from './json.ts';
import { PARTITIONS_MAX } from './offers.ts';

export interface Plan {
  readonly partitions: number;
  /** By the instances' ids. It leaves out the partitions that wait for a restart. */
  readonly shares: ReadonlyMap<string, readonly number[]>;
}

/** Undefined for a value of another shape. */
export function planOf(bytes: Uint8Array): Plan | undefined {
  const { partitions, shares } = parse(bytes) ?? {};
  if (!isCount(partitions, PARTITIONS_MAX) || !isFields(shares)) return undefined;
  const isShare = (share: unknown): boolean =>
    Array.isArray(share) && share.every((one) => isCount(one, partitions - 1));
  if (!Object.values(shares).every(isShare)) return undefined;
  return { partitions, shares: new Map(Object.entries(shares) as [string, number[]][]) };
}

/**
 * For each partition whose work fails, how often it has failed in a row. It looks into the parsed
 * report, because to list 65,536 fields takes longer than a whole step may.
 */
class Failures {
  readonly #counts: Fields;

  constructor(counts: unknown) {
    this.#counts = isFields(counts) ? counts : {};
  }

  inARow(partition: number): number {
    return countOf(this.#counts[partition]) ?? 0;
  }

  has(partition: number): boolean {
    return this.inARow(partition) > 0;
  }

  partitions(): number[] {
    const named = Object.keys(this.#counts).map(Number);
    return named.filter((one) => isCount(one, PARTITIONS_MAX - 1) && this.has(one));
  }
}

export interface GroupReport {
  /** The last `ask` that the instance has seen in its order. */
  readonly answer: number;
  readonly failures: Failures;
  readonly error: string | undefined;
}

export function groupReportOf(stored: Stored | undefined): GroupReport {
  const fields = parse(stored?.value) ?? {};
  const failures = new Failures(fields.failures);
  return { answer: countOf(fields.answer) ?? 0, failures, error: textOf(fields.error) };
}
