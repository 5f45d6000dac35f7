// What a member adds to a command while a prefix is tracked.
import {
  BinaryFormatError,
  BinaryReader,
  BinaryWriter,
  type ByteString,
  fromByteString,
  type Revision,
} from '@lockstep/model';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { Cause, gapUntil } from './gaps.ts';
import { readScope, type StoredScope, writeScope } from './scope.ts';
import { concerns, VERSIONS, versionId } from './versions.ts';

/** The `cause` of a `denied` outcome if the command's condition does not hold. */
export const CHANGED_MEANWHILE = 'a key has changed meanwhile';

/** No tracked key in the scope has changed after the revision. */
export interface Condition extends StoredScope {
  readonly revision: Revision;
}

export interface Annotation {
  readonly author: Uint8Array;
  readonly condition: Condition | undefined;
}

export function encodeAnnotation(author: ByteString, condition?: Condition): Uint8Array {
  const writer = new BinaryWriter(author.length + 16).u8(condition ? 1 : 0);
  if (condition) writeScope(writer, condition).varint(condition.revision);
  return writer.raw(fromByteString(author)).take();
}

export function decodeAnnotation(bytes: Uint8Array): Annotation {
  const reader = new BinaryReader(bytes);
  const kind = reader.u8();
  if (kind > 1) throw new BinaryFormatError(`annotation of kind ${kind}`);
  const condition = kind === 1 ? { ...readScope(reader), revision: reader.varint() } : undefined;
  return { condition, author: reader.rest() };
}

export function holds(tx: MachineTransaction, condition: Condition): boolean {
  const { revision } = condition;
  const keyspace = tx.store.tableById(condition.keyspace)?.definition;
  if (keyspace === undefined) return false;
  if ((gapUntil(tx, Cause.Crowded, keyspace, condition)?.revision ?? 0) > revision) return false;
  let isUnchanged = true;
  tx.range(VERSIONS, versionId(revision + 1, 0), undefined, (_, { value }) => {
    isUnchanged = !concerns(keyspace, condition, value);
    return isUnchanged;
  });
  return isUnchanged;
}
