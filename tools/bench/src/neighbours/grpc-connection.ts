import { connect, type Socket } from 'node:net';
import { HeaderEncoder, StatusDecoder } from './hpack.ts';

const FRAME = {
  data: 0,
  headers: 1,
  reset: 3,
  settings: 4,
  ping: 6,
  goAway: 7,
  window: 8,
} as const;
const FLAG = { ack: 1, endStream: 1, endHeaders: 4, padded: 8, priority: 32 } as const;
const HEAD_BYTES = 9;
const INITIAL_WINDOW = 4;
/** HTTP/2's default limit on a frame's body. */
const BODY_BYTES_MAX = 16_384;
/** The receive window. It is so large that only the connection's window needs updates. */
const WINDOW_BYTES = 2 ** 30;
const WINDOW_BYTES_FIRST = 65_535;

interface Stream {
  readonly id: number;
  /** The stream's send window, in bytes. */
  window: number;
  status: string | undefined;
  readonly taken: ((chunk: Buffer) => void) | undefined;
  readonly done: (error?: Error) => void;
}

/**
 * A minimal HTTP/2 client for generating load cheaply. It sends small messages and batches its
 * socket writes. It throws on header frames that it does not support.
 */
export class GrpcConnection {
  readonly #socket: Socket;
  readonly #headers: HeaderEncoder;
  readonly #decoder = new StatusDecoder();
  readonly #streams = new Map<number, Stream>();
  /** Messages that wait for a window, in order. */
  readonly #waiting: { readonly stream: Stream; readonly data: Buffer }[] = [];
  #out: Buffer[] = [];
  #rest: Buffer = Buffer.alloc(0);
  #nextId = 1;
  #window = WINDOW_BYTES_FIRST;
  #streamWindow = WINDOW_BYTES_FIRST;
  #unconfirmed = 0;

  constructor(port: number) {
    this.#headers = new HeaderEncoder(`127.0.0.1:${port}`);
    this.#socket = connect(port, '127.0.0.1').setNoDelay(true);
    this.#socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    this.#socket.on('error', () => undefined);
    this.#socket.on('close', () => this.#end());
    const settings = Buffer.alloc(6);
    settings.writeUInt16BE(INITIAL_WINDOW);
    settings.writeUInt32BE(WINDOW_BYTES, 2);
    this.#send(Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'));
    this.#send(frame(FRAME.settings, 0, 0, settings));
    this.#send(frame(FRAME.window, 0, 0, uint32(WINDOW_BYTES)));
  }

  /** `message` includes gRPC's prefix. The response's bytes go to `taken`, if given. */
  unary(
    path: string,
    message: Buffer,
    done: (error?: Error) => void,
    taken?: (chunk: Buffer) => void,
  ): void {
    this.#write(this.#open(path, done, taken), message, FLAG.endStream);
  }

  get isClosed(): boolean {
    return this.#socket.destroyed;
  }

  /** Opens a stream and returns its send function. `taken` receives each response message. */
  bidi(path: string, taken: (message: Buffer) => void): (message: Buffer) => void {
    const stream = this.#open(path, () => undefined, messages(taken));
    return (message) => this.#write(stream, message, 0);
  }

  close(): void {
    this.#streams.clear();
    this.#socket.destroy();
  }

  #open(path: string, done: Stream['done'], taken: Stream['taken']): Stream {
    const id = this.#nextId;
    this.#nextId += 2;
    const stream = { id, window: this.#streamWindow, status: undefined, taken, done };
    this.#streams.set(id, stream);
    this.#send(frame(FRAME.headers, FLAG.endHeaders, id, this.#headers.encode(path)));
    return stream;
  }

  #write(stream: Stream, message: Buffer, flags: number): void {
    for (let at = 0; at < message.length; at += BODY_BYTES_MAX) {
      const end = at + BODY_BYTES_MAX;
      const isLast = end >= message.length;
      const part = isLast && at === 0 ? message : message.subarray(at, end);
      const data = frame(FRAME.data, isLast ? flags : 0, stream.id, part);
      this.#waiting.push({ stream, data });
    }
    this.#flow();
  }

  /** Sends as many waiting frames as the windows allow. */
  #flow(): void {
    while (this.#waiting.length > 0) {
      const { stream, data } = this.#waiting[0]!;
      const size = data.length - HEAD_BYTES;
      if (size > Math.min(this.#window, stream.window)) return;
      this.#window -= size;
      stream.window -= size;
      this.#waiting.shift();
      this.#send(data);
    }
  }

  #send(bytes: Buffer): void {
    if (this.#out.push(bytes) > 1) return;
    process.nextTick(() => {
      const all = this.#out.length === 1 ? bytes : Buffer.concat(this.#out);
      this.#out = [];
      this.#socket.write(all);
    });
  }

  #end(): void {
    const streams = [...this.#streams.values()];
    this.#streams.clear();
    for (const { done } of streams) done(new Error('connection closed'));
  }

  #receive(chunk: Buffer): void {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    let at = 0;
    while (bytes.length - at >= HEAD_BYTES) {
      const end = at + HEAD_BYTES + bytes.readUIntBE(at, 3);
      if (end > bytes.length) break;
      const [type, flags] = [bytes[at + 3]!, bytes[at + 4]!];
      const id = bytes.readUInt32BE(at + 5);
      this.#take(type, flags, id, bytes.subarray(at + HEAD_BYTES, end));
      at = end;
    }
    this.#rest = bytes.subarray(at);
  }

  #take(type: number, flags: number, id: number, body: Buffer): void {
    const stream = this.#streams.get(id);
    if (type === FRAME.data) {
      this.#confirm(body.length);
      stream?.taken?.(body);
    } else if (type === FRAME.headers) {
      const isPlain = flags & FLAG.endHeaders && !(flags & (FLAG.padded | FLAG.priority));
      if (!isPlain) throw new Error(`headers with flags ${flags} are not understood`);
      const status = this.#decoder.decode(body);
      if (stream !== undefined) stream.status = status;
    } else if (type === FRAME.window) {
      if (id === 0) this.#window += body.readUInt32BE();
      else if (stream !== undefined) stream.window += body.readUInt32BE();
      this.#flow();
    } else if (type === FRAME.settings) {
      if (!(flags & FLAG.ack)) this.#set(body);
    } else if (type === FRAME.ping) {
      if (!(flags & FLAG.ack)) this.#send(frame(FRAME.ping, FLAG.ack, 0, body));
    } else if (type === FRAME.goAway) {
      this.#socket.destroy();
    }
    const isOver = type === FRAME.data || type === FRAME.headers ? flags & FLAG.endStream : false;
    if (stream === undefined || !(isOver || type === FRAME.reset)) return;
    this.#streams.delete(id);
    const { status, done } = stream;
    done(status === '0' ? undefined : new Error(`grpc-status ${status}`));
  }

  /** Replenishes the server's send window before it runs out. */
  #confirm(count: number): void {
    this.#unconfirmed += count;
    if (this.#unconfirmed < WINDOW_BYTES / 4) return;
    this.#send(frame(FRAME.window, 0, 0, uint32(this.#unconfirmed)));
    this.#unconfirmed = 0;
  }

  #set(settings: Buffer): void {
    for (let at = 0; at < settings.length; at += 6) {
      if (settings.readUInt16BE(at) !== INITIAL_WINDOW) continue;
      const window = settings.readUInt32BE(at + 2);
      for (const stream of this.#streams.values()) stream.window += window - this.#streamWindow;
      this.#streamWindow = window;
    }
    this.#send(frame(FRAME.settings, FLAG.ack, 0, Buffer.alloc(0)));
    this.#flow();
  }
}

const uint32 = (value: number): Buffer => {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
};

function frame(type: number, flags: number, id: number, body: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(HEAD_BYTES + body.length);
  bytes.writeUIntBE(body.length, 0, 3);
  bytes[3] = type;
  bytes[4] = flags;
  bytes.writeUInt32BE(id, 5);
  body.copy(bytes, HEAD_BYTES);
  return bytes;
}

/** Splits a byte stream into gRPC messages, without their prefix. */
function messages(taken: (message: Buffer) => void): (chunk: Buffer) => void {
  let rest: Buffer = Buffer.alloc(0);
  return (chunk) => {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    while (rest.length >= 5 && rest.length >= 5 + rest.readUInt32BE(1)) {
      const end = 5 + rest.readUInt32BE(1);
      taken(rest.subarray(5, end));
      rest = rest.subarray(end);
    }
  };
}
