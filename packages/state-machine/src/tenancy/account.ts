import type { WallTimeMs } from '@lockstep/model';
import type { SystemRow } from '../records/checkpoint-rows.ts';
import type { Generation } from '../records/keyspace.ts';
import type { Slot } from '../records/slot.ts';
import { LeaseRow } from '../store/lease-table.ts';
import { rowCharge } from './charges.ts';

/** The total of the tenants that have no quota. */
export interface Pool {
  bytes: number;
}

/** Replicated memory that no quota counts, and that the cluster frees by itself. */
export type Pressure = 'history' | 'scripts' | 'deletions';

/** A tenant's records in one generation of a keyspace. */
interface Part {
  bytes: number;
  /** `extraCharge` as last counted, where it was not 0. */
  readonly extras: Map<Slot, number>;
}

/** What one tenant uses. It is derived from the state, and never stored. */
export class Account {
  readonly prefixVersion: number;
  bytes = 0;
  leases = 0;
  pool: Pool | undefined = undefined;
  /** During a count: the slots that are already included. */
  counted: Set<Slot> | undefined = new Set();
  /** When it last filled something shared. Members differ, so apply must not read it. */
  readonly pressures = new Map<Pressure, WallTimeMs>();
  /** What it has added to history, halved at each early compaction. Apply must not read it. */
  historyBytes = 0;
  readonly #parts = new Map<Generation, Part>();
  /** Rows change in place, so each one's last charge is kept. */
  readonly #rows = new Map<SystemRow, number>();

  constructor(prefixVersion: number) {
    this.prefixVersion = prefixVersion;
  }

  #add(bytes: number): void {
    this.bytes += bytes;
    if (this.pool !== undefined) this.pool.bytes += bytes;
  }

  /** Replaces a slot's charge. `extra` is undefined if a later change of the slot follows. */
  chargeSlot(slot: Slot, before: number, after: number, extra: number | undefined): void {
    let part = this.#parts.get(slot.generation);
    if (part === undefined) {
      part = { bytes: 0, extras: new Map() };
      this.#parts.set(slot.generation, part);
    }
    const isIncluded = this.counted === undefined || this.counted.has(slot);
    this.counted?.add(slot);
    let growth = isIncluded ? after - before : after;
    if (extra !== undefined && (extra !== 0 || part.extras.size > 0)) {
      growth += extra - (part.extras.get(slot) ?? 0);
      if (extra === 0) part.extras.delete(slot);
      else part.extras.set(slot, extra);
    }
    part.bytes += growth;
    this.#add(growth);
  }

  extraOf(slot: Slot): number {
    return this.#parts.get(slot.generation)?.extras.get(slot) ?? 0;
  }

  chargeOf(row: SystemRow): number {
    return this.#rows.get(row) ?? 0;
  }

  /** Idempotent, so a count and a transaction may both call it. */
  chargeRow(row: SystemRow): void {
    const [before, after] = [this.chargeOf(row), rowCharge(row)];
    if (after === 0) this.#rows.delete(row);
    else this.#rows.set(row, after);
    if (row instanceof LeaseRow) this.leases += Math.sign(after) - Math.sign(before);
    this.#add(after - before);
  }

  /** Its charge in the keyspaces that the running transaction has cleared. */
  get clearedBytes(): number {
    let sum = 0;
    for (const [generation, { bytes }] of this.#parts) {
      if (generation !== generation.table.generation) sum += bytes;
    }
    return sum;
  }

  forgetCleared(): void {
    for (const [generation, { bytes }] of this.#parts) {
      if (generation === generation.table.generation) continue;
      this.#parts.delete(generation);
      this.#add(-bytes);
    }
  }
}
