import {
  type BinaryReader,
  type BinaryWriter,
  type ByteString,
  type ClusterTimeMs,
  copyBytes,
  type Incarnation,
  type LeaseHandle,
  type LeaseKind,
  type MemberId,
  UnknownFormatError,
} from '@lockstep/model';
import type { Lease, TenantId } from '../contract.ts';
import { SystemRow, Table, u64Key } from '../records/checkpoint-rows.ts';
import { DeadlineEntry } from '../records/deadline-index.ts';
import { compareSlots } from '../records/keyspace.ts';
import type { Slot } from '../records/slot.ts';

/** A lease and its checkpoint row. The deadline has a separate row, so a renewal rewrites twelve
 * bytes and not the payload. */
export class LeaseRow extends SystemRow implements Lease {
  readonly handle: LeaseHandle;
  readonly kind: LeaseKind;
  readonly id: bigint;
  ttlMs: number;
  epoch: number;
  readonly payload: Uint8Array;
  origin: MemberId;
  incarnation: Incarnation;
  tenant: TenantId = 0;
  /** The memory of shared records that end with it, for which its tenant pays. */
  extraBytes = 0;
  /** Most sessions have at most one record, and need no set. */
  #slots: Slot | Set<Slot> | undefined = undefined;
  readonly timer: DeadlineEntry<LeaseRow>;
  readonly deadlineRow: LeaseDeadlineRow;

  constructor(
    handle: LeaseHandle,
    kind: LeaseKind,
    id: bigint,
    ttlMs: number,
    epoch: number,
    payload: Uint8Array,
    origin: MemberId,
    incarnation: Incarnation,
  ) {
    super();
    this.handle = handle;
    this.kind = kind;
    this.id = id;
    this.ttlMs = ttlMs;
    this.epoch = epoch;
    this.payload = payload;
    this.origin = origin;
    this.incarnation = incarnation;
    this.timer = new DeadlineEntry(this, Table.Leases, handle);
    this.deadlineRow = new LeaseDeadlineRow(this);
  }

  get deadline(): ClusterTimeMs {
    return this.timer.deadline;
  }

  get keyCount(): number {
    return this.#slots instanceof Set ? this.#slots.size : Number(this.#slots !== undefined);
  }

  get slots(): Iterable<Slot> {
    if (this.#slots === undefined) return [];
    return this.#slots instanceof Set ? this.#slots : [this.#slots];
  }

  attach(slot: Slot): void {
    if (this.#slots === undefined) this.#slots = slot;
    else if (this.#slots instanceof Set) this.#slots.add(slot);
    else this.#slots = new Set([this.#slots, slot]);
  }

  detach(slot: Slot): void {
    if (this.#slots === slot) this.#slots = undefined;
    else if (this.#slots instanceof Set) this.#slots.delete(slot);
  }

  get table(): number {
    return Table.Leases;
  }

  checkpointKey(): ByteString {
    return u64Key(this.handle);
  }

  encode(writer: BinaryWriter): void {
    writer.u8(this.kind).i64(this.id).f64(this.ttlMs).varint(this.epoch);
    writer.varint(this.origin).varint(this.incarnation).bytes(this.payload);
    if (this.tenant !== 0) writer.varint(this.tenant);
    if (this.extraBytes !== 0) writer.varint(this.extraBytes);
  }

  /** The attached records in (keyspace, key) order. */
  sortedSlots(): Slot[] {
    return [...this.slots].sort(compareSlots);
  }
}

export class LeaseDeadlineRow extends SystemRow {
  readonly lease: LeaseRow;

  constructor(lease: LeaseRow) {
    super();
    this.lease = lease;
  }

  get table(): number {
    return Table.LeaseDeadlines;
  }

  checkpointKey(): ByteString {
    return u64Key(this.lease.handle);
  }

  encode(writer: BinaryWriter): void {
    writer.f64(this.lease.deadline);
  }
}

export function decodeLease(handle: LeaseHandle, reader: BinaryReader): LeaseRow {
  const kind = reader.u8() as LeaseKind;
  const id = reader.i64();
  const ttlMs = reader.f64();
  const epoch = reader.varint();
  const origin = reader.varint();
  const incarnation = reader.varint();
  const payload = copyBytes(reader.bytes());
  const lease = new LeaseRow(handle, kind, id, ttlMs, epoch, payload, origin, incarnation);
  if (reader.remaining > 0) lease.tenant = reader.varint();
  if (reader.remaining > 0) lease.extraBytes = reader.varint();
  if (reader.remaining > 0) throw new UnknownFormatError('the last fields of a lease are unknown');
  return lease;
}

/** Leases by handle, and by kind and protocol id. */
export class LeaseTable {
  readonly #byHandle = new Map<LeaseHandle, LeaseRow>();
  readonly #byId = new Map<LeaseKind, Map<bigint, LeaseRow>>();

  get size(): number {
    return this.#byHandle.size;
  }

  get(handle: LeaseHandle): LeaseRow | undefined {
    return this.#byHandle.get(handle);
  }

  byId(kind: LeaseKind, id: bigint): LeaseRow | undefined {
    return this.#byId.get(kind)?.get(id);
  }

  add(lease: LeaseRow): void {
    this.#byHandle.set(lease.handle, lease);
    let kind = this.#byId.get(lease.kind);
    if (kind === undefined) {
      kind = new Map();
      this.#byId.set(lease.kind, kind);
    }
    kind.set(lease.id, lease);
  }

  remove(lease: LeaseRow): void {
    this.#byHandle.delete(lease.handle);
    this.#byId.get(lease.kind)?.delete(lease.id);
  }

  /** Sorted by deadline, then id. */
  ofKind(kind: LeaseKind): LeaseRow[] {
    return [...(this.#byId.get(kind)?.values() ?? [])].sort(
      (x, y) => x.deadline - y.deadline || (x.id < y.id ? -1 : x.id > y.id ? 1 : 0),
    );
  }

  count(kind: LeaseKind): number {
    return this.#byId.get(kind)?.size ?? 0;
  }

  all(): Iterable<LeaseRow> {
    return this.#byHandle.values();
  }

  each(kind: LeaseKind): Iterable<LeaseRow> {
    return this.#byId.get(kind)?.values() ?? [];
  }
}
