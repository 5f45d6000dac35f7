import {
  type BinaryReader,
  type BinaryWriter,
  type ByteString,
  type ClusterTimeMs,
  copyBytes,
  type Incarnation,
  type MemberId,
  type Sequence,
} from '@lockstep/model';
import type { AnyKeyspace, Waiter } from '../contract.ts';
import { SystemRow, Table, u64Key } from './checkpoint-rows.ts';
import { DeadlineEntry } from './deadline-index.ts';
import type { KeyspaceTable } from './keyspace.ts';
import { claimantOf, decodeClaim, LOCK_WAITER_KIND } from './lock-claim.ts';

const NO_IDS: readonly number[] = [];

const without = <T>(items: readonly T[], gone: T): T[] => items.filter((item) => item !== gone);

/** Waiters of one key by id. Ids only grow and a waiter joins once, so the Map's order is queue
 * order, also after a reload in id order. */
export class KeyQueue extends Map<number, WaiterRow> {
  /** Waiters by kind. The counts are exact, so they are the same after a reload. */
  readonly #kinds = new Map<string, number>();

  /** Waiter ids by claimant, ascending. From feature level 3 on, they share one position. */
  readonly #claimants = new Map<string, readonly number[]>();

  join(waiter: WaiterRow): void {
    const { id, claimant } = waiter;
    this.set(id, waiter);
    if (claimant !== undefined) {
      this.#claimants.set(claimant, this.#claimants.get(claimant)?.concat(id) ?? [id]);
    }
    this.#kinds.set(waiter.kind, (this.#kinds.get(waiter.kind) ?? 0) + 1);
  }

  leave(waiter: WaiterRow): void {
    const { id, claimant = '' } = waiter;
    this.delete(id);
    const same = this.#claimants.get(claimant);
    if (same?.length === 1) this.#claimants.delete(claimant);
    else if (same !== undefined) this.#claimants.set(claimant, without(same, id));
    const left = this.#kinds.get(waiter.kind)! - 1;
    if (left === 0) this.#kinds.delete(waiter.kind);
    else this.#kinds.set(waiter.kind, left);
  }

  /** The kind of all its waiters; undefined if there are several kinds. */
  get onlyKind(): string | undefined {
    return this.#kinds.size === 1 ? this.#kinds.keys().next().value : undefined;
  }

  get claimants(): number {
    return this.#claimants.size;
  }

  /** The number of lock waiters whose claimant has an older waiter. */
  get repeats(): number {
    return (this.#kinds.get(LOCK_WAITER_KIND) ?? 0) - this.#claimants.size;
  }

  /** The oldest lock waiter of a claimant with an id above `after`. */
  oldestOf(claimant: string, after = 0): WaiterRow | undefined {
    for (const id of this.#claimants.get(claimant) ?? NO_IDS) if (id > after) return this.get(id);
    return undefined;
  }

  get head(): WaiterRow | undefined {
    return this.values().next().value;
  }
}

/** A queued waiter and its checkpoint row. The `Waiter` fields are immutable. */
export class WaiterRow extends SystemRow implements Waiter {
  readonly id: number;
  readonly kind: string;
  readonly keyspace: AnyKeyspace;
  readonly keys: readonly ByteString[];
  readonly origin: MemberId;
  readonly incarnation: Incarnation;
  readonly request: Sequence;
  readonly deadline: ClusterTimeMs;
  readonly since: ClusterTimeMs;
  readonly args: Uint8Array;
  /** Set only for lock waiters. */
  readonly claimant: string | undefined;
  readonly space: KeyspaceTable;
  readonly timer: DeadlineEntry<WaiterRow>;

  constructor(space: KeyspaceTable, fields: Omit<Waiter, 'keyspace'>) {
    super();
    this.id = fields.id;
    this.kind = fields.kind;
    this.keyspace = space.definition;
    this.keys = fields.keys;
    this.origin = fields.origin;
    this.incarnation = fields.incarnation;
    this.request = fields.request;
    this.deadline = fields.deadline;
    this.since = fields.since;
    this.args = fields.args;
    this.claimant = this.kind === LOCK_WAITER_KIND ? claimantOf(decodeClaim(this.args)) : undefined;
    this.space = space;
    this.timer = new DeadlineEntry(this, Table.Waiters, fields.id);
  }

  get table(): number {
    return Table.Waiters;
  }

  checkpointKey(): ByteString {
    return u64Key(this.id);
  }

  encode(writer: BinaryWriter): void {
    writer.byteString(this.kind).u16(this.keyspace.id).varint(this.keys.length);
    for (const key of this.keys) writer.byteString(key);
    writer.varint(this.origin).varint(this.incarnation).varint(this.request);
    writer.f64(this.deadline).f64(this.since).bytes(this.args);
  }

  /** Bytes counted against the quota. */
  get sizeBytes(): number {
    let size = 96 + this.args.length;
    for (const key of this.keys) size += 16 + key.length;
    return size;
  }
}

/** The inverse of `WaiterRow.encode`. `spaceOf` finds a keyspace by number. */
export function decodeWaiter(
  id: number,
  reader: BinaryReader,
  spaceOf: (id: number) => KeyspaceTable,
): WaiterRow {
  const kind = reader.byteString();
  const space = spaceOf(reader.u16());
  const keys: ByteString[] = [];
  for (let left = reader.varint(); left > 0; left--) keys.push(reader.byteString());
  return new WaiterRow(space, {
    id,
    kind,
    keys,
    origin: reader.varint(),
    incarnation: reader.varint(),
    request: reader.varint(),
    deadline: reader.f64(),
    since: reader.f64(),
    args: copyBytes(reader.bytes()),
  });
}

export class WaitQueues {
  readonly byId = new Map<number, WaiterRow>();
  /** By the sequence of the command that queued them. Different members can use the same one. */
  readonly #byRequest = new Map<Sequence, WaiterRow[]>();
  liveBytes = 0;
  /** Queue entries in total. A waiter has one for each of its keys. */
  entries = 0;

  #enter(waiter: WaiterRow): void {
    this.byId.set(waiter.id, waiter);
    this.liveBytes += waiter.sizeBytes;
    this.entries += waiter.keys.length;
    const same = this.#byRequest.get(waiter.request);
    if (same === undefined) this.#byRequest.set(waiter.request, [waiter]);
    else same.push(waiter);
  }

  add(waiter: WaiterRow): void {
    this.#enter(waiter);
    for (const key of waiter.keys) {
      let queue = waiter.space.queues.get(key);
      if (queue === undefined) {
        queue = new KeyQueue();
        waiter.space.queues.set(key, queue);
      }
      queue.join(waiter);
    }
  }

  #exit(waiter: WaiterRow): void {
    this.byId.delete(waiter.id);
    this.liveBytes -= waiter.sizeBytes;
    this.entries -= waiter.keys.length;
    const same = this.#byRequest.get(waiter.request)!;
    if (same.length === 1) this.#byRequest.delete(waiter.request);
    else this.#byRequest.set(waiter.request, without(same, waiter));
  }

  /** Replaces a waiter by one with the same id, kind, keys and claimant. */
  exchange(former: WaiterRow, waiter: WaiterRow): void {
    this.#exit(former);
    this.#enter(waiter);
    for (const key of waiter.keys) waiter.space.queues.get(key)!.set(waiter.id, waiter);
  }

  remove(waiter: WaiterRow): void {
    this.#exit(waiter);
    for (const key of waiter.keys) {
      const queue = waiter.space.queues.get(key);
      queue?.leave(waiter);
      if (queue?.size === 0) waiter.space.queues.delete(key);
    }
  }

  /** Puts a waiter back in id order, when the transaction that removed it is undone. */
  restore(waiter: WaiterRow): void {
    this.#enter(waiter);
    for (const key of waiter.keys) {
      const rows = [...(waiter.space.queues.get(key)?.values() ?? []), waiter];
      rows.sort((x, y) => x.id - y.id);
      const queue = new KeyQueue();
      for (const row of rows) queue.join(row);
      waiter.space.queues.set(key, queue);
    }
  }

  /** Waiters that one command queued, oldest first. */
  ofRequest(origin: MemberId, incarnation: Incarnation, request: Sequence): WaiterRow[] {
    const found = (this.#byRequest.get(request) ?? []).filter(
      (waiter) => waiter.origin === origin && waiter.incarnation === incarnation,
    );
    return found.sort((x, y) => x.id - y.id);
  }

  /** The waiters of a member's incarnations below `below`, newest first. Remove them in that order,
   * because an owner's later request inherits the id of a removed earlier one. */
  ofIncarnations(origin: MemberId, below: Incarnation): WaiterRow[] {
    const found: WaiterRow[] = [];
    for (const waiter of this.byId.values()) {
      if (waiter.origin === origin && waiter.incarnation < below) found.push(waiter);
    }
    return found.sort((x, y) => y.id - x.id);
  }
}
