// Checks that an operator has waived for a bridge. Only the admin port reads them, for warnings.
import {
  BinaryFormatError,
  BinaryWriter,
  type ByteString,
  ProcedureFamily,
  SINCE,
  UnknownFormatError,
  writeCommandHead,
} from '@lockstep/model';
import type { KeyspaceDefinition, Procedure, StateReader } from '../contract.ts';
import { BINDINGS } from './bindings.ts';

export const Allowance = {
  /** The bridge's places need not admit the same clients. */
  CrossAuthentication: 1,
  /** The name and places are intended, even if they look like a wildcard or a typing error. */
  Literal: 2,
} as const;

const KNOWN = Allowance.CrossAuthentication | Allowance.Literal;

/** Bits of `Allowance` by the name of a binding. Unbinding deletes the record. */
export const ALLOWANCES: KeyspaceDefinition<number> = {
  id: 15,
  name: 'bridge/allowances',
  since: SINCE.strictBridges,
  unnumbered: true,
  history: false,
  ordered: false,
  codec: {
    encode: (writer, bits) => void writer.u8(bits),
    decode(reader) {
      const bits = reader.u8();
      if ((bits & ~KNOWN) === 0) return bits;
      throw new UnknownFormatError(`bridge allowances ${bits} are unknown`);
    },
    sizeBytes: () => 1,
  },
};

export const allowancesOf = (reader: StateReader, name: ByteString): number =>
  reader.get(ALLOWANCES, name)?.value ?? 0;

export const allow: Procedure<{ name: ByteString; bits: number }, { kind: 'done' | 'unknown' }> = {
  id: ProcedureFamily.Lock + 9,
  version: 1,
  since: SINCE.strictBridges,
  name: 'bridge.allow',
  readOnly: false,
  decode(reader) {
    const [name, bits] = [reader.byteString(), reader.u8()];
    if (bits !== 0 && (bits & ~KNOWN) === 0) return { name, bits };
    throw new BinaryFormatError(`bridge allowances ${bits} are empty or unknown`);
  },
  run(tx, { name, bits }) {
    if (tx.get(BINDINGS, name) === undefined) return { kind: 'unknown' };
    tx.put(ALLOWANCES, name, allowancesOf(tx, name) | bits);
    return { kind: 'done' };
  },
};

/** Adds to the allowances of a binding. Its result is a `BindOutcome`. */
export function encodeAllow(name: ByteString, bits: number): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(64), allow.id, allow.version);
  return writer.byteString(name).u8(bits).take();
}
