import { connect, type Socket } from 'node:net';
import { corkForIteration } from './load.ts';

const OP = {
  create: 1,
  delete: 2,
  getData: 4,
  setData: 5,
  getChildren: 8,
  ping: 11,
  multi: 14,
  addWatch: 106,
  closeSession: -11,
} as const;
const EPHEMERAL = 1;
const EVENT = -1;
const PING = -2;
const CONNECTION_LOSS = -4;
const NODE_EXISTS = -110;

/** ZooKeeper's error code, and the reply from its header on: xid, zxid, error, body. */
export type Answer = (error: number, frame: Buffer) => void;

/** A session of its own on one ZooKeeper server. */
export class ZooKeeperConnection {
  readonly #socket: Socket;
  #rest: Buffer = Buffer.alloc(0);
  #connected = false;
  #xid = 0;
  #waiting: ((error: number, frame: Buffer) => void)[] = [];
  readonly #queue: Buffer[] = [];
  /** True: the requests of one iteration leave in one write. */
  batches = false;
  /** A watch has fired. */
  onEvent: () => void = () => undefined;
  /** Called when the connection ends without `close`. */
  onLoss: () => void = () => undefined;

  constructor(port: number, timeoutMs = 30_000) {
    this.#socket = connect(port, '127.0.0.1').setNoDelay(true);
    this.#socket.on('data', (chunk) => this.#receive(chunk));
    this.#socket.on('close', () => this.#fail());
    this.#socket.on('error', () => undefined);
    const hello = Buffer.alloc(4 + 45);
    hello.writeInt32BE(45, 0);
    hello.writeInt32BE(timeoutMs, 4 + 12);
    hello.writeInt32BE(16, 4 + 24);
    this.#socket.write(hello);
  }

  #request(op: number, body: Buffer, answer: Answer): void {
    if (this.#socket.destroyed) {
      setImmediate(answer, CONNECTION_LOSS, Buffer.alloc(0));
      return;
    }
    if (this.batches) corkForIteration(this.#socket);
    const frame = Buffer.alloc(12 + body.length);
    frame.writeInt32BE(8 + body.length, 0);
    frame.writeInt32BE(op === OP.ping ? PING : ++this.#xid, 4);
    frame.writeInt32BE(op, 8);
    body.copy(frame, 12);
    this.#waiting.push(answer);
    if (this.#connected) this.#socket.write(frame);
    else this.#queue.push(frame);
  }

  create(path: string, data: Buffer, answer: Answer, flags = 0): void {
    const body = Buffer.concat([text(path), bytes(data), OPEN_ACL, int(flags)]);
    this.#request(OP.create, body, (error, frame) =>
      answer(error === NODE_EXISTS ? 0 : error, frame),
    );
  }

  createEphemeral(path: string, data: Buffer, answer: Answer): void {
    this.create(path, data, answer, EPHEMERAL);
  }

  delete(path: string, answer: Answer): void {
    this.#request(OP.delete, Buffer.concat([text(path), int(-1)]), answer);
  }

  setData(path: string, data: Buffer, answer: Answer): void {
    this.#request(OP.setData, Buffer.concat([text(path), bytes(data), int(-1)]), answer);
  }

  getData(path: string, answer: Answer, watch = false): void {
    const body = Buffer.concat([text(path), Buffer.from([watch ? 1 : 0])]);
    this.#request(OP.getData, body, answer);
  }

  getChildren(path: string, answer: Answer): void {
    this.#request(OP.getChildren, Buffer.concat([text(path), Buffer.from([0])]), answer);
  }

  /** Sets a persistent watch. */
  addWatch(path: string, answer: Answer): void {
    this.#request(OP.addWatch, Buffer.concat([text(path), int(0)]), answer);
  }

  /** Creates empty nodes in one multi. */
  createAll(paths: readonly string[], isEphemeral: boolean, answer: Answer): void {
    const rest = Buffer.concat([int(0), OPEN_ACL, int(isEphemeral ? EPHEMERAL : 0)]);
    const head = multiHead(OP.create, false);
    const body = Buffer.concat([
      ...paths.flatMap((path) => [head, text(path), rest]),
      multiHead(-1, true),
    ]);
    // A failed multi has no error in its header. Its first result has the type -1 instead.
    this.#request(OP.multi, body, (error, frame) =>
      answer(error || (frame.readInt32BE(16) === OP.create ? 0 : -1), frame),
    );
  }

  /** Only while no other request is in flight: the reply may overtake theirs. */
  ping(answer: Answer): void {
    this.#request(OP.ping, Buffer.alloc(0), answer);
  }

  /** Ends the session; resets the socket, since thousands in TIME_WAIT would use up the ports. */
  end(answer: (error: number) => void): void {
    this.#request(OP.closeSession, Buffer.alloc(0), (error) => {
      this.#waiting = [];
      if (!this.#socket.destroyed) this.#socket.resetAndDestroy();
      answer(error);
    });
  }

  close(): void {
    this.#waiting = [];
    this.onLoss = () => undefined;
    this.#socket.destroy();
  }

  #fail(): void {
    this.onLoss();
    for (const answer of this.#waiting.splice(0)) answer(CONNECTION_LOSS, Buffer.alloc(0));
  }

  #receive(chunk: Buffer): void {
    const all = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    let at = 0;
    while (all.length - at >= 4) {
      const length = all.readInt32BE(at);
      if (all.length - at - 4 < length) break;
      if (!this.#connected) {
        this.#connected = true;
        for (const frame of this.#queue.splice(0)) this.#socket.write(frame);
      } else if (all.readInt32BE(at + 4) === EVENT) {
        this.onEvent();
      } else if (all.readInt32BE(at + 4) !== PING || all.readBigInt64BE(at + 8) !== -1n) {
        // Skipped: the ping replies without a zxid that reassure a client that is held back.
        this.#waiting.shift()?.(all.readInt32BE(at + 16), all.subarray(at + 4, at + 4 + length));
      }
      at += 4 + length;
    }
    this.#rest = all.subarray(at);
  }
}

const int = (value: number): Buffer => {
  const buffer = Buffer.alloc(4);
  buffer.writeInt32BE(value);
  return buffer;
};
const bytes = (data: Buffer): Buffer => Buffer.concat([int(data.length), data]);
const text = (value: string): Buffer => bytes(Buffer.from(value));
const multiHead = (op: number, isLast: boolean): Buffer =>
  Buffer.concat([int(op), Buffer.from([isLast ? 1 : 0]), int(-1)]);
const OPEN_ACL = Buffer.concat([int(1), int(31), text('world'), text('anyone')]);

export function answered(ask: (answer: (error: number) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    ask((error) => {
      if (error === 0) resolve();
      else reject(new Error(`ZooKeeper error ${error}`));
    });
  });
}
