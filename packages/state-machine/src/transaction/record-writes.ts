import { type ByteString, invariant, NameMap, type Revision, type Token } from '@lockstep/model';
import type { AnyKeyspace, LiveRecord, PutOptions } from '../contract.ts';
import { Generation, type KeyspaceTable } from '../records/keyspace.ts';
import { makeRecord } from '../records/record.ts';
import { type Slot, VersionedSlot } from '../records/slot.ts';
import { RecordChange } from './record-change.ts';
import type { MachineTransaction } from './transaction.ts';

export class RecordWrites {
  readonly #tx: MachineTransaction;
  /** Tokens of records deleted in this transaction, by keyspace and key. A key that is created
   * again must get a different token. Allocated on first use. */
  #dropped: NameMap<Token> | undefined = undefined;

  constructor(tx: MachineTransaction) {
    this.#tx = tx;
  }

  begin(): void {
    this.#dropped = undefined;
  }

  put(
    keyspace: AnyKeyspace,
    key: ByteString,
    value: unknown,
    options: PutOptions | undefined,
  ): LiveRecord {
    const tx = this.#tx;
    const { store } = tx;
    const table = store.table(keyspace);
    const present = table.generation.slots.get(key);
    const before = present?.record;
    const slot = present ?? store.use(table).addSlot(key);
    let revision = tx.revisionFor(keyspace);
    let record: LiveRecord;
    if (before === undefined) {
      if (this.#dropped !== undefined && this.#dropped.get(tokenKey(keyspace, key)) === revision) {
        revision = tx.anotherRevision();
      }
      const lease = options?.lease ?? 0;
      const deadline = options?.deadline ?? 0;
      const { plain } = keyspace.codec;
      const ticket = tx.bridge.isActive && tx.bridge.ticketFor(keyspace, key);
      const token = ticket || options?.createRevision || revision;
      record = makeRecord(plain, value, token, revision, 1, token, lease, deadline);
    } else {
      const renewed =
        takesToken(keyspace, before, value, options) &&
        (options?.token === 'new' || !tx.bridge.keepsTicket(keyspace, key));
      if (renewed && before.token === revision) revision = tx.anotherRevision();
      record = replacement(keyspace, before, value, revision, renewed, options);
    }
    this.#replace(table, slot, before, record, revision);
    return record;
  }

  /** Adds an imported record with its original revisions. The key must not exist. */
  restore(table: KeyspaceTable, key: ByteString, record: LiveRecord, sub: number): void {
    invariant(!table.generation.slots.has(key), 'a record is imported where there is one');
    this.#tx.atRevision(record.modRevision, sub);
    const slot = this.#tx.store.use(table).addSlot(key);
    this.#replace(table, slot, undefined, record, record.modRevision);
  }

  /** Adds an imported change of a key. After a compaction, a key's first one may be a deletion. */
  restoreVersion(
    table: KeyspaceTable,
    key: ByteString,
    record: LiveRecord | undefined,
    revision: Revision,
    sub: number,
  ): void {
    this.#tx.atRevision(revision, sub);
    const present = table.generation.slots.get(key);
    const before = present?.record;
    const slot = present ?? this.#tx.store.use(table).addSlot(key);
    if (record === undefined) table.dropSlot(slot);
    this.#replace(table, slot, before, record, revision);
  }

  delete(keyspace: AnyKeyspace, key: ByteString): LiveRecord | undefined {
    const table = this.#tx.store.table(keyspace);
    const slot = table.generation.slots.get(key);
    if (slot === undefined) return undefined;
    const before = slot.record!;
    const revision = this.#tx.revisionFor(keyspace);
    table.dropSlot(slot);
    if (before.token === revision) this.#noteDropped(keyspace, key, before.token);
    this.#replace(table, slot, before, undefined, revision);
    return before;
  }

  deleteRange(
    keyspace: AnyKeyspace,
    from: ByteString,
    to: ByteString | undefined,
    deleted: ((key: ByteString, record: LiveRecord) => void) | undefined,
  ): number {
    const keys: ByteString[] = [];
    this.#tx.range(keyspace, from, to, (key) => {
      keys.push(key);
      return true;
    });
    for (const key of keys) {
      const record = this.delete(keyspace, key)!;
      deleted?.(key, record);
    }
    return keys.length;
  }

  /** Replaces a slot's record, and updates everything that depends on it. */
  #replace(
    table: KeyspaceTable,
    slot: Slot,
    before: LiveRecord | undefined,
    after: LiveRecord | undefined,
    revision: Revision,
  ): void {
    const tx = this.#tx;
    slot.record = after;
    this.#follow(table, slot, before, after);
    const change = new RecordChange(slot, revision, tx.sub++, after, before);
    tx.changed(change);
    if (table.notes.size !== 0)
      change.previousNote = tx.parts.dropStaleNote(tx, table, slot.key, after);
    if (table.queues.size !== 0) tx.touchKey(table, slot.key);
  }

  #follow(
    table: KeyspaceTable,
    slot: Slot,
    before: LiveRecord | undefined,
    after: LiveRecord | undefined,
  ): void {
    const { store } = this.#tx;
    const fromLease = before === undefined ? 0 : before.lease;
    const toLease = after === undefined ? 0 : after.lease;
    if (fromLease !== toLease) store.moveLease(slot, fromLease, toLease);
    const fromDeadline = before === undefined ? 0 : before.deadline;
    const toDeadline = after === undefined ? 0 : after.deadline;
    if (fromDeadline !== toDeadline) store.moveDeadline(slot, fromDeadline);
    table.index?.changed(slot.key, before, after);
  }

  undo(change: RecordChange): void {
    const { slot, record, previous } = change;
    const { table } = slot.generation;
    if (previous === undefined) table.dropSlot(slot);
    else if (record === undefined) table.restoreSlot(slot);
    slot.record = previous;
    this.#follow(table, slot, record, previous);
    if (previous === undefined && slot instanceof VersionedSlot && slot.count === 0) {
      table.history?.forget(slot);
    }
  }

  clear(keyspace: AnyKeyspace): void {
    const tx = this.#tx;
    const { store } = tx;
    const table = store.table(keyspace);
    invariant(table.history === undefined, () => `clear of ${keyspace.name}, which keeps history`);
    const old = table.generation;
    if (old.slots.size === 0) return;
    const revision = tx.revisionFor(keyspace);
    for (const { slot, record } of this.#changesSinceClear(keyspace)) {
      if (slot.generation === old && record?.token === revision) {
        this.#noteDropped(keyspace, slot.key, revision);
      }
    }
    // Waiting rows must be hashed while their generation still is part of the state hash.
    store.unwritten.write();
    const attached = old.leasedSlots();
    for (const slot of attached) store.moveLease(slot, slot.record!.lease, 0);
    table.generation = new Generation(table, old.number + 1);
    const { index } = table;
    table.open();
    tx.tell({ kind: 'clear', keyspace: table.definition, revision });
    tx.sub++;
    tx.undoWith(() => {
      table.generation = old;
      table.index = index;
      for (const slot of attached) store.moveLease(slot, 0, slot.record!.lease);
    });
    for (const key of table.notes.keys()) tx.parts.dropStaleNote(tx, table, key, undefined);
    for (const key of table.queues.keys()) tx.touchKey(table, key);
    tx.atCommit(() => {
      table.lastRevision = Math.max(table.lastRevision, revision);
      store.garbage.push({ keys: old.slots.keys(), prefix: old.prefix, generation: old });
    });
  }

  /** Searching all changes for each clear would make a long MULTI take quadratic time. */
  #changesSinceClear(keyspace: AnyKeyspace): RecordChange[] {
    const { events } = this.#tx;
    const last = events.findLastIndex((one) => one.kind === 'clear' && one.keyspace === keyspace);
    return events.slice(last + 1).filter((event) => event instanceof RecordChange);
  }

  #noteDropped(keyspace: AnyKeyspace, key: ByteString, token: Token): void {
    if (keyspace.unnumbered === true) return;
    this.#dropped ??= new NameMap();
    this.#dropped.set(tokenKey(keyspace, key), token);
  }
}

function tokenKey(keyspace: AnyKeyspace, key: ByteString): string {
  return `${keyspace.id}:${key}`;
}

/** Whether replacing a live record gives it a new owner and so a new token. */
function takesToken(
  keyspace: AnyKeyspace,
  before: LiveRecord,
  value: unknown,
  options: PutOptions | undefined,
): boolean {
  if (options?.token !== undefined) return options.token === 'new';
  return keyspace.changesOwner?.(before.value, value) ?? false;
}

function replacement(
  keyspace: AnyKeyspace,
  before: LiveRecord,
  value: unknown,
  revision: Revision,
  renewed: boolean,
  options: PutOptions | undefined,
): LiveRecord {
  const touched = options?.touch !== false;
  return makeRecord(
    keyspace.codec.plain,
    value,
    before.createRevision,
    touched ? revision : before.modRevision,
    touched ? before.version + 1 : before.version,
    renewed ? revision : before.token,
    options?.lease ?? before.lease,
    options?.deadline ?? before.deadline,
  );
}
