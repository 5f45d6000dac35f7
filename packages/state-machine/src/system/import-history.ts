import {
  BinaryReader,
  BinaryWriter,
  type ByteString,
  invariant,
  ProcedureFamily,
  type Revision,
  writeCommandHead,
} from '@lockstep/model';
import type { KeyspaceDefinition, Procedure, Transaction } from '../contract.ts';
import { decodeRecord } from '../records/record.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { encodeImported, type ImportedRecord } from './import.ts';

const IMPORT_HISTORY = ProcedureFamily.System + 35;

/** One change of a key. A deletion has no record. */
export interface ImportedVersion<V> extends Omit<ImportedRecord<V>, 'record'> {
  readonly revision: Revision;
  readonly record: ImportedRecord<V>['record'] | undefined;
}

/** Like `encodeImport`, but a key may have many versions. They must come oldest first. */
export function encodeImportHistory<V>(
  keyspace: KeyspaceDefinition<V>,
  versions: readonly ImportedVersion<V>[],
): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(4096), IMPORT_HISTORY, 1);
  writer.varint(keyspace.id).varint(versions.length);
  const bytes = new BinaryWriter(4096);
  for (const { key, revision, sub, record } of versions) {
    if (record !== undefined) encodeImported(bytes, keyspace, record);
    writer.byteString(key).varint(revision).varint(sub).bytes(bytes.view());
  }
  return writer.take();
}

interface HistoryImport {
  readonly keyspace: number;
  readonly rows: readonly { key: ByteString; revision: Revision; sub: number; bytes: Uint8Array }[];
}

export const importHistoryProcedure: Procedure<HistoryImport, void> = {
  id: IMPORT_HISTORY,
  version: 1,
  name: 'system.import-history',
  offline: true,
  readOnly: false,
  decode: (reader: BinaryReader) => ({
    keyspace: reader.varint(),
    rows: Array.from({ length: reader.varint() }, () => ({
      key: reader.byteString(),
      revision: reader.varint(),
      sub: reader.varint(),
      bytes: reader.bytes(),
    })),
  }),
  run(transaction: Transaction, { keyspace, rows }: HistoryImport): void {
    const tx = transaction as MachineTransaction;
    const table = tx.store.tableById(keyspace);
    invariant(table?.history !== undefined, () => `keyspace ${keyspace} keeps no history`);
    const { codec } = table.definition;
    for (const { key, revision, sub, bytes } of rows) {
      const record = bytes.length === 0 ? undefined : decodeRecord(new BinaryReader(bytes), codec);
      tx.records.restoreVersion(table, key, record, revision, sub);
    }
  },
};
