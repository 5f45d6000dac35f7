// A gRPC client that sends the frames of grpc-go: indexed headers, and a ping after received data.
import type { Socket } from 'node:net';
import { encodeMessage, type Rpc } from '@lockstep/adapter-etcd';

const Type = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, windowUpdate: 8 } as const;
const END_STREAM = 1;
const ACK = 1;
const END_HEADERS = 4;
const CANCEL = 8;
const BANDWIDTH_PING = Buffer.of(2, 4, 16, 16, 9, 14, 7, 7);
const NOTHING: Buffer = Buffer.alloc(0);
/** `:method: POST` and `:scheme: http`, from HPACK's static table. */
const POST = Buffer.of(0x83, 0x86);
const FIRST_DYNAMIC_INDEX = 62;

function u32(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

const frame = (type: number, flags: number, stream: number, payload = NOTHING): Buffer =>
  Buffer.concat([u32(payload.length * 256 + type), Buffer.of(flags), u32(stream), payload]);

/** A request with defaults for the other fields. */
export const requestOf = <Q>(rpc: Rpc<Q, unknown>, fields: Partial<Q>): Q => ({
  ...rpc.request.decode(NOTHING),
  ...fields,
});

export class GrpcClient {
  readonly #socket: Socket;
  /** Each gets the messages of one stream, and then undefined. */
  readonly #streams = new Map<number, (message: Buffer | undefined) => void>();
  readonly #table: string[] = [];
  readonly #blocks = new Map<string, Buffer>();
  #unread = NOTHING;
  #lastStream = -1;
  #receivedBytes = 0;
  #isPinging = false;

  constructor(socket: Socket) {
    this.#socket = socket;
    socket.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
    socket.write(frame(Type.settings, 0, 0));
    socket.on('data', (chunk: Buffer) => this.#read(chunk));
  }

  /** Resolves with the first response that `isLast` accepts. A stream is then cancelled. */
  call<Q, S>(rpc: Rpc<Q, S>, fields: Partial<Q>, isLast = (_: S): boolean => true): Promise<S> {
    this.#lastStream += 2;
    const stream = this.#lastStream;
    const isUnary = rpc.kind === 'unary';
    const request = encodeMessage(rpc.request, requestOf(rpc, fields), Buffer.alloc(5));
    request.writeUInt32BE(request.length - 5, 1);
    this.#send(frame(Type.headers, END_HEADERS, stream, this.#headers(rpc.path)));
    this.#send(frame(Type.data, isUnary ? END_STREAM : 0, stream, request));
    return new Promise((resolve, reject) => {
      this.#streams.set(stream, (message) => {
        if (message === undefined) return reject(new Error(`${rpc.path} failed`));
        const response = rpc.response.decode(message);
        if (!isLast(response)) return;
        this.#streams.delete(stream);
        if (!isUnary) this.#send(frame(Type.reset, 0, stream, u32(CANCEL)));
        resolve(response);
      });
    });
  }

  #send(bytes: Buffer): void {
    if (!this.#socket.writableCorked) {
      this.#socket.cork();
      setImmediate(() => this.#socket.uncork());
    }
    this.#socket.write(bytes);
  }

  #headers(path: string): Buffer {
    const known = this.#blocks.get(path);
    if (known !== undefined) return known;
    const size = this.#table.length;
    const fields = Object.entries({
      ':path': path,
      ':authority': '127.0.0.1',
      'content-type': 'application/grpc',
      'user-agent': 'grpc-go/1.75.0',
      te: 'trailers',
      'client-api-version': '3.7',
    }).map((field) => {
      const literal = field.map((text) => String.fromCharCode(text.length) + text).join('');
      const index = this.#table.indexOf(literal);
      if (index >= 0) return Buffer.of(0x80 + FIRST_DYNAMIC_INDEX + index);
      this.#table.unshift(literal);
      return Buffer.from(`\x40${literal}`);
    });
    const block = Buffer.concat([POST, ...fields]);
    if (this.#table.length === size) this.#blocks.set(path, block);
    else this.#blocks.clear();
    return block;
  }

  #read(chunk: Buffer): void {
    let bytes = Buffer.concat([this.#unread, chunk]);
    while (bytes.length >= 9 && bytes.length >= 9 + bytes.readUIntBE(0, 3)) {
      const end = 9 + bytes.readUIntBE(0, 3);
      this.#take(bytes[3]!, bytes[4]!, bytes.readUInt32BE(5), bytes.subarray(9, end));
      bytes = bytes.subarray(end);
    }
    this.#unread = bytes;
  }

  #take(type: number, flags: number, stream: number, payload: Buffer): void {
    if (type === Type.data) this.#takeData(stream, payload);
    else if (type === Type.settings && flags !== ACK) this.#send(frame(type, ACK, 0));
    else if (type === Type.ping && flags !== ACK) this.#send(frame(type, ACK, 0, payload));
    else if (type === Type.ping) this.#isPinging = false;
    else if (type === Type.reset || (type === Type.headers && flags & END_STREAM)) {
      this.#streams.get(stream)?.(undefined);
    }
  }

  #takeData(stream: number, payload: Buffer): void {
    this.#receivedBytes += payload.length;
    if (!this.#isPinging && payload.length > 0) {
      this.#send(frame(Type.windowUpdate, 0, 0, u32(this.#receivedBytes)));
      this.#send(frame(Type.ping, 0, 0, BANDWIDTH_PING));
      this.#receivedBytes = 0;
      this.#isPinging = true;
    }
    for (let at = 0; at < payload.length;) {
      const end = at + 5 + payload.readUInt32BE(at + 1);
      if (end > payload.length) throw new Error('a message is split over frames');
      this.#streams.get(stream)?.(payload.subarray(at + 5, end));
      at = end;
    }
  }
}
