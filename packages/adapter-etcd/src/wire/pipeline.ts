// An RPC that etcd does not have. docs/internals/client.md describes its messages.
import { BinaryReader, BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { bidi, type MessageCodec } from './rpc.ts';

/** A request has only the first two fields. */
export interface Envelope {
  id: number;
  /** An encoded TxnRequest or TxnResponse. */
  txn?: Uint8Array;
  code?: number;
  message?: string;
  keysPerLease?: number;
}

const { Varint, LengthDelimited } = WireType;

const ENVELOPE: MessageCodec<Envelope> = {
  encode({ id, txn, code, message, keysPerLease }, writer = new BinaryWriter()) {
    writer.tag(1, Varint).uint32(id);
    if (txn) writer.tag(2, LengthDelimited).bytes(txn);
    if (code) writer.tag(3, Varint).uint32(code);
    if (message) writer.tag(4, LengthDelimited).string(message);
    if (keysPerLease) writer.tag(5, Varint).uint32(keysPerLease);
    return writer;
  },
  decode(input) {
    const reader = input instanceof BinaryReader ? input : new BinaryReader(input);
    const envelope: Envelope = { id: 0 };
    while (reader.pos < reader.len) {
      const [field, type] = reader.tag();
      if (field === 1 && type === Varint) envelope.id = reader.uint32();
      else if (field === 2 && type === LengthDelimited) envelope.txn = reader.bytes();
      else if (field === 3 && type === Varint) envelope.code = reader.uint32();
      else if (field === 4 && type === LengthDelimited) envelope.message = reader.string();
      else if (field === 5 && type === Varint) envelope.keysPerLease = reader.uint32();
      else reader.skip(type);
    }
    return envelope;
  },
};

export const PIPELINE = bidi('/lockstep.Client/Pipeline', ENVELOPE, ENVELOPE);
