import { type ByteString, copyBytes, invariant } from '@lockstep/model';
import type { AnyKeyspace, LiveRecord, LockNote } from '../contract.ts';
import type { KeyspaceTable } from '../records/keyspace.ts';
import { LockNoteRow, noteBytes } from '../records/lock-note.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';

/** Sets or removes the note on a present record. */
export function setLockNote(
  tx: MachineTransaction,
  keyspace: AnyKeyspace,
  key: ByteString,
  note: LockNote | undefined,
): void {
  tx.writing();
  const table = tx.store.table(keyspace);
  if (note === undefined) {
    removeNote(tx, table, key);
    return;
  }
  const record = table.generation.slots.get(key)?.record;
  invariant(
    record !== undefined && record.token === note.token,
    () => `lock note with token ${note.token} on a record with ${record?.token}`,
  );
  const kept = { ...note, meta: copyBytes(note.meta) };
  const present = table.notes.get(key);
  if (present === undefined) {
    addNote(tx, table, new LockNoteRow(table, key, kept));
    return;
  }
  const before = present.note;
  const bytesBefore = noteBytes(present);
  present.note = kept;
  tx.store.setNoteDeadline(present, kept.wakeAt);
  const grown = noteBytes(present) - bytesBefore;
  tx.store.noteBytes += grown;
  tx.touchRow(present);
  tx.undoWith(() => {
    tx.store.noteBytes -= grown;
    present.note = before;
    tx.store.setNoteDeadline(present, before.wakeAt);
  });
}

/** A share of a full lock has expired, so its queue is served at the end of this transaction. */
export function wakeQueue(tx: MachineTransaction, { space, key, note }: LockNoteRow): void {
  setLockNote(tx, space.definition, key, { ...note, wakeAt: 0 });
  tx.touchKey(space, key);
}

/** Removes a note if its record was deleted or has a new token. Returns the previous note. */
export function dropStaleNote(
  tx: MachineTransaction,
  table: KeyspaceTable,
  key: ByteString,
  record: LiveRecord | undefined,
): LockNote | undefined {
  const row = table.notes.get(key);
  if (row !== undefined && row.note.token !== record?.token) removeNote(tx, table, key);
  return row?.note;
}

function addNote(tx: MachineTransaction, table: KeyspaceTable, row: LockNoteRow): void {
  const { store } = tx;
  table.notes.set(row.key, row);
  store.setNoteDeadline(row, row.note.wakeAt);
  store.noteBytes += noteBytes(row);
  tx.touchRow(row);
  tx.undoWith(() => {
    table.notes.delete(row.key);
    store.setNoteDeadline(row, 0);
    store.noteBytes -= noteBytes(row);
  });
}

function removeNote(tx: MachineTransaction, table: KeyspaceTable, key: ByteString): void {
  const { store } = tx;
  const row = table.notes.get(key);
  if (row === undefined) return;
  table.notes.delete(key);
  store.setNoteDeadline(row, 0);
  store.noteBytes -= noteBytes(row);
  row.removed = true;
  tx.touchRow(row);
  tx.undoWith(() => {
    row.removed = false;
    table.notes.set(key, row);
    store.setNoteDeadline(row, row.note.wakeAt);
    store.noteBytes += noteBytes(row);
  });
}
