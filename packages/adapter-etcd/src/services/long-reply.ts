import type { Sliced } from '@lockstep/model';
import { encodeMessage, type MessageCodec, SlicedMessage } from '../wire/rpc.ts';

const ITEMS_PER_STEP = 256;

class LongReply extends SlicedMessage {
  readonly slices: Uint8Array[] = [];
}

/** Encodes a message with one long repeated field in slices: protobuf messages concatenate. */
export function* encodeLongReply<T extends object, F extends keyof T>(
  codec: MessageCodec<T>,
  message: T,
  field: F,
): Sliced<T> {
  const items = message[field] as readonly unknown[];
  if (items.length <= ITEMS_PER_STEP) return message;
  const reply = new LongReply();
  const empty = codec.decode(new Uint8Array(0));
  reply.slices.push(encodeMessage(codec, { ...message, [field]: [] }));
  for (let first = 0; first < items.length; first += ITEMS_PER_STEP) {
    const part = items.slice(first, first + ITEMS_PER_STEP);
    reply.slices.push(encodeMessage(codec, { ...empty, [field]: part }));
    yield;
  }
  // The JSON gateway reads the fields.
  return Object.assign(reply, message);
}
