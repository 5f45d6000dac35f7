import {
  BinaryReader,
  BinaryWriter,
  type ByteString,
  invariant,
  ProcedureFamily,
  writeCommandHead,
} from '@lockstep/model';
import type { KeyspaceDefinition, LiveRecord, Procedure, Transaction } from '../contract.ts';
import { decodeRecord, encodeRecord, makeRecord } from '../records/record.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';

const IMPORT = ProcedureFamily.System + 34;

export interface ImportedRecord<V> {
  readonly key: ByteString;
  /** The position among the changes of its `modRevision`. */
  readonly sub: number;
  readonly record: Omit<LiveRecord<V>, 'token' | 'deadline'>;
}

/**
 * Imports records with their original revisions, in ascending order of `modRevision`. Their leases
 * must exist, and their keys must not. Never proposed: it only builds a state from a backup.
 */
export function encodeImport<V>(
  keyspace: KeyspaceDefinition<V>,
  records: readonly ImportedRecord<V>[],
): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(4096), IMPORT, 1);
  writer.varint(keyspace.id).varint(records.length);
  const bytes = new BinaryWriter(4096);
  for (const { key, sub, record } of records) {
    encodeImported(bytes, keyspace, record);
    writer.byteString(key).varint(sub).bytes(bytes.view());
  }
  return writer.take();
}

export function encodeImported<V>(
  writer: BinaryWriter,
  { codec }: KeyspaceDefinition<V>,
  { value, createRevision, modRevision, version, lease }: ImportedRecord<V>['record'],
): void {
  const token = createRevision;
  const whole = makeRecord(undefined, value, createRevision, modRevision, version, token, lease, 0);
  encodeRecord(writer, codec, whole);
}

interface Import {
  readonly keyspace: number;
  readonly rows: readonly { key: ByteString; sub: number; bytes: Uint8Array }[];
}

/** Result: the number of records imported. */
export const importProcedure: Procedure<Import, number> = {
  id: IMPORT,
  version: 1,
  name: 'system.import',
  offline: true,
  readOnly: false,
  decode(reader: BinaryReader): Import {
    const keyspace = reader.varint();
    const rows = Array.from({ length: reader.varint() }, () => ({
      key: reader.byteString(),
      sub: reader.varint(),
      bytes: reader.bytes(),
    }));
    return { keyspace, rows };
  },
  run(transaction: Transaction, { keyspace, rows }: Import): number {
    const tx = transaction as MachineTransaction;
    const table = tx.store.tableById(keyspace);
    invariant(table !== undefined, () => `keyspace ${keyspace} of an import is unknown`);
    for (const { key, sub, bytes } of rows) {
      const record = decodeRecord(new BinaryReader(bytes), table.definition.codec);
      tx.records.restore(table, key, record, sub);
    }
    return rows.length;
  },
};
