import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire';
import { asBuffer, BufferView } from '@lockstep/model';

/** Encoder and decoder of one message, as ts-proto generates them. */
export interface MessageCodec<T> {
  encode(message: T, writer?: BinaryWriter): { finish(): Uint8Array };
  decode(input: BinaryReader | Uint8Array): T;
}

/** An RPC's path and message codecs. The server and test clients are built from these. */
export interface Rpc<Q, S> {
  /** `/package.Service/Method`. */
  readonly path: string;
  readonly kind: 'unary' | 'server-stream' | 'bidi';
  readonly request: MessageCodec<Q>;
  readonly response: MessageCodec<S>;
}

/** A writer that has grown beyond this is dropped instead of reused. */
const WRITER_BYTES_MAX = 16_384;

const NOTHING: Uint8Array = new Uint8Array(0);

/** One writer for all messages: `finish` copies out, and a new buffer costs more than a reply. */
let shared: BinaryWriter | undefined = new BinaryWriter();

/** A message that is already encoded, as the concatenation of `slices`. */
export class SlicedMessage {
  readonly slices: readonly Buffer[];
  /** Each slice is a message: first the other fields, then the parts of one repeated field. */
  readonly isFlat: boolean;

  constructor(slices: readonly Buffer[], isFlat: boolean) {
    this.slices = slices;
    this.isFlat = isFlat;
  }
}

/** The fields of a response, also if it is already encoded. */
export const wholeMessage = <T>(codec: MessageCodec<T>, message: T): T =>
  message instanceof SlicedMessage ? codec.decode(Buffer.concat(message.slices)) : message;

/** Encodes a message after `head`, into a fresh buffer. */
export function encodeMessage<T>(codec: MessageCodec<T>, message: T, head = NOTHING): Buffer {
  return asBuffer(encodeBytes(codec, message, head));
}

/** Like `encodeMessage`. A short Uint8Array stays in the heap until a view of it is made. */
export function encodeBytes<T>(codec: MessageCodec<T>, message: T, head: Uint8Array): Uint8Array {
  if (message instanceof SlicedMessage) return Buffer.concat([head, ...message.slices]);
  const writer = shared ?? new BinaryWriter();
  // If encoding throws, the half-written writer must not be reused.
  shared = undefined;
  writer.raw(head);
  const bytes = codec.encode(message, writer).finish();
  if (bytes.length <= WRITER_BYTES_MAX) shared = writer;
  return bytes;
}

/**
 * The limit on fields or values in a request. Millions of empty ones fit into its size limit, and
 * decoding them would block the member for seconds.
 */
export const partsMax = (txnOperationsMax: number): number => 20_000 + 32 * txnOperationsMax;

/** Requests of fewer bytes cannot have too many parts. */
const COUNTED_BYTES_MIN = 16_384;

export class TooManyParts extends Error {}

/** Makes the views of a request's keys and values without `subarray`, which calls native code. */
class RequestReader extends BinaryReader {
  readonly #memory: ArrayBufferLike;
  readonly #offset: number;

  constructor(bytes: Uint8Array) {
    super(bytes);
    this.#memory = bytes.buffer;
    this.#offset = bytes.byteOffset;
  }

  override bytes(): Buffer {
    const length = this.uint32();
    const start = this.pos;
    this.pos += length;
    if (this.pos > this.len) throw new RangeError('premature EOF');
    return new BufferView(this.#memory, this.#offset + start, length);
  }
}

/** Throws on invalid bytes, and TooManyParts beyond `parts` fields. */
export function decodeRequest<T>(codec: MessageCodec<T>, bytes: Uint8Array, parts: number): T {
  const reader = new RequestReader(bytes);
  if (bytes.length < COUNTED_BYTES_MIN) return codec.decode(reader);
  const read = reader.uint32;
  let left = 2 * parts;
  // The decoder reads one uint32 for each field's tag, and another for its length.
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
