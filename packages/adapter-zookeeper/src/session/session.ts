import type { Consumer } from '@lockstep/listener';
import {
  type ByteString,
  type CommandSession,
  type LeaseHandle,
  LIMITS,
  type Revision,
  type Timer,
} from '@lockstep/model';
import { readIndex } from '@lockstep/replica';
import type { Lease } from '@lockstep/state-machine';
import { ConnectionStatistics } from '../local/statistics.ts';
import type { Watcher } from '../local/watches.ts';
import { needsOf, type Request, readRequest } from '../requests/codec.ts';
import { commandOf } from '../requests/commands.ts';
import { ConnectionIdentities } from '../requests/connection-identities.ts';
import { joinsLongQueue } from '../requests/long-queue.ts';
import { writeWatchEvent } from '../requests/records.ts';
import { type Acl, type AclAuthor, type Identity, permits } from '../state/acl.ts';
import type { Ensemble } from '../state/cluster-config.ts';
import { ErrorCode } from '../wire/errors.ts';
import { FrameAssembler } from '../wire/frame-assembler.ts';
import { FrameWriter, JuteError, JuteReader } from '../wire/jute.ts';
import { type EventType, Permission } from '../wire/opcodes.ts';
import type { Wire } from '../wire/wire.ts';
import { Handshake } from './handshake.ts';
import { reconfigure } from './reconfiguration.ts';
import { writeReply } from './replies.ts';
import { Pending, type RequestHead, RequestQueue } from './request-queue.ts';
import type { Server } from './server.ts';

/**
 * closing: no more requests are read, but replies are still due. finished: all replies are written,
 * and the client is expected to close.
 */
type Phase = 'handshake' | 'opening' | 'open' | 'closing' | 'finished' | 'closed';

/** How long a client may keep its side open after the server has closed its own. */
const LINGER_MS = 5000;

/**
 * One connection. Requests are answered strictly in order. Writes are submitted at once. A read
 * after an unanswered write runs inside that write's callback, before the next command is applied.
 * A read gets its value and zxid, sets its watch and queues its reply in one synchronous step.
 */
export class Session implements Watcher, AclAuthor, Consumer {
  readonly server: Server;
  readonly wire: Wire;
  /** Replies and events that are not written yet. */
  readonly frames = new FrameWriter();
  /** Set by the handshake. */
  sessionId = 0n;
  lease: LeaseHandle = 0;
  timeoutMs = 0;
  /** Monotonic send times of the last renewal and of the last confirmed renewal. */
  renewedAtMs = 0;
  confirmedAtMs = 0;
  renewing = false;
  /** A flush is scheduled. */
  dirty = false;
  /** Serves only local reads, because it was opened without a majority. */
  readOnly = false;
  readonly statistics = new ConnectionStatistics();
  readonly openedMs: number;
  readonly queue = new RequestQueue((pending) => this.#start(pending));

  #command: CommandSession = { lease: 0, epoch: 0 };
  readonly #identities: ConnectionIdentities;
  #phase: Phase = 'handshake';
  readonly #handshake: Handshake;
  readonly #input: FrameAssembler;
  #paused = false;
  #held = false;
  #pumpPosted = false;
  /** The newest command was submitted as unhurried. */
  #isUnhurried = false;
  #isCutOff = false;
  /** Reads are due, but wait until the client has taken earlier replies. */
  #readsWait = false;
  #linger: Timer | undefined;

  constructor(server: Server, wire: Wire) {
    this.server = server;
    this.wire = wire;
    const { clock, frameBytesMax } = server.settings;
    this.#identities = new ConnectionIdentities(wire, server.settings);
    this.openedMs = clock.wallMs();
    this.#input = new FrameAssembler(frameBytesMax);
    this.#handshake = new Handshake(this);
  }

  get identities(): readonly Identity[] {
    return this.#identities.list;
  }

  /** Schemes that ACLs may name here. */
  get schemes(): ReadonlySet<string> {
    return this.server.settings.aclSchemes;
  }

  get ensemble(): Ensemble | undefined {
    return this.server.settings.ensemble;
  }

  get isOpen(): boolean {
    return this.#phase === 'open';
  }

  get #isOver(): boolean {
    return this.#phase === 'finished' || this.#phase === 'closed';
  }

  get epoch(): number {
    return this.#command.epoch;
  }

  /** The session takes ownership of `chunk`. */
  receive(chunk: Buffer): void {
    if (this.#isOver || this.#phase === 'closing') return;
    this.#input.push(chunk);
    this.#pump();
  }

  /** The client has read some of what was written. */
  drained(): void {
    if (this.#isOver) return;
    this.server.backlogs.progressed(this);
    // A slow client's pings are not read, so its progress on replies renews the session instead.
    if (this.#isBehind && this.isOpen && !this.readOnly) this.server.renewals.touch(this);
    this.#postPump();
  }

  /** The majority is back. */
  resume(): void {
    this.#postPump();
  }

  backlogBytes(): number {
    return this.unsentBytes();
  }

  /** May be called while watches fire, so the connection closes after the current callback. */
  cutOff(): void {
    this.#isCutOff = true;
    this.frames.take();
    this.server.closeSoon(this);
  }

  /** Ends the connection at once; the session lives on until it expires. */
  close(): void {
    if (this.#phase === 'closed') return;
    this.#stop('closed');
    this.#linger?.cancel();
    this.server.hangUp(this.wire);
  }

  /** Accepts no more requests, and closes after the last pending reply. */
  drain(): void {
    if (this.#phase === 'handshake') this.close();
    if (!this.isOpen) return;
    this.#phase = 'closing';
    if (this.queue.isEmpty) this.finish();
  }

  /** Sends the queued frames, then closes. Further input is discarded. */
  finish(): void {
    if (this.#isOver) return;
    this.flush();
    this.#stop('finished');
    this.wire.end();
    this.wire.resume();
    this.#linger = this.server.settings.clock.setTimer(LINGER_MS, () => this.close());
  }

  #stop(phase: 'finished' | 'closed'): void {
    this.#phase = phase;
    this.#handshake.cancel();
    this.server.forget(this);
    this.server.statistics.outstanding -= this.queue.clear();
    this.#input.clear();
  }

  flush(): void {
    if (this.#isOver || this.#isCutOff || this.frames.length === 0) return;
    this.wire.write(this.frames.take());
    if (this.#paused || this.#readsWait) this.#postPump();
  }

  #pump(): void {
    if (this.#readsWait) this.#answerReady();
    const { received } = this.statistics;
    this.#held = this.isOpen && !this.readOnly && this.server.outage.isOn;
    while (!this.#isBlocked()) {
      if (this.#phase === 'handshake' && this.#answerWord()) return;
      const frame = this.#input.next();
      if (frame === 'incomplete') break;
      if (frame === 'oversized') {
        this.server.statistics.requestsTooLarge++;
        this.close();
        return;
      }
      this.statistics.received++;
      this.server.statistics.received++;
      this.server.statistics.bytesReceived += frame.length;
      if (this.#phase === 'handshake') this.#beginHandshake(frame);
      else this.#accept(frame);
    }
    const touched = this.statistics.received !== received && this.isOpen;
    if (touched && !this.readOnly) this.server.renewals.touch(this);
    this.#adjustReading();
  }

  #isBlocked(): boolean {
    if (this.#phase !== 'open' && this.#phase !== 'handshake') return true;
    return (
      this.#held ||
      this.#isCutOff ||
      this.queue.count >= LIMITS.connectionRequestsInFlightMax ||
      this.queue.bytes >= LIMITS.connectionBytesInFlightMax ||
      (this.server.isCrowded && !this.queue.isEmpty) ||
      this.#isBehind
    );
  }

  get #isBehind(): boolean {
    return this.unsentBytes() >= LIMITS.connectionBytesUnsentMax;
  }

  unsentBytes(): number {
    return this.frames.length + this.wire.unsentBytes();
  }

  #adjustReading(): void {
    // Keep reading during the handshake: a paused socket does not report a disconnect.
    const isFull = this.#input.length >= LIMITS.connectionBytesInFlightMax;
    const isReadOn = this.#phase === 'closing' || (this.#phase === 'opening' && !isFull);
    const blocked = this.#isBlocked() && !isReadOn;
    if (this.#isOver || blocked === this.#paused) return;
    this.#paused = blocked;
    if (blocked && this.server.isCrowded) this.server.statistics.throttleWaits++;
    if (blocked) this.wire.pause();
    else this.wire.resume();
  }

  /** Resumes reading in a later callback, so that nothing is submitted from inside apply. */
  #postPump(): void {
    const isIdle = !this.#paused && !this.#readsWait && this.#input.length === 0;
    if (this.#pumpPosted || isIdle) return;
    this.#pumpPosted = true;
    this.server.settings.scheduler.post(() => {
      this.#pumpPosted = false;
      this.#pump();
    });
  }

  /** Answers a four-letter word and ends the connection. False if the input starts with none. */
  #answerWord(): boolean {
    const word = this.#input.peek(4)?.toString('latin1');
    if (word === undefined) return false;
    // `stmk` is followed by an 8-byte mask.
    const bytes = this.#input.peek(word === 'stmk' ? 12 : 4);
    if (bytes === undefined) return true;
    const answer = this.server.beginWord(word, bytes.subarray(4));
    if (answer === undefined) return false;
    const send = (chunks: readonly Buffer[]): void => {
      this.wire.write(chunks);
      this.finish();
    };
    // Paths in the answer are byte strings, so Latin-1 keeps their bytes.
    if (typeof answer === 'string') send([Buffer.from(answer, 'latin1')]);
    else {
      // Nothing more is read, and the handshake timeout no longer applies.
      this.#phase = 'closing';
      this.#handshake.cancel();
      this.wire.allowHalfOpen?.();
      this.server.slicer.run(answer, send, () => this.#isOver);
    }
    return true;
  }

  #beginHandshake(frame: Buffer): void {
    this.#phase = 'opening';
    this.#handshake.begin(frame);
  }

  opened({ handle, epoch, id, ttlMs }: Lease, submittedMs: number): void {
    this.#phase = 'open';
    this.lease = handle;
    this.sessionId = id;
    this.timeoutMs = ttlMs;
    this.#command = { lease: handle, epoch };
    this.confirmedAtMs = this.renewedAtMs = submittedMs;
    this.server.register(this);
    this.#postPump();
  }

  /** Opens without the log. `handle` is 0 if the client has no replicated session. */
  openedReadOnly({ handle, id, ttlMs }: Pick<Lease, 'handle' | 'id' | 'ttlMs'>): void {
    this.readOnly = true;
    this.#phase = 'open';
    this.lease = handle;
    this.sessionId = id;
    this.timeoutMs = ttlMs;
    this.#postPump();
  }

  #accept(frame: Buffer): void {
    if (frame.length < 8) {
      this.close();
      return;
    }
    const reader = new JuteReader(frame);
    const xid = reader.int();
    const type = reader.int();
    const arrivedMs = this.server.settings.clock.monotonicMs();
    const head = { xid, type, bytes: frame.length, arrivedMs };
    if (!this.#identities.allows(type)) {
      this.frames.begin().int(xid).long(0).int(ErrorCode.SessionClosedRequiresAuth).end();
      this.#identify(ErrorCode.SessionClosedRequiresAuth);
      return;
    }
    let request: Request;
    try {
      request = readRequest(type, reader, this);
    } catch (error) {
      if (!(error instanceof JuteError)) throw error;
      request = { kind: 'refused', error: ErrorCode.Marshalling };
    }
    this.#dispatch(head, request);
  }

  #dispatch(head: RequestHead, request: Request): void {
    if (request.kind === 'auth' || request.kind === 'sasl') {
      this.#identify(this.#identities.answer(this.frames, head.xid, request));
      return;
    }
    const needs = this.readOnly
      ? undefined
      : needsOf(request, this.server.settings.linearizableReads);
    const pending = new Pending(this, head, request, needs);
    if (needs === undefined && request.kind !== 'ping') this.server.settings.replica.attend?.();
    if (needs === undefined && this.queue.isEmpty) {
      this.#answer(pending, head.arrivedMs);
      return;
    }
    if (this.#isUnhurried && !this.queue.isEmpty) this.server.settings.replica.hurry?.();
    // Data in a change is a view on the frame, so it is encoded at once.
    if (needs === 'log') {
      pending.command = commandOf(request, this.#command, this.#identities.encoded);
    }
    this.server.statistics.outstanding++;
    this.queue.push(pending);
    if (request.kind !== 'closeSession') return;
    this.#phase = 'closing';
    this.#input.clear();
  }

  /** Sends an authentication reply outside the request order, and closes on an error. */
  #identify(error: number): void {
    this.countSent();
    this.server.markDirty(this);
    if (error === ErrorCode.Ok) return;
    this.server.statistics.authFailures++;
    this.finish();
  }

  #start(pending: Pending): void {
    const { replica } = this.server.settings;
    const { command, request } = pending;
    pending.command = undefined;
    if (command !== undefined) {
      this.server.statistics.proposalSizes.add(command.length);
      // A session with watches may be shared with the next holder, whose reads would wait too.
      const isAlone = this.queue.count === 1 && this.server.watches.bytesOf(this) === 0;
      this.#isUnhurried = isAlone && joinsLongQueue(replica.state, request);
      replica.submit(command, pending, this.#isUnhurried);
    } else if (request.kind === 'reconfig') reconfigure(this, request, pending);
    else readIndex(replica, pending);
  }

  /** Called inside apply, when a request's command or read index is done. */
  settle(pending: Pending, result: unknown): void {
    if (this.#isOver) return;
    pending.waiting = false;
    pending.result = result;
    pending.zxid = this.server.zxid;
    this.#answerReady();
    this.#postPump();
  }

  /**
   * Reads may wait for a slow client only if no write follows: a read must run before that write.
   */
  #answerReady(): void {
    this.#readsWait = false;
    if (this.#isOver) return;
    const { statistics, settings } = this.server;
    const nowMs = settings.clock.monotonicMs();
    while (!this.queue.isEmpty) {
      this.#readsWait = this.#isBehind && !this.queue.isWaiting;
      const one = this.#readsWait ? undefined : this.queue.shiftReady();
      if (one === undefined) return;
      statistics.outstanding--;
      this.#answer(one, nowMs);
      if (this.#isOver || this.#isCutOff) return;
      if (one.needs === 'read-index') settings.scheduler.post(() => this.queue.release());
    }
    if (this.#phase === 'closing') this.finish();
  }

  #answer(pending: Pending, nowMs: number): void {
    const { head, needs } = pending;
    const before = this.frames.length;
    this.countSent();
    const then = writeReply(this, pending);
    const latencyMs = nowMs - head.arrivedMs;
    const { statistics, zxid, settings } = this.server;
    settings.meter?.observe(latencyMs);
    statistics.answered(latencyMs, needs === 'log', this.frames.length - before);
    this.statistics.answered(head.type, head.xid, zxid, nowMs, latencyMs);
    this.server.markDirty(this);
    if (then === 'finish') this.finish();
    else if (then === 'close' || this.#watchesTooMuch()) this.close();
    else this.server.backlogs.grew(this);
  }

  #watchesTooMuch(): boolean {
    return this.server.watches.bytesOf(this) > this.server.settings.watchBytesMax;
  }

  notify(type: EventType, path: ByteString, zxid: Revision, acl: Acl): void {
    if (this.#phase !== 'open' && this.#phase !== 'closing') return;
    if (this.#isCutOff || !permits(acl, Permission.Read, () => this.identities)) return;
    this.countSent();
    const before = this.frames.length;
    writeWatchEvent(this.frames, type, path, zxid);
    this.server.statistics.watchBytes += this.frames.length - before;
    this.server.markDirty(this);
    this.server.backlogs.grew(this);
  }

  countSent(): void {
    this.statistics.sent++;
    this.server.statistics.sent++;
  }

  /** The session expired or was closed. After closeSession, the connection awaits its reply. */
  ended(): void {
    if (this.#phase !== 'closing') this.close();
  }
}
