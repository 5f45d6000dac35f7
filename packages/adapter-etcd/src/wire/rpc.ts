import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire';

/** Encoder and decoder of one message, as ts-proto generates them. */
export interface MessageCodec<T> {
  encode(message: T, writer?: BinaryWriter): { finish(): Uint8Array };
  decode(input: BinaryReader | Uint8Array): T;
}

/** One RPC of the wire: its path and messages. Server and test clients are made from it. */
export interface Rpc<Q, S> {
  /** `/package.Service/Method`. */
  readonly path: string;
  readonly kind: 'unary' | 'server-stream' | 'bidi';
  readonly request: MessageCodec<Q>;
  readonly response: MessageCodec<S>;
}

/** Larger messages take the writer's buffer with them: it must not stay that large. */
const WRITER_BYTES_MAX = 16_384;

const NOTHING: Uint8Array = new Uint8Array(0);

/** One writer for all messages: `finish` copies out, and a new buffer costs more than a reply. */
let shared: BinaryWriter | undefined = new BinaryWriter();

/** A message that is bytes already: `slices`, which joined are all of it. */
export abstract class SlicedMessage {
  abstract readonly slices: readonly Uint8Array[];
}

/** Bytes of a message, behind those of `head`; a view of a fresh buffer. */
export function encodeMessage<T>(codec: MessageCodec<T>, message: T, head = NOTHING): Buffer {
  if (message instanceof SlicedMessage) return Buffer.concat([head, ...message.slices]);
  const writer = shared ?? new BinaryWriter();
  // Not there for a message whose encoding fails: half of it is in the writer.
  shared = undefined;
  writer.raw(head);
  const bytes = codec.encode(message, writer).finish();
  if (bytes.length <= WRITER_BYTES_MAX) shared = writer;
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/**
 * How many fields or values a request may have. A few million empty ones fit into its bytes, and to
 * read them would hold up everybody for seconds.
 */
export const partsMax = (txnOperationsMax: number): number => 20_000 + 32 * txnOperationsMax;

/** Requests of fewer bytes cannot have too many parts. */
const COUNTED_BYTES_MIN = 16_384;

/** Thrown instead of reading on. */
export class TooManyParts extends Error {}

/** The message that bytes mean. Throws when they mean none; TooManyParts beyond `parts`. */
export function decodeRequest<T>(codec: MessageCodec<T>, bytes: Uint8Array, parts: number): T {
  if (bytes.length < COUNTED_BYTES_MIN) return codec.decode(bytes);
  const reader = new BinaryReader(bytes);
  const read = reader.uint32;
  let left = 2 * parts;
  // Stands before each field, and before what has a length once more.
  reader.uint32 = () => {
    if (--left < 0) throw new TooManyParts();
    return read.call(reader);
  };
  return codec.decode(reader);
}

/** Whether one of the first top-level fields occurs more than `timesMax` times. */
export function repeatsField(bytes: Uint8Array, timesMax: number): boolean {
  const reader = new BinaryReader(bytes);
  const times = new Map<number, number>();
  // A transaction has three lists.
  for (let left = 3 * timesMax + 1; left > 0 && reader.pos < reader.len; left--) {
    const [field, type] = reader.tag();
    times.set(field, (times.get(field) ?? 0) + 1);
    if (times.get(field)! > timesMax) return true;
    reader.skip(type);
  }
  return false;
}

const rpc =
  (kind: 'unary' | 'server-stream' | 'bidi') =>
  <Q, S>(path: string, request: MessageCodec<Q>, response: MessageCodec<S>): Rpc<Q, S> => ({
    path,
    kind,
    request,
    response,
  });

export const unary = rpc('unary');
export const serverStream = rpc('server-stream');
export const bidi = rpc('bidi');
