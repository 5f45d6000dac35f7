import type { Random } from '@lockstep/model';
import { createLocalReplica, LocalCheckpoint, type LocalReplica } from '@lockstep/replica';
import { createStateMachine, type StateMachine } from '@lockstep/state-machine';
import { VirtualTime } from '../../replica/test/virtual-time.ts';
import { ZookeeperServer } from '../src/core.ts';
import { resolveSettings, type ZookeeperServerOptions } from '../src/local/settings.ts';
import { zookeeperExtension } from '../src/procedures/extension.ts';
import type { Server } from '../src/session/server.ts';
import type { Session } from '../src/session/session.ts';
import { OpCode } from '../src/wire/opcodes.ts';
import type { Wire } from '../src/wire/wire.ts';
import {
  type Body,
  body,
  type ConnectAnswer,
  type ConnectOptions,
  connectFrame,
  FrameSplitter,
  type Message,
  readConnectAnswer,
  readMessage,
  requestFrame,
} from './frames.ts';
import { hello } from './hello.ts';

export const BOOTSTRAP = {
  clusterId: 7n,
  members: [{ id: 1, name: 'n1', etcdId: 1n, peerAddress: '127.0.0.1:2380' }],
  options: {},
  // The local replica has no leader that would renew its member's lease.
  electionTimeoutMs: 1_000_000_000,
};

class CountingRandom implements Random {
  #next = 1;
  u32(): number {
    return this.#next++;
  }
  fill(bytes: Uint8Array): void {
    bytes.fill(this.#next++);
  }
}

/** A server over a local replica in virtual time, with clients on memory wires. */
export class ServerWorld implements Host {
  readonly time = new VirtualTime();
  readonly checkpoint = new LocalCheckpoint();
  readonly machine: StateMachine;
  readonly replica: LocalReplica;
  readonly server: Server;

  constructor(
    options: Partial<ZookeeperServerOptions> = {},
    clusterOptions: Readonly<Record<string, number>> = {},
    isFair = true,
  ) {
    const bootstrap = { ...BOOTSTRAP, options: clusterOptions };
    const { checkpoint } = this;
    const extensions = [zookeeperExtension];
    this.machine = createStateMachine({ extensions, image: checkpoint, bootstrap });
    this.replica = createLocalReplica({
      stateMachine: this.machine,
      clock: this.time,
      scheduler: this.time,
      checkpoint,
      hello: hello(),
      isFair,
    });
    const { time, replica } = this;
    const random = new CountingRandom();
    const given = { address: '127.0.0.1:0', replica, clock: time, random, ...options };
    this.server = new ZookeeperServer(resolveSettings(given, time, 2181));
  }

  settle(): void {
    this.time.settle();
  }

  /** A connection on which nothing was sent yet. */
  dial(wire: Partial<Wire> = {}): Client {
    return new Client(this, wire);
  }

  /** A client with an open session. */
  connect(options: ConnectOptions = {}): Client {
    const client = this.dial();
    client.handshake(options);
    return client;
  }
}

/** Where a client dials: a server, and a way to let everything come to rest. */
export interface Host {
  readonly server: Server;
  settle(): void;
}

/** One connection as its client sees it. */
export class Client implements Wire {
  readonly address = '127.0.0.1';
  readonly port = 40_000;
  readonly host: Host;
  readonly session: Session;
  answer: ConnectAnswer | undefined;
  /** Number of writes that reached the wire, and whether it was closed and by what. */
  writes = 0;
  closed: 'end' | 'destroy' | undefined;
  paused = false;
  /** Set: the client reads nothing, and what is written stays unsent. */
  stalled = false;
  #unsent = 0;
  #unread: Buffer[] = [];
  #input = new FrameSplitter();
  #xid = 0;
  #segment: Buffer[] | undefined;

  constructor(host: Host, wire: Partial<Wire> = {}) {
    Object.assign(this, wire);
    this.host = host;
    const session = host.server.accept(this);
    if (session === undefined) throw new Error('connection refused');
    this.session = session;
  }

  // ---- the wire -----------------------------------------------------------------------------

  write(chunks: readonly Uint8Array[]): void {
    this.writes++;
    const bytes = Buffer.concat(chunks);
    if (this.stalled) {
      this.#unread.push(bytes);
      this.#unsent += bytes.length;
    } else this.#input.push(bytes);
  }
  end(): void {
    this.closed ??= 'end';
  }
  destroy(): void {
    this.closed ??= 'destroy';
  }
  pause(): void {
    this.paused = true;
  }
  resume(): void {
    this.paused = false;
  }
  unsentBytes(): number {
    return this.#unsent;
  }

  // ---- the client ---------------------------------------------------------------------------

  /** Reads at least `count` of the bytes that were written while it was stalled. */
  read(count: number): void {
    for (let left = count; left > 0 && this.#unread.length > 0;) {
      const bytes = this.#unread.shift()!;
      this.#input.push(bytes);
      this.#unsent -= bytes.length;
      left -= bytes.length;
    }
    this.session.drained();
  }

  bytes(bytes: Buffer): void {
    if (this.#segment !== undefined) this.#segment.push(bytes);
    else this.session.receive(Buffer.from(bytes));
  }

  /** Everything sent inside arrives as one segment. */
  segment(send: () => void): void {
    this.#segment = [];
    send();
    const bytes = Buffer.concat(this.#segment);
    this.#segment = undefined;
    this.bytes(bytes);
  }

  handshake(options: ConnectOptions = {}): ConnectAnswer {
    this.bytes(connectFrame(options));
    this.host.settle();
    return this.readAnswer();
  }

  /** Takes the answer to a handshake off the wire. */
  readAnswer(): ConnectAnswer {
    const [frame] = this.#input.take();
    if (frame === undefined) throw new Error('no answer to the handshake');
    this.answer = readConnectAnswer(frame);
    return this.answer;
  }

  /** Sends a request without waiting; returns its xid. */
  send(type: number, write?: Body, xid = ++this.#xid): number {
    this.bytes(requestFrame(xid, type, write));
    return xid;
  }

  /** Messages that arrived since the last call, after everything came to rest. */
  take(): Message[] {
    this.host.settle();
    return this.arrived();
  }

  /** Like `take`, but nothing runs first. */
  arrived(): Message[] {
    return Array.from(this.#input.take(), readMessage);
  }

  /** Sends a request and returns its reply, the only message expected. */
  ask(type: number, write?: Body): Message & { kind: 'reply' } {
    const xid = this.send(type, write);
    const messages = this.take();
    const [first] = messages;
    if (messages.length !== 1 || first?.kind !== 'reply' || first.xid !== xid) {
      throw new Error(`expected the reply to ${xid}, got ${JSON.stringify(summary(messages))}`);
    }
    return first;
  }

  create(path: string, data: string | null = '', flags = 0): string {
    const reply = this.ask(OpCode.Create, body.create(path, data, flags));
    if (reply.error !== 0) throw new Error(`create ${path}: ${reply.error}`);
    return reply.body.string() ?? '';
  }
}

const EVENTS = ['', 'created', 'deleted', 'changed', 'children'];

/** Messages in words, for assertions that read well. */
export function summary(messages: readonly Message[]): string[] {
  return messages.map((message) => {
    if (message.kind === 'event') return `${EVENTS[message.type]} ${message.path}`;
    return message.error === 0 ? `${message.xid} ok` : `${message.xid} error ${message.error}`;
  });
}
