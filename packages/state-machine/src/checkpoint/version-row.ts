import { BinaryReader, type ByteString, type Revision } from '@lockstep/model';
import type { KeyspaceDefinition, LiveRecord } from '../contract.ts';
import { CHECK_BYTES } from '../records/checkpoint-rows.ts';
import { decodeRecord } from '../records/record.ts';

/** One version of a key, as the checkpoint stores it. */
export interface VersionRow<V> {
  readonly key: ByteString;
  readonly revision: Revision;
  /** The position among the changes of its revision. */
  readonly sub: number;
  /** Undefined for a tombstone. */
  readonly record: LiveRecord<V> | undefined;
}

/** Decodes a checkpoint row of a keyspace with history. Verify it with `checkRow` first. */
export function readVersionRow<V>(
  { codec }: KeyspaceDefinition<V>,
  checkpointKey: Uint8Array,
  value: Uint8Array,
): VersionRow<V> {
  const position = new BinaryReader(checkpointKey, 2);
  const revision = position.u64be();
  let sub = 0;
  for (const byte of position.rest()) sub = sub * 256 + byte;
  const reader = new BinaryReader(value, CHECK_BYTES);
  const key = reader.byteString();
  const isLive = reader.u8() === 1;
  reader.varint();
  return { key, revision, sub, record: isLive ? decodeRecord(reader, codec) : undefined };
}
