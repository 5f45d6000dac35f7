import type { Socket } from 'node:net';
import { OpCode } from '../../../packages/adapter-zookeeper/src/wire/opcodes.ts';
import {
  BodyReader,
  FrameSplitter,
  type Message,
  readConnectAnswer,
  readMessage,
} from '../../../packages/adapter-zookeeper/test/frames.ts';
import { monotonicNs } from '../../../tools/checker/src/index.ts';
import { Relay } from '../../support/relay.ts';

export const CREATES: ReadonlySet<number> = new Set([
  ...[OpCode.Create, OpCode.Create2, OpCode.CreateContainer, OpCode.CreateTtl],
]);
const READS: ReadonlySet<number> = new Set([
  ...[OpCode.Exists, OpCode.GetData, OpCode.GetChildren, OpCode.GetChildren2],
]);
const VERSIONED: ReadonlySet<number> = new Set([OpCode.SetData, OpCode.Delete, OpCode.Check]);
const PATHLESS: ReadonlySet<number> = new Set([
  ...[OpCode.Auth, OpCode.Sasl, OpCode.SetWatches, OpCode.SetWatches2, OpCode.Reconfig],
]);
/** In the handshake, after the protocol version, the last zxid and the timeout. */
const SESSION_ID_OFFSET = 16;

/** A request, or one operation of a multi. */
export interface Step {
  readonly type: number;
  readonly path: string;
  readonly flags?: number;
  readonly watch?: boolean;
  readonly version?: number;
}

export interface TappedRequest {
  /** As ZooKeeper prints its id. */
  readonly session: string;
  readonly type: number;
  readonly steps: readonly Step[];
  /** When it was handed to the server, in ns. */
  readonly call: number;
}

export type Reply = Extract<Message, { kind: 'reply' }>;

export interface TapListener {
  /** A handshake was answered; a timeout of 0 says that the session is over. */
  attached?(session: string, timeoutMs: number, call: number): void;
  /** The request that closes the session waits for this. */
  closing?(session: string): Promise<void>;
  asked(request: TappedRequest): void;
  answered(request: TappedRequest, reply: Reply): void;
  told?(session: string, type: number, path: string): void;
}

export const sessionName = (id: bigint): string => `0x${id.toString(16)}`;

/** Stands between client libraries and a server, and tells what they say to each other, but pings. */
export class WireTap {
  /** The server's port. */
  target = 0;
  readonly #listeners: readonly TapListener[];
  #relay!: Relay;

  private constructor(listeners: readonly TapListener[]) {
    this.#listeners = listeners;
  }

  static async open(...listeners: readonly TapListener[]): Promise<WireTap> {
    const tap = new WireTap(listeners);
    const serve = (client: Socket, relay: Relay) => tap.#join(client, relay.connect(tap.target));
    tap.#relay = await Relay.open(serve, { allowHalfOpen: true });
    return tap;
  }

  get address(): string {
    return this.#relay.address;
  }

  close(): void {
    this.#relay.close();
  }

  #join(client: Socket, server: Socket): void {
    const connection = new TappedConnection(server, this.#listeners);
    const [asked, answered] = [new FrameSplitter(), new FrameSplitter()];
    let isWord: boolean | undefined;
    client.on('data', (chunk) => {
      isWord ??= chunk[0] !== 0;
      if (isWord) server.write(chunk);
      else for (const frame of framesOf(asked, chunk)) connection.fromClient(frame);
    });
    server.on('data', (chunk) => {
      if (!isWord) for (const frame of framesOf(answered, chunk)) connection.fromServer(frame);
      client.write(chunk);
    });
    for (const end of ['end', 'close']) client.on(end, () => connection.clientLeft());
    server.on('close', () => client.end());
  }
}

class TappedConnection {
  readonly #server: Socket;
  readonly #listeners: readonly TapListener[];
  readonly #asked = new Map<number, TappedRequest>();
  #handshake: { readonly sessionId: bigint; readonly call: number } | undefined;
  #session: string | undefined;
  /** What came before the session was known. */
  readonly #early: Buffer[] = [];
  #closing = false;

  constructor(server: Socket, listeners: readonly TapListener[]) {
    this.#server = server;
    this.#listeners = listeners;
  }

  fromClient(frame: Buffer): void {
    const session = this.#session;
    if (this.#handshake === undefined) {
      const sessionId = frame.readBigInt64BE(SESSION_ID_OFFSET);
      this.#handshake = { sessionId, call: monotonicNs() };
      this.#send(frame);
    } else if (session === undefined) this.#early.push(frame);
    else if (frame.readInt32BE(4) === OpCode.CloseSession) {
      this.#closing = true;
      const waits = this.#listeners.map((listener) => listener.closing?.(session));
      void Promise.all(waits).then(() => this.#ask(session, frame));
    } else if (!this.#closing) this.#ask(session, frame);
  }

  /** Not every client waits for the answer to its close; the server hangs up behind it. */
  clientLeft(): void {
    if (!this.#closing) this.#server.end();
  }

  fromServer(frame: Buffer): void {
    if (this.#session === undefined) {
      this.#attached(frame);
      return;
    }
    for (const listener of this.#listeners) {
      // Each reads the body for itself.
      const message = readMessage(frame);
      if (message.kind === 'event') listener.told?.(this.#session, message.type, message.path);
      else if (this.#asked.has(message.xid))
        listener.answered(this.#asked.get(message.xid)!, message);
    }
    this.#asked.delete(frame.readInt32BE(0));
  }

  #attached(frame: Buffer): void {
    const { sessionId, timeoutMs } = readConnectAnswer(frame);
    const { sessionId: wanted, call } = this.#handshake!;
    this.#session = sessionName(timeoutMs > 0 ? sessionId : wanted);
    for (const listener of this.#listeners) listener.attached?.(this.#session, timeoutMs, call);
    for (const early of this.#early.splice(0)) this.fromClient(early);
  }

  #ask(session: string, frame: Buffer): void {
    const reader = new BodyReader(frame);
    const [xid, type] = [reader.int(), reader.int()];
    if (type !== OpCode.Ping) {
      const request = { session, type, steps: stepsOf(type, reader), call: monotonicNs() };
      this.#asked.set(xid, request);
      for (const listener of this.#listeners) listener.asked(request);
    }
    this.#send(frame);
  }

  #send(frame: Buffer): void {
    const length = Buffer.alloc(4);
    length.writeInt32BE(frame.length);
    this.#server.write(Buffer.concat([length, frame]));
  }
}

function framesOf(input: FrameSplitter, chunk: Buffer): Iterable<Buffer> {
  input.push(chunk);
  return input.take();
}

function stepsOf(type: number, reader: BodyReader): Step[] {
  if (type !== OpCode.Multi && type !== OpCode.MultiRead) return [stepOf(type, reader)];
  const steps: Step[] = [];
  for (;;) {
    const [inner, done] = [reader.int(), reader.bool(), reader.int()];
    if (done) return steps;
    steps.push(stepOf(inner, reader));
  }
}

function stepOf(type: number, reader: BodyReader): Step {
  const path = PATHLESS.has(type) || reader.remaining === 0 ? '' : (reader.string() ?? '');
  if (READS.has(type)) return { type, path, watch: reader.bool() };
  if (type === OpCode.SetData) reader.buffer();
  if (VERSIONED.has(type)) return { type, path, version: reader.int() };
  if (!CREATES.has(type)) return { type, path };
  reader.buffer();
  for (let entries = reader.int(); entries > 0; entries--) {
    reader.int();
    reader.string();
    reader.string();
  }
  const flags = reader.int();
  if (type === OpCode.CreateTtl) reader.long();
  return { type, path, flags };
}
