import { clientOn, countRefusal, type LimitName } from '@lockstep/listener';
import type { CommandSession, LeaseHandle, Timer } from '@lockstep/model';
import type { Client, Flow } from '@lockstep/replica';
import type { Lease } from '@lockstep/state-machine';
import { ConnectionStatistics } from '../local/statistics.ts';
import type { WatchEvent, Watcher } from '../local/watches.ts';
import { ConnectionIdentities } from '../requests/connection-identities.ts';
import { type AclAuthor, type Identity, permits } from '../state/acl.ts';
import type { Ensemble } from '../state/cluster-config.ts';
import { ZOOKEEPER_PROTOCOL } from '../state/events.ts';
import type { FrameWriter } from '../wire/jute.ts';
import { Permission } from '../wire/opcodes.ts';
import type { Wire } from '../wire/wire.ts';
import { Access } from './access.ts';
import { Dispatcher } from './dispatcher.ts';
import { Handshake } from './handshake.ts';
import { Input } from './input.ts';
import { Logins } from './logins.ts';
import { Output } from './output.ts';
import { Renewer } from './renewals.ts';
import { type Pending, RequestQueue } from './request-queue.ts';
import type { Server } from './server.ts';

/**
 * closing: no more requests are read, but replies are still due. finished: all replies are written,
 * and the client is expected to close.
 */
type Phase = 'handshake' | 'opening' | 'open' | 'closing' | 'finished' | 'closed';

/** How long a client may keep its side open after the server has closed its own. */
const LINGER_MS = 5000;
/** How long the requests of a client that has hung up may wait for the scheduler. */
const LAST_REQUESTS_MS = 5000;
/** The memory of a watch or a request, besides its bytes. */
const OBJECT_BYTES = 250;

/** One connection's life: its handshake, its session and its end. */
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
  /** Undefined if the session is read-only. */
  renewer: Renewer | undefined;
  /** Serves only local reads, because it was opened without a majority. */
  readOnly = false;
  readonly statistics = new ConnectionStatistics();
  readonly openedMs: number;
  readonly queue = new RequestQueue();

  command: CommandSession = { lease: 0, epoch: 0 };
  readonly credentials: ConnectionIdentities;
  readonly access: Access;
  readonly logins: Logins;
  phase: Phase = 'handshake';
  readonly #handshake: Handshake;
  readonly #input: Input;
  readonly #dispatcher: Dispatcher;
  hasHungUp = false;
  #linger: Timer | undefined;

  constructor(server: Server, wire: Wire) {
    this.server = server;
    this.wire = wire;
    this.credentials = new ConnectionIdentities(wire, server.settings);
    this.openedMs = server.settings.clock.wallMs();
    this.#input = new Input(this);
    this.#dispatcher = new Dispatcher(this, this.#input);
    this.client = server.clients.connect({
      protocol: ZOOKEEPER_PROTOCOL,
      host: wire.address,
      port: wire.port,
      describe: () => ({ user: this.credentials.user, leases: this.lease ? [this.lease] : [] }),
      certificateName: wire.commonName,
      heldBytes: () => this.#heldBytes(),
      close: () => this.close(),
    });
    this.access = new Access(this, this.credentials);
    this.logins = new Logins(this, this.access, this.credentials, (head, request) =>
      this.#dispatcher.admit(head, request),
    );
    this.flow = this.client.newFlow();
    this.output = new Output(this, () => {
      if (this.#input.paused || this.#dispatcher.waitsForClient) this.#dispatcher.postPump();
    });
    this.frames = this.output.frames;
    this.#handshake = new Handshake(this);
  }

  get identities(): readonly Identity[] {
    return this.credentials.list;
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
    return this.phase === 'open';
  }

  get pendingTimeoutMs(): number | undefined {
    return this.#handshake.pendingTimeoutMs;
  }

  get isOver(): boolean {
    return this.phase === 'finished' || this.phase === 'closed';
  }

  /** A login is required, and it has none yet. */
  get isUnproven(): boolean {
    return this.access.isUnproven;
  }

  get epoch(): number {
    return this.command.epoch;
  }

  /** Its requests or replies wait for the scheduler, and not for the client. */
  get isHeld(): boolean {
    return (this.flow.isHeld || this.output.isHeld) && this.isRenewed && !this.output.isBehind;
  }

  /** When the client last gave a sign of life. A paused socket has unread bytes, or hides them. */
  get heardAtMs(): number {
    return this.#input.paused ? this.server.settings.clock.monotonicMs() : this.#input.heardAtMs;
  }

  /** It owns ephemeral nodes, so it may hold a lock or wait for one. */
  get hasNodes(): boolean {
    return (this.server.state.lease(this.lease)?.keyCount ?? 0) > 0;
  }

  get isRenewed(): boolean {
    return this.isOpen && !this.readOnly;
  }

  /** The session takes ownership of `chunk`. */
  receive(chunk: Buffer): void {
    if (this.isOver || this.phase === 'closing') return;
    this.client.bytesIn += chunk.length;
    this.flow.received(chunk.length);
    this.client.input.received(chunk.length, this.#input.unread.length === 0);
    this.#input.hear();
    this.#input.unread.push(chunk);
    this.#dispatcher.pump();
  }

  /** The client has read some of what was written. */
  drained(): void {
    if (this.isOver) return;
    this.server.backlogs.progressed(this.output);
    // A slow client's pings are not read, so its progress on replies renews the session instead.
    if (this.output.isBehind && this.isRenewed) {
      this.#input.hear();
      this.renewer?.touch();
    }
    this.#dispatcher.postPump();
  }

  /** The majority is back, or a login has its result. */
  resume(): void {
    this.#dispatcher.postPump();
  }

  /** Ends the connection at once; the session lives on until it expires. */
  close(): void {
    if (this.phase === 'closed') return;
    this.#stop('closed');
    this.#linger?.cancel();
    this.server.hangUp(this.wire);
  }

  /** The client has hung up. What it has just sent still starts, unless it is held for long. */
  hungUp(): void {
    this.hasHungUp = true;
    if (this.isOpen) this.flow.linger(() => this.close(), LAST_REQUESTS_MS);
    else this.close();
  }

  /** Accepts no more requests, and closes after the last pending reply. */
  drain(): void {
    if (this.phase === 'handshake') this.close();
    if (!this.isOpen) return;
    this.phase = 'closing';
    this.finishIfAnswered();
  }

  finishIfAnswered(): void {
    if (this.phase === 'closing' && this.queue.isEmpty && !this.output.isInReply) this.finish();
  }

  /** Sends the queued frames once a renewal covers them, then closes. Drops later requests. */
  finish(): void {
    if (this.isOver) return;
    if (this.output.awaitsRenewal && this.server.state.lease(this.lease) !== undefined) {
      this.phase = 'closing';
      this.server.statistics.outstanding -= this.queue.clear();
      this.#input.unread.clear();
      return;
    }
    this.output.events.writeAll();
    this.output.flush(undefined);
    this.#stop('finished');
    this.wire.end();
    this.wire.resume();
    this.#linger = this.server.settings.clock.setTimer(LINGER_MS, () => this.close());
  }

  #stop(phase: 'finished' | 'closed'): void {
    this.phase = phase;
    this.#handshake.cancel();
    this.server.forget(this);
    // Some clients do not wait for this reply, and their locks must not outlive them.
    const last = this.queue.startable;
    if (last?.request.kind === 'closeSession') this.flow.submit(last.command!);
    this.#dispatcher.longReply = undefined;
    this.output.events.clear();
    this.client.end();
    this.server.statistics.outstanding -= this.queue.clear();
    this.#input.unread.clear();
  }

  #heldBytes(): number {
    const { server, queue, client } = this;
    const buffered = this.#input.unread.length + queue.bytes + this.output.backlogBytes();
    return buffered + server.watches.bytesOf(this) + OBJECT_BYTES * (client.watches + queue.count);
  }

  unsentBytes(): number {
    return this.output.backlogBytes();
  }

  /** Answers a four-letter word and ends the connection. False if the input starts with none. */
  answerWord(): boolean {
    const word = this.#input.unread.peek(4)?.toString('latin1');
    if (word === undefined) return false;
    // `stmk` is followed by an 8-byte mask.
    const bytes = this.#input.unread.peek(word === 'stmk' ? 12 : 4);
    if (bytes === undefined) return true;
    const answer = this.server.beginWord(word, bytes.subarray(4), this.access.maySeeEverything);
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
      this.phase = 'closing';
      this.#handshake.cancel();
      this.wire.allowHalfOpen?.();
      this.server.slicer.run(answer, send, () => this.isOver);
    }
    return true;
  }

  beginHandshake(frame: Buffer): void {
    this.phase = 'opening';
    this.#handshake.begin(frame);
  }

  opened({ handle, epoch, id, ttlMs }: Lease, timeoutMs: number, submittedMs: number): void {
    this.phase = 'open';
    this.lease = handle;
    this.sessionId = id;
    this.timeoutMs = timeoutMs;
    this.command = { lease: handle, epoch };
    this.renewer = new Renewer(this.server.renewals, this, ttlMs, submittedMs);
    this.#input.hear();
    this.server.register(this);
    this.#beginRequests();
  }

  #beginRequests(): void {
    this.logins.dueAtMs = this.server.settings.clock.monotonicMs() + this.timeoutMs;
    if (this.access.enterByCertificate()) this.#dispatcher.postPump();
    else this.close();
  }

  /** Opens without the log. `handle` is 0 if the client has no replicated session. */
  openedReadOnly({ handle, id, ttlMs }: Pick<Lease, 'handle' | 'id' | 'ttlMs'>): void {
    this.readOnly = true;
    this.phase = 'open';
    this.lease = handle;
    this.sessionId = id;
    this.timeoutMs = ttlMs;
    this.#beginRequests();
  }

  settle(pending: Pending, result: unknown): void {
    this.#dispatcher.settle(pending, result);
  }

  /** The protocol has no error for this, so only the member can report it. */
  closeAtLimit(limit: LimitName): void {
    countRefusal(limit, clientOn('zookeeper', this.wire.address));
    this.close();
  }

  notify(event: WatchEvent): void {
    if (this.phase !== 'open' && this.phase !== 'closing') return;
    if (this.output.isCutOff || !permits(event.acl, Permission.Read, this)) return;
    if (!this.access.mayBeNotifiedOf(event.path)) return;
    this.countSent();
    this.output.addEvent(event);
  }

  countWatch(change: number): void {
    this.client.watches += change;
  }

  countSent(): void {
    this.statistics.sent++;
    this.server.statistics.sent++;
  }

  /** The session expired or was closed. After closeSession, the connection awaits its reply. */
  ended(): void {
    if (this.isOpen || (this.phase === 'closing' && this.queue.isEmpty)) this.close();
  }

  renewed(): void {
    if (this.isOver) return;
    this.output.renewed();
    this.finishIfAnswered();
  }
}
