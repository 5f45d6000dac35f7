// The ZooKeeper client of the tests and benchmarks. `SocketClient` is the connection, and `ZooKeeper`
// keeps a session on it.
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import {
  type Body,
  BodyReader,
  body,
  type ConnectAnswer,
  type ConnectOptions,
  connectFrame,
  EVENT_XID,
  type Frame,
  FrameSplitter,
  type Message,
  Op,
  PING_XID,
  readConnectAnswer,
  readFrame,
  readMessage,
  requestFrame,
} from '../../tools/simulator/src/wire/zookeeper.ts';

export * from '../../tools/simulator/src/wire/zookeeper.ts';

/** A connection from which a test takes the frames one by one. */
export class SocketClient {
  readonly socket: Socket;
  /** Resolves when the server has closed the connection. */
  readonly closed: Promise<void>;
  /** All bytes received. A test may clear them. */
  received: Buffer = Buffer.alloc(0);
  readonly #input = new FrameSplitter();
  #onFrame: ((payload: Buffer) => void) | undefined;
  #wake: (() => void) | undefined;
  #isClosed = false;
  #xid = 0;

  private constructor(socket: Socket) {
    this.socket = socket;
    this.closed = new Promise((resolve) => {
      socket.on('close', () => {
        this.#isClosed = true;
        this.#wake?.();
        resolve();
      });
    });
    socket.on('error', () => {});
    socket.on('data', (chunk: Buffer) => {
      this.#input.push(chunk);
      if (this.#onFrame === undefined) this.received = Buffer.concat([this.received, chunk]);
      else this.passFramesTo(this.#onFrame);
      this.#wake?.();
    });
  }

  static async dial(address: string, tls?: ConnectionOptions): Promise<SocketClient> {
    const [host = '', port = ''] = address.split(':');
    const socket = tls ? connectTls(Number(port), host, tls) : connect(Number(port), host);
    await once(socket.setNoDelay(true), tls ? 'secureConnect' : 'connect');
    return new SocketClient(socket);
  }

  /** The answer to a four-letter word. */
  static async word(address: string, word: string | Buffer): Promise<string> {
    const client = await SocketClient.dial(address);
    client.socket.write(word);
    await client.closed;
    return client.received.toString();
  }

  /** From now on, `onFrame` gets each frame as it arrives, and nothing is kept. */
  passFramesTo(onFrame: (payload: Buffer) => void): void {
    this.#onFrame = onFrame;
    for (const payload of this.#input.take()) onFrame(payload);
  }

  /** The payload of the next frame. */
  async frame(): Promise<Buffer> {
    for (;;) {
      const [frame] = this.#input.take();
      if (frame !== undefined) return frame;
      if (this.#isClosed) throw new Error('the server closed the connection');
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  async handshake(options: ConnectOptions = {}): Promise<ConnectAnswer> {
    this.socket.write(connectFrame(options));
    return readConnectAnswer(await this.frame());
  }

  async message(): Promise<Message> {
    return readMessage(await this.frame());
  }

  async messages(count: number): Promise<Message[]> {
    const messages: Message[] = [];
    while (messages.length < count) messages.push(await this.message());
    return messages;
  }

  /** All messages up to and with the reply to a request. */
  async ask(type: number, write?: Body, xid = ++this.#xid) {
    this.socket.write(requestFrame(xid, type, write));
    const events: Message[] = [];
    for (;;) {
      const message = await this.message();
      if (message.kind === 'reply' && message.xid === xid) return { reply: message, events };
      events.push(message);
    }
  }
}

/** Sessions this long are meant to survive, so they ping when idle. Shorter ones stay silent. */
const PINGS_FROM_MS = 20_000;

/** One session over raw frames, so that order on the wire can be seen. */
export class ZooKeeper {
  readonly socket: Socket;
  #xid = 0;
  #idle: NodeJS.Timeout | undefined;
  /** Automatic pings without a reply yet. Tests see neither. */
  #ownPings = 0;
  #waiting = new Map<number, { resolve: (f: Frame) => void; reject: (e: Error) => void }>();
  /** Every frame after the handshake, in the order received. */
  readonly frames: Frame[] = [];
  sessionId: bigint;
  password: Buffer;
  readonly timeoutMs: number;
  lastZxid = 0n;
  closed = false;
  onClose: () => void = () => undefined;
  /** A watch event, before whatever comes behind it on the wire. */
  onEvent: (event: Frame) => void = () => undefined;

  private constructor(connection: SocketClient, answer: ConnectAnswer) {
    this.socket = connection.socket;
    this.sessionId = answer.sessionId;
    this.password = answer.password;
    this.timeoutMs = answer.timeoutMs;
    if (this.timeoutMs >= PINGS_FROM_MS) this.#pingWhenIdle();
    connection.passFramesTo((payload) => this.#take(readFrame(payload)));
    void connection.closed.then(() => {
      this.closed = true;
      clearTimeout(this.#idle);
      for (const { reject } of this.#waiting.values()) reject(new Error('connection closed'));
      this.#waiting.clear();
      this.onClose();
    });
  }

  /** Opens a session, or attaches to the one of `former` on another member. */
  static async open(port: number, timeoutMs = 10_000, former?: FormerSession): Promise<ZooKeeper> {
    const connection = await SocketClient.dial(`127.0.0.1:${port}`);
    connection.socket.write(handshake(timeoutMs, former));
    const payload = await connection.frame().catch((cause) => {
      throw new Error('closed during the handshake', { cause });
    });
    return new ZooKeeper(connection, readConnectAnswer(payload));
  }

  /** Opens or attaches as client libraries do: again and again until a member takes the session. */
  static async attach(
    port: number,
    timeoutMs = 10_000,
    former?: ZooKeeper,
    withinMs = 60_000,
  ): Promise<ZooKeeper> {
    const end = performance.now() + withinMs;
    for (;;) {
      try {
        return await ZooKeeper.open(port, timeoutMs, former);
      } catch (error) {
        if (performance.now() > end) throw error;
        await new Promise((resolve) => setTimeout(resolve, 50));
      }
    }
  }

  /** Encodes a request with the next xid (pings have their own). */
  encode(op: number, bytes: Body): { frame: Buffer; xid: number } {
    const xid = op === Op.ping ? PING_XID : ++this.#xid;
    return { frame: requestFrame(xid, op, bytes), xid };
  }

  write(bytes: Buffer): void {
    this.#idle?.refresh();
    this.socket.write(bytes);
  }

  /** The reply to a request written before. */
  reply(xid: number): Promise<Frame> {
    if (this.closed) return Promise.reject(new Error('connection closed'));
    return new Promise((resolve, reject) => this.#waiting.set(xid, { resolve, reject }));
  }

  async call(op: number, bytes: Body): Promise<Frame> {
    const { frame, xid } = this.encode(op, bytes);
    const reply = this.reply(xid);
    this.write(frame);
    return reply;
  }

  async children(path: string): Promise<string[]> {
    const { error, body: bytes } = await this.call(Op.getChildren, body.read(path));
    if (error !== 0) throw new Error(`getChildren ${path}: ${error}`);
    return new BodyReader(bytes).strings();
  }

  /** Data and czxid; undefined when the node is not there. */
  async get(path: string): Promise<{ data: string; czxid: bigint } | undefined> {
    const { error, body: bytes } = await this.call(Op.getData, body.read(path));
    if (error === -101) return undefined;
    if (error !== 0) throw new Error(`getData ${path}: ${error}`);
    const reader = new BodyReader(bytes);
    return { data: reader.text(), czxid: reader.long() };
  }

  close(): void {
    this.socket.destroy();
  }

  /** The bare socket, for a client that stops reading; frames are no longer taken. */
  takeSocket(): Socket {
    clearTimeout(this.#idle);
    this.socket.removeAllListeners('data');
    return this.socket;
  }

  #pingWhenIdle(): void {
    this.#idle = setTimeout(() => {
      this.#ownPings++;
      this.write(this.encode(Op.ping, body.none()).frame);
    }, this.timeoutMs / 4).unref();
  }

  #take(frame: Frame): void {
    if (frame.xid === PING_XID && this.#ownPings > 0) {
      this.#ownPings--;
      return;
    }
    if (frame.zxid > this.lastZxid) this.lastZxid = frame.zxid;
    this.frames.push(frame);
    if (frame.xid === EVENT_XID) this.onEvent(frame);
    const waiting = this.#waiting.get(frame.xid);
    this.#waiting.delete(frame.xid);
    waiting?.resolve(frame);
  }
}

/** What a client must know of its session to take it to another member. */
export type FormerSession = Pick<ZooKeeper, 'sessionId' | 'password' | 'lastZxid'>;

export function handshake(timeoutMs: number, former: FormerSession | undefined): Buffer {
  if (former === undefined) return connectFrame({ timeoutMs });
  const { sessionId, password, lastZxid } = former;
  return connectFrame({ timeoutMs, sessionId, password, lastZxidSeen: lastZxid });
}
