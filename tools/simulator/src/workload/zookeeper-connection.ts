import type { MemberAdapters } from '../adapters/member-adapters.ts';
import type { ClientEnd, SimSocket } from '../adapters/socket.ts';
import {
  type Body,
  connectFrame,
  FrameSplitter,
  type Reply,
  readConnectAnswer,
  readMessage,
  requestFrame,
} from '../wire/zookeeper.ts';

/** The session fields of the handshake, in both request and response. */
export interface Credentials {
  readonly id: bigint;
  readonly password: Uint8Array;
  readonly timeoutMs: number;
}

export type { Body };
export type ZooKeeperReply = Reply;

/** Receives undefined if the connection closed before the reply. */
export type Answer = (reply: ZooKeeperReply | undefined) => void;

export interface ZooKeeperListener {
  /** The handshake's response. A timeout of 0 means that the session has expired. */
  attached(credentials: Credentials): void;
  event(type: number, path: string, zxid: number): void;
  closed(): void;
  /** Called for a protocol violation. */
  wrong(what: string): void;
}

/** A client's connection to the ZooKeeper adapter. Replies must come in request order. */
export class ZooKeeperConnection implements ClientEnd {
  readonly socket: SimSocket;
  readonly #listener: ZooKeeperListener;
  readonly #input = new FrameSplitter();
  readonly #unsent: Buffer[] = [];
  readonly #waiting: { readonly xid: number; readonly answer: Answer }[] = [];
  #xid = 0;
  #isAttached = false;

  constructor(
    adapters: MemberAdapters,
    credentials: Credentials,
    zxidSeen: number,
    listener: ZooKeeperListener,
  ) {
    this.#listener = listener;
    this.socket = adapters.connectZooKeeper(this);
    const { id, password, timeoutMs } = credentials;
    this.socket.send(connectFrame({ sessionId: id, password, timeoutMs, lastZxidSeen: zxidSeen }));
  }

  /** False until the handshake is answered. No request, not even a ping, is sent before that. */
  get isOpen(): boolean {
    return this.#isAttached && !this.socket.isOver;
  }

  /** Appends a request; `flush` sends all of them as one segment. */
  request(type: number, body: Body, answer: Answer, xid = ++this.#xid): void {
    this.#waiting.push({ xid, answer });
    this.#unsent.push(requestFrame(xid, type, body));
  }

  flush(): void {
    this.socket.send(Buffer.concat(this.#unsent.splice(0)));
  }

  ask(type: number, body: Body, answer: Answer, xid?: number): void {
    this.request(type, body, answer, xid);
    this.flush();
  }

  /** Closes without calling the listener or the pending callbacks. */
  close(): void {
    this.#waiting.length = 0;
    this.socket.close();
  }

  bytes(chunk: Buffer): void {
    this.#input.push(chunk);
    try {
      for (const payload of this.#input.take()) {
        this.#frame(payload);
        if (this.socket.isOver) return;
      }
    } catch (error) {
      this.#listener.wrong(`cannot read a frame: ${(error as Error).message}`);
    }
  }

  #frame(payload: Buffer): void {
    if (!this.#isAttached) {
      this.#isAttached = true;
      const { sessionId: id, timeoutMs, password } = readConnectAnswer(payload);
      this.#listener.attached({ id, timeoutMs, password });
      return;
    }
    const message = readMessage(payload);
    if (message.kind === 'event') this.#listener.event(message.type, message.path, message.zxid);
    else this.#reply(message);
  }

  #reply(reply: Reply): void {
    const head = this.#waiting.shift();
    if (head?.xid === reply.xid) head.answer(reply);
    else this.#listener.wrong(`gets the reply to ${reply.xid}, due was ${head?.xid ?? 'none'}`);
  }

  closed(): void {
    this.#listener.closed();
    for (const { answer } of this.#waiting.splice(0)) answer(undefined);
  }
}
