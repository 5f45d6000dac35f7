import { clientOn, countRefusal, type LimitName } from '@lockstep/listener/internal';
import {
  type CommandSession,
  type LeaseHandle,
  LIMITS,
  runWhole,
  type Sliced,
  type Timer,
} from '@lockstep/model';
import { countWork, WORK } from '@lockstep/model/internal';
import { type Client, type Flow, readIndex } from '@lockstep/replica';
import type { Lease } from '@lockstep/state-machine';
import { namesForAcls } from '../local/authentication.ts';
import { ConnectionStatistics } from '../local/statistics.ts';
import type { WatchEvent, Watcher } from '../local/watches.ts';
import { needsOf, type Request, readRequest } from '../requests/codec.ts';
import { commandOf } from '../requests/commands.ts';
import { ConnectionIdentities } from '../requests/connection-identities.ts';
import { QUEUED_READS_MAX, readCostOf, writeKindOf } from '../requests/costs.ts';
import { joinsLongQueue } from '../requests/long-queue.ts';
import { type AclAuthor, type Identity, permits } from '../state/acl.ts';
import type { Ensemble } from '../state/cluster-config.ts';
import { ZOOKEEPER_PROTOCOL } from '../state/events.ts';
import { ErrorCode } from '../wire/errors.ts';
import { FrameAssembler } from '../wire/frame-assembler.ts';
import { type FrameWriter, JuteError, JuteReader } from '../wire/jute.ts';
import { Permission, Xid } from '../wire/opcodes.ts';
import type { Wire } from '../wire/wire.ts';
import { Access } from './access.ts';
import { Handshake } from './handshake.ts';
import { Logins } from './logins.ts';
import { Output } from './output.ts';
import { reconfigure } from './reconfiguration.ts';
import { type Then, writeReply } from './replies.ts';
import { Pending, type RequestHead, RequestQueue } from './request-queue.ts';
import type { Server } from './server.ts';

/**
 * closing: no more requests are read, but replies are still due. finished: all replies are written,
 * and the client is expected to close.
 */
type Phase = 'handshake' | 'opening' | 'open' | 'closing' | 'finished' | 'closed';

/** How long a client may keep its side open after the server has closed its own. */
const LINGER_MS = 5000;
/** The memory of a watch or a request, besides its bytes. */
const OBJECT_BYTES = 250;
/** A session with ephemeral nodes is read this far ahead. */
const HOLDER_READ_AHEAD_BYTES = 4 * 1024 * 1024;
const SHORT_FRAME_BYTES = 4096;

/**
 * One connection. Its requests run in its flow, and are answered strictly in order. A write does
 * not wait for earlier replies. So a read between two writes runs inside the first one's callback,
 * before the next command is applied. A read is evaluated and sets its watch in one step.
 */
export class Session implements Watcher, AclAuthor {
  readonly server: Server;
  readonly wire: Wire;
  readonly client: Client;
  readonly flow: Flow;
  readonly output: Output;
  readonly frames: FrameWriter;
  /** Set by the handshake. */
  sessionId = 0n;
  lease: LeaseHandle = 0;
  timeoutMs = 0;
  /** Monotonic send times of the last renewal and of the last confirmed renewal. */
  renewedAtMs = 0;
  confirmedAtMs = 0;
  renewing = false;
  /** Serves only local reads, because it was opened without a majority. */
  readOnly = false;
  readonly statistics = new ConnectionStatistics();
  readonly openedMs: number;
  readonly queue = new RequestQueue();

  #command: CommandSession = { lease: 0, epoch: 0 };
  readonly #identities: ConnectionIdentities;
  readonly #access: Access;
  readonly #logins: Logins;
  #phase: Phase = 'handshake';
  readonly #handshake: Handshake;
  readonly #input: FrameAssembler;
  #paused = false;
  #heardAtMs = 0;
  /** The flow has `#step` as a task. */
  #isWorking = false;
  /** The task was started inside apply, where nothing may be submitted. */
  #answersOnly = false;
  #hasNewFrames = false;
  #pumpPosted = false;
  /** The newest command was submitted as unhurried. */
  #isUnhurried = false;
  /** Work is left, but waits until the client has taken earlier replies. */
  #waitsForClient = false;
  /** The rest of a reply that is written in slices. */
  #longReply: Sliced<void> | undefined;
  /** When `answerUnreadPing` last saw the number of sent frames change. */
  #lastSent = { count: 0, atMs: 0 };
  #linger: Timer | undefined;

  constructor(server: Server, wire: Wire) {
    this.server = server;
    this.wire = wire;
    const { clock, frameBytesMax } = server.settings;
    const names = namesForAcls(wire, server.settings.replica.state);
    this.#identities = new ConnectionIdentities(names, server.settings);
    this.openedMs = clock.wallMs();
    this.#input = new FrameAssembler(frameBytesMax);
    this.client = server.clients.connect({
      protocol: ZOOKEEPER_PROTOCOL,
      host: wire.address,
      port: wire.port,
      describe: () => ({ user: this.#identities.user, leases: this.lease ? [this.lease] : [] }),
      certificateName: wire.commonName,
      heldBytes: () => this.#heldBytes(),
      close: () => this.close(),
    });
    this.#access = new Access(this, this.#identities);
    this.#logins = new Logins(this, this.#access, this.#identities, (head, request) =>
      this.#admit(head, request),
    );
    this.flow = this.client.newFlow();
    this.output = new Output(this, () => {
      if (this.#paused || this.#waitsForClient) this.#postPump();
    });
    this.frames = this.output.frames;
    this.#handshake = new Handshake(this);
  }

  get identities(): readonly Identity[] {
    return this.#identities.list;
  }

  /** Schemes that ACLs may name here. */
  get schemes(): ReadonlySet<string> {
    const { aclSchemes } = this.server.settings;
    return this.client.tenant === undefined ? aclSchemes : this.server.tenantAclSchemes;
  }

  get ensemble(): Ensemble | undefined {
    return this.server.settings.ensemble;
  }

  get isOpen(): boolean {
    return this.#phase === 'open';
  }

  get isOver(): boolean {
    return this.#phase === 'finished' || this.#phase === 'closed';
  }

  /** A login is required, and it has none yet. */
  get isUnproven(): boolean {
    return this.#access.isUnproven;
  }

  get epoch(): number {
    return this.#command.epoch;
  }

  /** Its requests or replies wait for the scheduler, and not for the client. */
  get isHeld(): boolean {
    return (this.flow.isHeld || this.output.isHeld) && this.#isRenewed && !this.output.isBehind;
  }

  /** When the client last gave a sign of life. A paused socket has unread bytes, or hides them. */
  get heardAtMs(): number {
    return this.#paused ? this.server.settings.clock.monotonicMs() : this.#heardAtMs;
  }

  #hear(): void {
    this.#heardAtMs = this.server.settings.clock.monotonicMs();
  }

  get #isRenewed(): boolean {
    return this.isOpen && !this.readOnly;
  }

  /** The session takes ownership of `chunk`. */
  receive(chunk: Buffer): void {
    if (this.isOver || this.#phase === 'closing') return;
    this.client.bytesIn += chunk.length;
    this.flow.received(chunk.length);
    this.client.input.received(chunk.length, this.#input.length === 0);
    this.#hear();
    this.#input.push(chunk);
    this.#pump();
  }

  /** The client has read some of what was written. */
  drained(): void {
    if (this.isOver) return;
    this.server.backlogs.progressed(this.output);
    // A slow client's pings are not read, so its progress on replies renews the session instead.
    if (this.output.isBehind && this.#isRenewed) {
      this.#hear();
      this.server.renewals.touch(this);
    }
    this.#postPump();
  }

  /** The majority is back, or a login has its result. */
  resume(): void {
    this.#postPump();
  }

  /** Ends the connection at once; the session lives on until it expires. */
  close(): void {
    if (this.#phase === 'closed') return;
    this.#stop('closed');
    this.#linger?.cancel();
    this.server.hangUp(this.wire);
  }

  /** The client has hung up. What it has just sent still starts, unless it is held for long. */
  hungUp(): void {
    if (this.isOpen) this.flow.linger(() => this.close());
    else this.close();
  }

  /** Accepts no more requests, and closes after the last pending reply. */
  drain(): void {
    if (this.#phase === 'handshake') this.close();
    if (!this.isOpen) return;
    this.#phase = 'closing';
    this.#finishIfAnswered();
  }

  #finishIfAnswered(): void {
    if (this.#phase === 'closing' && this.queue.isEmpty && !this.output.isInReply) this.finish();
  }

  /** Sends the queued frames, then closes. Further input is discarded. */
  finish(): void {
    if (this.isOver) return;
    this.output.events.writeAll();
    this.output.flush();
    this.#stop('finished');
    this.wire.end();
    this.wire.resume();
    this.#linger = this.server.settings.clock.setTimer(LINGER_MS, () => this.close());
  }

  #stop(phase: 'finished' | 'closed'): void {
    this.#phase = phase;
    this.#handshake.cancel();
    this.server.forget(this);
    // Some clients do not wait for this reply, and their locks must not outlive them.
    const last = this.queue.startable;
    if (last?.request.kind === 'closeSession') this.flow.submit(last.command!);
    this.#longReply = undefined;
    this.output.events.clear();
    this.client.end();
    this.server.statistics.outstanding -= this.queue.clear();
    this.#input.clear();
  }

  /** Gives the flow whatever can be done now. */
  #pump(): void {
    if (this.isOver) return;
    if (!this.#isWorking) {
      this.#isWorking = true;
      this.flow.run(this.#task);
    }
    if (!this.#isWorking) return;
    if (this.isHeld) this.server.renewals.follow(this);
    this.#adjustReading();
  }

  readonly #task = (): boolean => {
    if (this.#step()) return true;
    this.#isWorking = false;
    if (this.#hasNewFrames && this.#isRenewed) this.server.renewals.touch(this);
    this.#hasNewFrames = false;
    this.#adjustReading();
    return false;
  };

  /** Answers, starts or reads one request, in that order of preference. False if none is left. */
  #step(): boolean {
    const { queue, output } = this;
    if (this.isOver || output.isCutOff) return false;
    this.#waitsForClient = output.isBehind;
    if (this.#longReply !== undefined || queue.hasReady) {
      if (this.#waitsForClient) return false;
      if (!this.#mayAnswer()) return true;
      if (this.#longReply?.next().done === true) this.#longReply = undefined;
      else if (!output.isInReply && !output.events.writeSome()) this.#answerOldest();
      output.sendSoon();
      this.#finishIfAnswered();
      return true;
    }
    if (this.#answersOnly) return false;
    if (queue.startable === undefined && !this.#readFrame()) return false;
    const next = queue.startable;
    if (next !== undefined) this.#start(next);
    const hasAnswer = queue.hasReady || output.isInReply;
    return hasAnswer || this.#hasRequests;
  }

  #mayAnswer(): boolean {
    if (this.#longReply !== undefined) return this.flow.mayRun('zookeeper slice');
    const { readCost } = this.queue.oldest!;
    return readCost <= 1 || this.flow.mayRun('zookeeper read', readCost * SHORT_FRAME_BYTES);
  }

  #mayParse(): boolean {
    if (!this.flow.mayParse()) return false;
    const { length } = this.#input;
    const bytes = length <= SHORT_FRAME_BYTES ? 0 : this.#input.peek(4)!.readInt32BE();
    return (
      bytes <= SHORT_FRAME_BYTES || bytes > length || this.flow.mayRun('zookeeper input', bytes)
    );
  }

  /** Whether anything is left to read or to start. */
  get #hasRequests(): boolean {
    return this.#input.length > 0 || this.queue.startable !== undefined || this.#logins.hasWork;
  }

  /** False if there is no frame to read now. */
  #readFrame(): boolean {
    if (this.#logins.answer()) return true;
    if (this.#isBlocked() || (this.#phase === 'handshake' && this.#answerWord())) return false;
    // A reply follows all earlier events.
    if (this.output.events.writeSome() || this.#logins.admitEarly()) return true;
    if (!this.#mayParse()) return true;
    const frame = this.#input.next();
    if (frame === 'incomplete') return false;
    if (frame === 'oversized') {
      this.server.statistics.requestsTooLarge++;
      this.closeAtLimit('zookeeper-request-size');
      return false;
    }
    this.#hasNewFrames = true;
    this.client.requests++;
    this.statistics.received++;
    this.server.statistics.received++;
    this.server.statistics.bytesReceived += frame.length;
    if (this.#phase === 'handshake') this.#beginHandshake(frame);
    else this.#accept(frame);
    return true;
  }

  #isBlocked(): boolean {
    if (this.#phase !== 'open' && this.#phase !== 'handshake') return true;
    const { queue, output } = this;
    return (
      (this.#isRenewed && this.server.outage.isOn) ||
      output.isCutOff ||
      this.#logins.isUnderWay ||
      queue.count >= LIMITS.connectionRequestsInFlightMax ||
      queue.bytes >= LIMITS.connectionBytesInFlightMax ||
      queue.readCost >= QUEUED_READS_MAX ||
      (this.server.isCrowded && !queue.isEmpty) ||
      output.isBehind
    );
  }

  #heldBytes(): number {
    const { server, queue, client } = this;
    const buffered = this.#input.length + queue.bytes + this.output.backlogBytes();
    return buffered + server.watches.bytesOf(this) + OBJECT_BYTES * (client.watches + queue.count);
  }

  unsentBytes(): number {
    return this.output.backlogBytes();
  }

  #adjustReading(): void {
    // Keep reading during the handshake: a paused socket does not report a disconnect.
    const isFull = this.#input.length >= LIMITS.connectionBytesInFlightMax;
    const isReadOn = this.#phase === 'closing' || (this.#phase === 'opening' && !isFull);
    const hasEnough = this.flow.hasEnough(this.#input.length);
    const blocked = (hasEnough || this.#isBlocked()) && !isReadOn && !this.#isListenedTo;
    if (this.isOver || blocked === this.#paused) return;
    this.#paused = blocked;
    this.client.input.setPaused(blocked);
    this.#hear();
    if (blocked && this.server.isCrowded) this.server.statistics.throttleWaits++;
    if (blocked) this.wire.pause();
    else this.wire.resume();
  }

  /** Others may wait for a holder's session to expire, so its silence must be noticed. */
  get #isListenedTo(): boolean {
    if (this.#input.length >= HOLDER_READ_AHEAD_BYTES || this.output.isBehind) return false;
    return (this.server.state.lease(this.lease)?.keyCount ?? 0) > 0;
  }

  /** Resumes reading in a later callback, so that nothing is submitted from inside apply. */
  #postPump(): void {
    if (this.#pumpPosted || !(this.#hasRequests || this.#paused || this.#waitsForClient)) return;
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
    const answer = this.server.beginWord(word, bytes.subarray(4), this.#access.maySeeEverything);
    if (answer === undefined) return false;
    this.client.requests++;
    const send = (chunks: readonly Buffer[]): void => {
      for (const chunk of chunks) this.client.bytesOut += chunk.length;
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
      this.server.slicer.run(answer, send, () => this.isOver);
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
    this.#hear();
    this.server.register(this);
    this.#beginRequests();
  }

  #beginRequests(): void {
    this.#logins.dueAtMs = this.server.settings.clock.monotonicMs() + this.timeoutMs;
    if (this.#access.enterByCertificate()) this.#postPump();
    else this.close();
  }

  /** Opens without the log. `handle` is 0 if the client has no replicated session. */
  openedReadOnly({ handle, id, ttlMs }: Pick<Lease, 'handle' | 'id' | 'ttlMs'>): void {
    this.readOnly = true;
    this.#phase = 'open';
    this.lease = handle;
    this.sessionId = id;
    this.timeoutMs = ttlMs;
    this.#beginRequests();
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
    const { heldMs, input } = this.client;
    const arrival = input.before(this.#input.length);
    const head = { xid, type, bytes: frame.length, arrivedMs, heldMs, arrival };
    if (!this.#identities.allows(type)) {
      this.#logins.reply(xid, ErrorCode.SessionClosedRequiresAuth);
      return;
    }
    let request: Request;
    try {
      request = readRequest(type, reader, this);
    } catch (error) {
      if (!(error instanceof JuteError)) throw error;
      request = { kind: 'refused', error: ErrorCode.Marshalling };
    }
    this.#logins.accept(head, request);
  }

  #admit(head: RequestHead, asked: Request): void {
    const request = this.#access.admit(head.type, asked);
    const needs = this.#needsOf(request, head);
    const pending = new Pending(this, head, request, needs);
    if (needs === undefined && request.kind !== 'ping') this.server.settings.replica.attend?.();
    if (needs !== 'log') pending.readCost = readCostOf(this.server.state, request, head.bytes);
    if (needs === undefined && this.queue.isEmpty && pending.readCost <= 1) {
      this.#answer(pending, head.arrivedMs);
      return;
    }
    if (this.#isUnhurried && !this.queue.isEmpty) this.server.settings.replica.hurry?.();
    // Data in a change is a view on the frame, so it is encoded at once.
    if (needs === 'log') {
      pending.command = commandOf(
        request,
        this.#command,
        this.#identities.encoded,
        this.#access.principal,
      );
    }
    this.server.statistics.outstanding++;
    this.queue.push(pending);
    if (request.kind !== 'closeSession') return;
    this.#phase = 'closing';
    this.#input.clear();
  }

  #needsOf(request: Request, { arrivedMs }: RequestHead): Pending['needs'] {
    if (this.readOnly) return undefined;
    const { settings, renewals } = this.server;
    const needs = needsOf(request, settings.linearizableReads);
    return needs ?? (renewals.hasLapsed(this, arrivedMs) ? 'read-index' : undefined);
  }

  /** Submits the command or asks for the read index. Does nothing while the log has no room. */
  #start(pending: Pending): void {
    const { replica } = this.server.settings;
    const { command, request } = pending;
    if (command === undefined) {
      this.queue.markStarted(pending);
      if (request.kind === 'reconfig') reconfigure(this, request, pending);
      else if (this.server.renewals.hasLapsed(this)) this.server.renewals.confirm(this, pending);
      else readIndex(replica, pending);
      return;
    }
    const kind = writeKindOf(replica.state, request, this.lease);
    if (!this.flow.maySubmit(kind, command.length)) return;
    this.queue.markStarted(pending);
    pending.command = undefined;
    this.server.statistics.proposalSizes.add(command.length);
    // A session with watches may be shared with the next holder, whose reads would wait too.
    const isAlone = this.queue.count === 1 && this.client.watches === 0;
    this.#isUnhurried = isAlone && joinsLongQueue(replica.state, request);
    this.flow.submit(command, pending, this.#isUnhurried);
  }

  /**
   * Called inside apply, when a request's command or read index is done. A read that a write
   * follows must run now. The others are left to the flow.
   */
  settle(pending: Pending, result: unknown): void {
    if (this.isOver) return;
    pending.waiting = false;
    pending.result = result;
    pending.zxid = this.server.zxid;
    const { queue, output } = this;
    while (queue.writes > 0 && queue.hasReady && !output.isCutOff) {
      this.#answerOldest();
      if (this.#longReply !== undefined) runWhole(this.#longReply);
      this.#longReply = undefined;
    }
    this.#finishIfAnswered();
    if (queue.hasReady) {
      this.#answersOnly = true;
      this.#pump();
      this.#answersOnly = false;
    }
    this.#postPump();
  }

  #answerOldest(): void {
    this.server.statistics.outstanding--;
    this.#answer(this.queue.shift(), this.server.settings.clock.monotonicMs());
  }

  #answer(pending: Pending, nowMs: number): void {
    this.output.events.writeAll();
    countWork(pending.readCost * WORK.item);
    const before = this.frames.length;
    const then = writeReply(this, pending);
    if (typeof then === 'string') this.#answered(pending, nowMs, this.frames.length - before, then);
    else {
      this.output.isInReply = true;
      this.#longReply = this.#answerInSlices(pending, then);
    }
  }

  *#answerInSlices(pending: Pending, reply: Sliced<Then>): Sliced<void> {
    const written = (): number => this.client.bytesOut + this.frames.length;
    const before = written();
    const then = yield* reply;
    this.output.isInReply = false;
    this.#answered(pending, this.server.settings.clock.monotonicMs(), written() - before, then);
  }

  #answered({ head, needs }: Pending, nowMs: number, bytes: number, then: Then): void {
    this.countSent();
    const latencyMs = nowMs - head.arrivedMs;
    const { statistics, zxid, settings } = this.server;
    settings.meter?.observe(latencyMs);
    statistics.answered(latencyMs, needs === 'log', bytes);
    this.statistics.answered(head.type, head.xid, zxid, nowMs, latencyMs);
    this.output.sendSoon(needs === 'log');
    if (then === 'finish') this.finish();
    else if (then === 'close') this.close();
    else if (this.#watchesTooMuch()) this.closeAtLimit('zookeeper-watches');
    else this.server.backlogs.grew(this.output);
  }

  /**
   * A client's ping waits behind the requests that are held back, so this sends its reply in
   * advance. kazoo gives up first: under a third of its timeout after a ping.
   */
  answerUnreadPing(): void {
    const atMs = this.server.settings.clock.monotonicMs();
    const { sent: count } = this.statistics;
    if (count !== this.#lastSent.count) this.#lastSent = { count, atMs };
    // While kazoo logs in, it fails on any other reply. Such a client can wait longer.
    const isPastLogin = this.statistics.lastType !== undefined;
    const isSilent = atMs - this.#lastSent.atMs >= this.timeoutMs / (isPastLogin ? 12 : 3);
    if (!isSilent || this.output.isInReply || this.server.outage.isOn) return;
    this.frames.begin().int(Xid.Ping).long(-1).int(ErrorCode.Ok).end();
    this.countSent();
    if (isPastLogin) this.output.flush();
    else this.output.sendSoon();
  }

  /** The protocol has no error for this, so only the member can report it. */
  closeAtLimit(limit: LimitName): void {
    countRefusal(limit, clientOn('zookeeper', this.wire.address));
    this.close();
  }

  #watchesTooMuch(): boolean {
    return this.server.watches.bytesOf(this) > this.server.settings.watchBytesMax;
  }

  notify(event: WatchEvent): void {
    if (this.#phase !== 'open' && this.#phase !== 'closing') return;
    if (this.output.isCutOff || !permits(event.acl, Permission.Read, this.#listIdentities)) return;
    if (!this.#access.mayBeNotifiedOf(event.path)) return;
    this.countSent();
    this.output.addEvent(event);
  }

  readonly #listIdentities = (): readonly Identity[] => this.#identities.list;

  countWatch(change: number): void {
    this.client.watches += change;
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
