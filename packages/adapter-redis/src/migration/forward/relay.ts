import type { Socket } from 'node:net';
import type { ByteString } from '@lockstep/model';
import type { Flow, Replica } from '@lockstep/replica';
import { encodeCall } from '../../client/resp-client.ts';
import { keepAliveMs } from '../../session/idle-connections.ts';
import type { Session } from '../../session/session.ts';
import { requestLimits } from '../../state/request-limits.ts';
import { isProtocolError, type Request, RequestParser } from '../../wire/codec.ts';
import { NO_AUTH } from '../../wire/errors.ts';
import { error, isError, type Reply } from '../../wire/reply.ts';
import { type Protocol, ReplyWriter } from '../../wire/reply-writer.ts';
import type { Wire } from '../../wire/wire.ts';
import { FORWARDED_NAME } from '../import/source.ts';
import { afterWaiting, type Kind, kindOf, Mirror, nameOf, type Words } from './mirror.ts';
import { causeOf } from './old-server.ts';
import { ReplyFrames } from './reply-frames.ts';
import { titleOf } from './trial.ts';
import type { Usage } from './usage.ts';

export interface RelayHost {
  readonly replica: Replica;
  readonly usage: Usage;
  /** No request may go to the old server now. */
  readonly isHolding: boolean;
  connect(): Promise<Socket>;
  keepScript(body: ByteString, isLoaded: boolean): void;
  /** The relay has no request in flight, except one that blocks. */
  settled(relay: Relay): void;
  /** The relay will not use the old server again. */
  left(relay: Relay): void;
}

interface Sent {
  readonly name: string;
  /** `own` is a request of the relay, whose reply the client does not get. */
  readonly kind: Kind | 'own';
  readonly argv: Words;
  readonly bytes: number;
  readonly atMs: number;
  /** The session's protocol before this request. */
  readonly protocol: Protocol;
  repliesLeft: number;
  next?: Sent;
}

/** Limits the requests in flight, a transaction, and one reply. */
const BYTES_MAX = 64 * 1024 * 1024;
const REQUEST_OVERHEAD_BYTES = 256;
/** Limits the input that waits, and the output that the client has not read. */
const BUFFERED_BYTES_MAX = 1024 * 1024;
const HAND_OVER_MS_MAX = 5000;
const HEAD_BYTES = 64;
const FIRST_WORD = /^[*>]\d+\r\n\$\d+\r\n(\w+)\r\n/;
export const NO_QUORUM = 'CLUSTERDOWN this member has no quorum';
const WHILE = 'while Lockstep forwards to another Redis';

/** Passes one client through to the old server, and gives it to its session at the switch. */
export class Relay {
  #stage: 'forwarding' | 'switching' | 'switched' | 'closed' = 'forwarding';
  readonly #host: RelayHost;
  readonly #session: Session;
  readonly #wire: Wire;
  readonly #mirror: Mirror;
  readonly #flow: Flow;
  readonly #parser = new RequestParser();
  readonly #frames = new ReplyFrames();
  #upstream: Socket | 'connecting' | undefined;
  /** A parsed request that cannot start yet. */
  #waiting: Request | undefined;
  /** The queue of unanswered requests. */
  #oldest: Sent | undefined;
  #newest: Sent | undefined;
  #bytesReceived = 0;
  /** The input that arrived before the last completed read index began. */
  #bytesConfirmed = 0;
  #isConfirming = false;
  #bytesInFlight = 0;
  #multiBytes = 0;
  #unsent = '';
  #isScheduled = false;
  #isPaused = false;
  #hasSentAll = false;
  #isEnding = false;
  #deadline: NodeJS.Timeout | undefined;

  constructor(host: RelayHost, session: Session, wire: Wire) {
    this.#host = host;
    this.#session = session;
    this.#wire = wire;
    this.#mirror = new Mirror(session, (argv) => {
      const detail = nameOf(argv) === 'select' ? argv[1] : 'with some arguments';
      host.usage.note('lacking', `${titleOf(argv)} ${detail}`, wire.address);
    });
    this.#flow = session.flow.client.newFlow();
  }

  get isSettled(): boolean {
    return this.#oldest === undefined || this.#oldest.kind === 'blocking';
  }

  get keepAliveMs(): number {
    return keepAliveMs(this.#session, this.#session.blocked || this.#oldest?.kind === 'blocking');
  }

  receive(chunk: Buffer): void {
    if (this.#stage === 'switched' && !this.#hasInput) this.#session.receive(chunk);
    else if (this.#stage !== 'closed' && !this.#isEnding) {
      this.#session.activeMs = this.#session.server.clock.monotonicMs();
      this.#flow.client.bytesIn += chunk.length;
      this.#bytesReceived += chunk.length;
      this.#parser.append(chunk);
      this.proceed();
    }
  }

  receivedAll(): void {
    this.#hasSentAll = true;
    this.proceed();
  }

  disconnected(): void {
    this.close();
  }

  drained(): void {
    if (typeof this.#upstream === 'object') this.#upstream.resume();
    this.#session.drained();
    this.proceed();
  }

  /** Closes after the replies to the requests in flight. */
  end(): void {
    this.#isEnding = true;
    this.proceed();
  }

  /** Closes now. The client gets the error if it is the reply to its next request. */
  fail(text?: string): void {
    if (text && this.#oldest === undefined && this.#hasInput) this.#answer(error(text));
    this.#wire.end();
    this.close();
  }

  close(): void {
    this.#leave('closed');
    this.#flow.close();
    this.#session.close();
  }

  handOver(): void {
    if (this.#stage !== 'forwarding') return;
    this.#stage = 'switching';
    this.#deadline = setTimeout(() => this.#takeOver(false), HAND_OVER_MS_MAX);
    this.proceed();
  }

  proceed(): void {
    if (!this.#isScheduled) {
      this.#isScheduled = true;
      this.#flow.run(this.#step);
    }
    this.#throttle();
  }

  get #hasInput(): boolean {
    return this.#waiting !== undefined || this.#parser.buffered > 0;
  }

  readonly #step = (): boolean => {
    if (this.#stage !== 'closed' && !this.#isEnding && this.#next()) return true;
    this.#isScheduled = false;
    this.#rest();
    return false;
  };

  #throttle(): void {
    const isStuck = this.#isScheduled || this.#waiting !== undefined;
    const isFull = isStuck && this.#parser.buffered > BUFFERED_BYTES_MAX;
    if (isFull === this.#isPaused) return;
    this.#isPaused = isFull;
    if (isFull) this.#wire.pause();
    else this.#wire.resume();
  }

  #rest(): void {
    if (this.#stage === 'closed') return;
    this.#throttle();
    if (!this.isSettled) return;
    this.#host.settled(this);
    const upstream = this.#upstream;
    if (this.#stage === 'switched' && !this.#isEnding) {
      if (this.#hasSentAll) this.#session.receivedAll();
    } else if (this.#isEnding || (this.#hasSentAll && (this.#oldest || !this.#waiting))) {
      this.fail();
    } else if (this.#stage === 'switching') {
      // The old server sends what it still has for this client, and then closes.
      const mayHaveMore = this.#oldest !== undefined || this.#session.subscribed;
      if (typeof upstream === 'object' && mayHaveMore) upstream.end();
      else this.#takeOver(true);
    }
  }

  #next(): boolean {
    this.#parser.limited = !this.#session.authenticated;
    this.#parser.bytesMax = requestLimits(this.#session.server.replica.state).bytes;
    const request = this.#waiting ?? this.#parser.next();
    if (request === undefined) return false;
    if (isProtocolError(request)) {
      this.fail(request.text);
      return false;
    }
    this.#waiting = request;
    if (!this.#start(request)) return false;
    this.#waiting = undefined;
    return true;
  }

  /** Returns false if the request has to wait. */
  #start(request: Request): boolean {
    if (this.#stage === 'switched') {
      this.#session.receive(Buffer.from(encodeCall(request.argv()), 'latin1'));
      return true;
    }
    const last = this.#newest?.kind ?? 'data';
    if (last !== 'data' || this.#bytesInFlight > BYTES_MAX) return false;
    if (this.#stage !== 'forwarding' || this.#host.isHolding || !this.#isConfirmed()) return false;
    const argv = request.argv();
    const name = nameOf(argv);
    const kind = kindOf(name, argv);
    const isData = kind === 'data' || kind === 'blocking';
    const { authenticated, tenant } = this.#session;
    if (isData && authenticated && tenant === undefined) {
      return this.#isConnected() && this.#send(name, kind, argv);
    }
    // Anything else waits for all replies, so that the state of the connection is known.
    if (this.#oldest !== undefined || this.#wire.unsentBytes() > BUFFERED_BYTES_MAX) return false;
    const refusal = isData ? error(NO_AUTH) : this.#mirror.refusal(request);
    const isQueued = this.#mirror.isInMulti && !/^(select|reset|quit)$/.test(name);
    if (tenant !== undefined) this.fail(`ERR tenants cannot use this port ${WHILE}`);
    else if (kind === 'refused' || isQueued) {
      this.fail(`ERR '${name}' is not available ${isQueued ? 'in MULTI ' : ''}${WHILE}`);
    } else if (refusal !== undefined) this.#answer(refusal);
    else if (kind === 'local') this.#answer(this.#mirror.run(argv));
    else if (!this.#isConnected() || this.#oldest !== undefined) return false;
    else if (kind === 'login') this.#logIn(name, argv);
    else this.#send(name, kind, argv);
    return true;
  }

  /** A request waits for a read index, since this member may have missed the switch. */
  #isConfirmed(): boolean {
    const received = this.#bytesReceived;
    if (received - this.#parser.buffered <= this.#bytesConfirmed) return true;
    if (this.#isConfirming) return false;
    this.#isConfirming = true;
    this.#host.replica.readIndex({
      reached: () => {
        [this.#bytesConfirmed, this.#isConfirming] = [received, false];
        if (this.#stage === 'forwarding') this.proceed();
      },
      failed: () => {
        if (this.#stage === 'forwarding') this.fail(NO_QUORUM);
      },
    });
    return false;
  }

  /** The login must also be valid here: after the switch, the client will reconnect with it. */
  #logIn(name: string, argv: Words): void {
    const { protocol } = this.#session;
    const reply = this.#mirror.run(argv);
    if (isError(reply)) this.#answer(error(`${reply.text} (refused by Lockstep ${WHILE})`));
    else if (this.#session.tenant === undefined) this.#send(name, 'login', argv, protocol);
    else this.fail(`ERR tenants cannot use this port ${WHILE}`);
  }

  #answer(reply: Reply): void {
    const writer = new ReplyWriter();
    writer.write(reply, this.#session.protocol);
    this.#wire.write(writer.take());
  }

  #isConnected(): boolean {
    if (this.#upstream !== undefined) return this.#upstream !== 'connecting';
    this.#upstream = 'connecting';
    this.#host.connect().then(
      (socket) => this.#connected(socket),
      (failure: unknown) => {
        if (this.#stage !== 'forwarding') return;
        this.fail(`ERR Lockstep cannot reach the Redis that it forwards to: ${causeOf(failure)}`);
      },
    );
    return false;
  }

  #connected(socket: Socket): void {
    if (this.#stage !== 'forwarding') {
      socket.destroy();
      return;
    }
    this.#upstream = socket.setKeepAlive(true, HAND_OVER_MS_MAX);
    socket.on('data', (chunk: Buffer) => this.#replied(socket, chunk));
    socket.on('close', (hadError) => {
      if (this.#stage === 'switching') this.#takeOver(!hadError && socket.readableEnded);
      else if (this.#stage === 'forwarding') this.fail();
    });
    this.#mark();
    this.proceed();
  }

  /** The name tells this connection from those of clients that go to the old server directly. */
  #mark(): void {
    this.#send('', 'own', ['CLIENT', 'SETNAME', FORWARDED_NAME]);
  }

  #send(name: string, kind: Sent['kind'], argv: Words, protocol = this.#session.protocol): true {
    const text = encodeCall(argv);
    const bytes = text.length + REQUEST_OVERHEAD_BYTES;
    const repliesLeft = kind === 'subscription' ? this.#mirror.confirmations(name, argv) : 1;
    const sent = { name, kind, argv, bytes, atMs: performance.now(), protocol, repliesLeft };
    if (this.#newest === undefined) this.#oldest = sent;
    else this.#newest.next = sent;
    this.#newest = sent;
    this.#bytesInFlight += bytes;
    this.#flow.client.requests++;
    if (this.#unsent === '') process.nextTick(this.#flush);
    this.#unsent += text;
    return true;
  }

  readonly #flush = (): void => {
    const upstream = this.#upstream;
    if (typeof upstream === 'object' && upstream.writable) upstream.write(this.#unsent, 'latin1');
    this.#unsent = '';
  };

  #replied(upstream: Socket, chunk: Buffer): void {
    const frames = this.#frames.push(chunk).flatMap((frame) => this.#forClient(frame) ?? []);
    if (frames.length > 0) this.#wire.write(Buffer.concat(frames));
    this.#flow.client.bytesOut += chunk.length;
    if (this.#wire.unsentBytes() > BUFFERED_BYTES_MAX) upstream.pause();
    if (this.#frames.buffered > BYTES_MAX || this.#multiBytes > BYTES_MAX) this.#session.destroy();
    this.proceed();
  }

  /** Matches a frame with its request. Returns what the client gets. */
  #forClient(frame: Buffer): Buffer | undefined {
    const head = frame.toString('latin1', 0, HEAD_BYTES);
    const type = head[0]!;
    const sent = this.#oldest;
    if (sent === undefined) return frame;
    const { subscribed, protocol } = this.#session;
    if (type === '>' || (type === '*' && subscribed && protocol === 2)) {
      const word = FIRST_WORD.exec(head)?.[1] ?? '';
      const confirms = sent.kind === 'subscription' && word === sent.name;
      if (!confirms && (type === '>' || word.endsWith('message'))) return frame;
    }
    if (type !== '-' && --sent.repliesLeft > 0) return frame;
    this.#oldest = sent.next;
    if (sent.next === undefined) this.#newest = undefined;
    this.#bytesInFlight -= sent.bytes;
    const { name, kind, argv } = sent;
    if (kind === 'own') return undefined;
    if (kind === 'login' || name === 'reset') this.#mark();
    if (kind === 'login') return type === '-' ? this.#refusedLogin(sent, head, frame) : frame;
    this.#mirror.answered(name, kind, argv, type, head.startsWith('*-'));
    this.#multiBytes = this.#mirror.isInMulti ? this.#multiBytes + sent.bytes : 0;
    if (type === '-') return frame;
    if (kind === 'data' || kind === 'blocking') {
      const bytes = sent.bytes - REQUEST_OVERHEAD_BYTES;
      this.#host.usage.accepted(this.#session, this.#wire.address, argv, bytes);
    }
    if (name === 'eval' || name === 'eval_ro') this.#host.keepScript(argv[1] ?? '', false);
    else if (name === 'script|load') this.#host.keepScript(argv[2] ?? '', true);
    return frame;
  }

  #refusedLogin({ protocol }: Sent, head: string, frame: Buffer): Buffer {
    // Only Lockstep has a password, and it has checked it.
    if (/without any password|no password is set/.test(head)) return Buffer.from('+OK\r\n');
    this.#session.protocol = protocol;
    // The session is logged in now, but the client must not be.
    if (/WRONGPASS|invalid password/.test(head)) this.#isEnding = true;
    return frame;
  }

  /** `isComplete`: all that the old server sent has arrived, so it has not served the waiter. */
  #takeOver(isComplete: boolean): void {
    const waiter = this.#oldest;
    const isKnown = waiter === undefined || (isComplete && this.isSettled);
    if (!isKnown || this.#frames.buffered > 0 || !this.#mirror.isFaithful) {
      this.fail();
      return;
    }
    this.#leave('switched');
    this.#mirror.takeOver();
    if (waiter !== undefined) {
      const argv = afterWaiting(waiter.name, waiter.argv, performance.now() - waiter.atMs);
      this.#session.receive(Buffer.from(encodeCall(argv), 'latin1'));
    }
    this.proceed();
  }

  #leave(stage: 'switched' | 'closed'): void {
    this.#stage = stage;
    clearTimeout(this.#deadline);
    if (typeof this.#upstream === 'object') this.#upstream.destroy();
    this.#upstream = this.#oldest = this.#newest = undefined;
    this.#host.left(this);
  }
}
