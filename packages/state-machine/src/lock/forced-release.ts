import {
  BinaryWriter,
  type ByteString,
  SINCE,
  type Token,
  utf8Bytes,
  utf8Text,
  writeCommandHead,
} from '@lockstep/model';
import type { Procedure, Transaction } from '../contract.ts';

/** One holder of a lock: its record, and the token that the record must still have. */
export interface HeldRecord {
  readonly key: ByteString;
  readonly token: Token;
}

/** An administrator's release. Every member finds it as the `args` of the applied transaction. */
export class ForcedRelease {
  readonly holders: readonly HeldRecord[];
  readonly by: string;
  /** Empty if none was given. */
  readonly reason: string;

  constructor(holders: readonly HeldRecord[], by: string, reason: string) {
    this.holders = holders;
    this.by = by;
    this.reason = reason;
  }
}

export function encodeForcedRelease(procedure: number, release: ForcedRelease): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(128), procedure, 1);
  writer.varint(release.holders.length);
  for (const { key, token } of release.holders) writer.byteString(key).varint(token);
  return writer.bytes(utf8Bytes(release.by)).bytes(utf8Bytes(release.reason)).take();
}

/**
 * An adapter's procedure for forced releases; its result is the number of holders removed. Only
 * the admin port proposes it, for an administrator or a tenant. `release` must compare the token.
 */
export function forcedReleaseProcedure(
  id: number,
  name: string,
  release: (tx: Transaction, holder: HeldRecord) => boolean,
): Procedure<ForcedRelease, number> {
  return {
    id,
    version: 1,
    name,
    readOnly: false,
    since: SINCE.forcedRelease,
    decode(reader) {
      const holders: HeldRecord[] = [];
      for (let left = reader.varint(); left > 0; left--) {
        holders.push({ key: reader.byteString(), token: reader.varint() });
      }
      return new ForcedRelease(holders, utf8Text(reader.bytes()), utf8Text(reader.bytes()));
    },
    run: (tx, { holders }) => holders.filter((holder) => release(tx, holder)).length,
  };
}

/** The name under which a fenced write is emitted. The event's payload is the adapter's name. */
export const FENCED_WRITE = 'fenced-write';
