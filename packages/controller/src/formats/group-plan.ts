// A group's plan, and its instances' reports. The libraries of 0.11.0 read and write the plan too.
import type { Stored } from '../store.ts';
import { countOf, isCount, isFields, parse, textOf } from './json.ts';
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

export interface GroupReport {
  /** The last `ask` that the instance has seen in its order. */
  readonly answer: number;
  /** For each partition whose work fails, how often it has failed in a row. */
  readonly failures: ReadonlyMap<number, number>;
  readonly error: string | undefined;
}

export function groupReportOf(stored: Stored | undefined): GroupReport {
  const fields = parse(stored?.value) ?? {};
  const failures = new Map<number, number>();
  const counts = isFields(fields.failures) ? fields.failures : {};
  for (const partition in counts) {
    const count = countOf(counts[partition]);
    if (count) failures.set(Number(partition), count);
  }
  return { answer: countOf(fields.answer) ?? 0, failures, error: textOf(fields.error) };
}
