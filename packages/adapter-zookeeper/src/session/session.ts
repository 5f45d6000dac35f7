import type { Consumer } from '@lockstep/listener';
import {
  type ByteString,
  type CommandSession,
  type LeaseHandle,
  LIMITS,
  type Revision,
  type Timer,
} from '@lockstep/model';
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
import type { Door } from './door.ts';
import { Handshake } from './handshake.ts';
import { reconfigure } from './reconfiguration.ts';
import { writeReply } from './replies.ts';
import { Pending, type RequestHead, RequestQueue } from './request-queue.ts';

/**
 * closing: closeSession is in the log, its reply still comes. finished: all is written, the client
 * is expected to close.
 */
type Phase = 'handshake' | 'opening' | 'open' | 'closing' | 'finished' | 'closed';

/** A client that does not close after our end is cut off after this long. */
const LINGER_MS = 5000;

/**
 * One connection. Requests are answered strictly in order: writes go to the log at once, and what
 * stands behind an unanswered one waits and runs inside its call-back, before the next command
 * applies. Value, watch, zxid and queueing of a reply are one step.
 */
export class Session implements Watcher, AclAuthor, Consumer {
  readonly door: Door;
  readonly wire: Wire;
  /** Replies and events of this turn. */
  readonly frames = new FrameWriter();
  /** Set by the handshake. */
  sessionId = 0n;
  lease: LeaseHandle = 0;
  timeoutMs = 0;
  /** Monotonic times at which the last renewal, and the last one that was confirmed, was sent. */
  renewedAtMs = 0;
  confirmedAtMs = 0;
  renewing = false;
  /** Has frames that are written at the end of this turn. */
  dirty = false;
  /** Serves reads of this member without a majority behind it. */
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

  constructor(door: Door, wire: Wire) {
    this.door = door;
    this.wire = wire;
    const { clock, frameBytesMax } = door.settings;
    this.#identities = new ConnectionIdentities(wire, door.settings);
    this.openedMs = clock.wallMs();
    this.#input = new FrameAssembler(frameBytesMax);
    this.#handshake = new Handshake(this);
  }

  get identities(): readonly Identity[] {
    return this.#identities.list;
  }

  /** Schemes that ACLs may name here. */
  get schemes(): ReadonlySet<string> {
    return this.door.settings.aclSchemes;
  }

  get ensemble(): Ensemble | undefined {
    return this.door.settings.ensemble;
  }

  get isOpen(): boolean {
    return this.#phase === 'open';
  }

  /** Nothing more is written. */
  get #isOver(): boolean {
    return this.#phase === 'finished' || this.#phase === 'closed';
  }

  get epoch(): number {
    return this.#command.epoch;
  }

  // ---- what the wire tells ------------------------------------------------------------------

  /** Bytes from the client; the session owns them. */
  receive(chunk: Buffer): void {
    if (this.#isOver || this.#phase === 'closing') return;
    this.#input.push(chunk);
    this.#pump();
  }

  /** The client has read some of what was written. */
  drained(): void {
    if (this.#isOver) return;
    this.door.backlogs.progressed(this);
    // Its pings are not read while it is behind, so its reading has to keep the session alive.
    if (this.#isBehind && this.isOpen && !this.readOnly) this.door.renewals.touch(this);
    this.#postPump();
  }

  /** The majority is back. */
  resume(): void {
    this.#postPump();
  }

  backlogBytes(): number {
    return this.unsentBytes();
  }

  /** May be called while watches fire, so the connection is closed after this turn. */
  cutOff(): void {
    this.#isCutOff = true;
    this.frames.take();
    this.door.closeSoon(this);
  }

  /** Ends the connection at once; the session lives on until it expires. */
  close(): void {
    if (this.#phase === 'closed') return;
    this.#stop('closed');
    this.#linger?.cancel();
    this.door.hangUp(this.wire);
  }

  /** Reads nothing more; closes once what was asked is answered. */
  drain(): void {
    if (this.#phase === 'handshake') this.close();
    if (!this.isOpen) return;
    this.#phase = 'closing';
    if (this.queue.isEmpty) this.finish();
  }

  /** Sends what is queued, then closes. Whatever else comes is dropped. */
  finish(): void {
    if (this.#isOver) return;
    this.flush();
    this.#stop('finished');
    this.wire.end();
    this.wire.resume();
    this.#linger = this.door.settings.clock.setTimer(LINGER_MS, () => this.close());
  }

  #stop(phase: 'finished' | 'closed'): void {
    this.#phase = phase;
    this.#handshake.cancel();
    this.door.forget(this);
    this.door.statistics.outstanding -= this.queue.clear();
    this.#input.clear();
  }

  /** Hands this turn's frames to the wire as one write. */
  flush(): void {
    if (this.#isOver || this.#isCutOff || this.frames.length === 0) return;
    this.wire.write(this.frames.take());
    if (this.#paused || this.#readsWait) this.#postPump();
  }

  // ---- reading ------------------------------------------------------------------------------

  #pump(): void {
    if (this.#readsWait) this.#answerReady();
    const { received } = this.statistics;
    this.#held = this.isOpen && !this.readOnly && this.door.outage.isOn;
    while (!this.#isBlocked()) {
      if (this.#phase === 'handshake' && this.#answerWord()) return;
      const frame = this.#input.next();
      if (frame === 'incomplete') break;
      if (frame === 'oversized') {
        this.door.statistics.requestsTooLarge++;
        this.close();
        return;
      }
      this.statistics.received++;
      this.door.statistics.received++;
      this.door.statistics.bytesReceived += frame.length;
      if (this.#phase === 'handshake') this.#beginHandshake(frame);
      else this.#accept(frame);
    }
    const touched = this.statistics.received !== received && this.isOpen;
    if (touched && !this.readOnly) this.door.renewals.touch(this);
    this.#adjustReading();
  }

  #isBlocked(): boolean {
    if (this.#phase !== 'open' && this.#phase !== 'handshake') return true;
    return (
      this.#held ||
      this.#isCutOff ||
      this.queue.count >= LIMITS.connectionRequestsInFlightMax ||
      this.queue.bytes >= LIMITS.connectionBytesInFlightMax ||
      (this.door.isCrowded && !this.queue.isEmpty) ||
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
    // Who waits for a session is read on, or nobody would notice that he has left.
    const isFull = this.#input.length >= LIMITS.connectionBytesInFlightMax;
    const isReadOn = this.#phase === 'closing' || (this.#phase === 'opening' && !isFull);
    const blocked = this.#isBlocked() && !isReadOn;
    if (this.#isOver || blocked === this.#paused) return;
    this.#paused = blocked;
    if (blocked && this.door.isCrowded) this.door.statistics.throttleWaits++;
    if (blocked) this.wire.pause();
    else this.wire.resume();
  }

  /** Reads on in a turn of its own, so that nothing is submitted from inside apply. */
  #postPump(): void {
    const isIdle = !this.#paused && !this.#readsWait && this.#input.length === 0;
    if (this.#pumpPosted || isIdle) return;
    this.#pumpPosted = true;
    this.door.settings.scheduler.post(() => {
      this.#pumpPosted = false;
      this.#pump();
    });
  }

  /** True when the connection opened with a four-letter word, which ends it once it is whole. */
  #answerWord(): boolean {
    const word = this.#input.peek(4)?.toString('latin1');
    if (word === undefined) return false;
    // The mask that it sets comes behind it.
    const bytes = this.#input.peek(word === 'stmk' ? 12 : 4);
    if (bytes === undefined) return true;
    const answer = this.door.beginWord(word, bytes.subarray(4));
    if (answer === undefined) return false;
    const send = (chunks: readonly Buffer[]): void => {
      this.wire.write(chunks);
      this.finish();
    };
    // Paths in it are bytes already.
    if (typeof answer === 'string') send([Buffer.from(answer, 'latin1')]);
    else {
      // Nothing more is read, and the handshake timeout no longer applies.
      this.#phase = 'closing';
      this.#handshake.cancel();
      this.wire.allowHalfOpen?.();
      this.door.slicer.run(answer, send, () => this.#isOver);
    }
    return true;
  }

  // ---- handshake ----------------------------------------------------------------------------

  #beginHandshake(frame: Buffer): void {
    this.#phase = 'opening';
    this.#handshake.begin(frame);
  }

  /** The handshake succeeded: the session is attached to this connection. */
  opened({ handle, epoch, id, ttlMs }: Lease, submittedMs: number): void {
    this.#phase = 'open';
    this.lease = handle;
    this.sessionId = id;
    this.timeoutMs = ttlMs;
    this.#command = { lease: handle, epoch };
    this.confirmedAtMs = this.renewedAtMs = submittedMs;
    this.door.register(this);
    this.#postPump();
  }

  /** Reads are served without the log; `handle` 0: no session that the log knows. */
  openedReadOnly({ handle, id, ttlMs }: Pick<Lease, 'handle' | 'id' | 'ttlMs'>): void {
    this.readOnly = true;
    this.#phase = 'open';
    this.lease = handle;
    this.sessionId = id;
    this.timeoutMs = ttlMs;
    this.#postPump();
  }

  // ---- requests -----------------------------------------------------------------------------

  #accept(frame: Buffer): void {
    if (frame.length < 8) {
      this.close();
      return;
    }
    const reader = new JuteReader(frame);
    const xid = reader.int();
    const type = reader.int();
    const arrivedMs = this.door.settings.clock.monotonicMs();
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
      : needsOf(request, this.door.settings.linearizableReads);
    const pending = new Pending(this, head, request, needs);
    if (needs === undefined && request.kind !== 'ping') this.door.settings.replica.attend?.();
    if (needs === undefined && this.queue.isEmpty) {
      this.#answer(pending, head.arrivedMs);
      return;
    }
    if (this.#isUnhurried && !this.queue.isEmpty) this.door.settings.replica.hurry?.();
    // Data in a change is a view on the frame, so it is encoded at once.
    if (needs === 'log') {
      pending.command = commandOf(request, this.#command, this.#identities.encoded);
    }
    this.door.statistics.outstanding++;
    this.queue.push(pending);
    if (request.kind !== 'closeSession') return;
    this.#phase = 'closing';
    this.#input.clear();
  }

  /** Who the client is was answered, outside of the request order; a stranger has to go. */
  #identify(error: number): void {
    this.countSent();
    this.door.markDirty(this);
    if (error === ErrorCode.Ok) return;
    this.door.statistics.authFailures++;
    this.finish();
  }

  /** Its turn to be handed on has come. */
  #start(pending: Pending): void {
    const { replica } = this.door.settings;
    const { command, request } = pending;
    pending.command = undefined;
    if (command !== undefined) {
      this.door.statistics.proposalSizes.add(command.length);
      // A session with watches may be shared with the next holder, whose reads would wait too.
      const isAlone = this.queue.count === 1 && this.door.watches.bytesOf(this) === 0;
      this.#isUnhurried = isAlone && joinsLongQueue(replica.state, request);
      replica.submit(command, pending, this.#isUnhurried);
    } else if (request.kind === 'reconfig') reconfigure(this, request, pending);
    else replica.barrier(pending);
  }

  /** The log, or a barrier, answered a request; called inside apply. */
  settle(pending: Pending, result: unknown): void {
    if (this.#isOver) return;
    pending.waiting = false;
    pending.result = result;
    pending.zxid = this.door.zxid;
    this.#answerReady();
    this.#postPump();
  }

  /** Reads that no write follows may wait for room. Any other read must run before that write. */
  #answerReady(): void {
    this.#readsWait = false;
    if (this.#isOver) return;
    const { statistics, settings } = this.door;
    const nowMs = settings.clock.monotonicMs();
    while (!this.queue.isEmpty) {
      this.#readsWait = this.#isBehind && !this.queue.isWaiting;
      const one = this.#readsWait ? undefined : this.queue.shiftReady();
      if (one === undefined) return;
      statistics.outstanding--;
      this.#answer(one, nowMs);
      if (this.#isOver || this.#isCutOff) return;
      if (one.needs === 'barrier') settings.scheduler.post(() => this.queue.release());
    }
    if (this.#phase === 'closing') this.finish();
  }

  #answer(pending: Pending, nowMs: number): void {
    const { head, needs } = pending;
    const before = this.frames.length;
    this.countSent();
    const then = writeReply(this, pending);
    const latencyMs = nowMs - head.arrivedMs;
    const { statistics, zxid, settings } = this.door;
    settings.meter?.observe(latencyMs);
    statistics.answered(latencyMs, needs === 'log', this.frames.length - before);
    this.statistics.answered(head.type, head.xid, zxid, nowMs, latencyMs);
    this.door.markDirty(this);
    if (then === 'finish') this.finish();
    else if (then === 'close' || this.#watchesTooMuch()) this.close();
    else this.door.backlogs.grew(this);
  }

  #watchesTooMuch(): boolean {
    return this.door.watches.bytesOf(this) > this.door.settings.watchBytesMax;
  }

  // ---- events -------------------------------------------------------------------------------

  notify(type: EventType, path: ByteString, zxid: Revision, acl: Acl): void {
    if (this.#phase !== 'open' && this.#phase !== 'closing') return;
    if (this.#isCutOff || !permits(acl, Permission.Read, () => this.identities)) return;
    this.countSent();
    const before = this.frames.length;
    writeWatchEvent(this.frames, type, path, zxid);
    this.door.statistics.watchBytes += this.frames.length - before;
    this.door.markDirty(this);
    this.door.backlogs.grew(this);
  }

  countSent(): void {
    this.statistics.sent++;
    this.door.statistics.sent++;
  }

  /** The session ended: by its own close, whose reply still comes, or it expired. */
  ended(): void {
    if (this.#phase !== 'closing') this.close();
  }
}
