import {
  type CheckpointStore,
  type Index,
  invariant,
  type LinkInfo,
  type MemberId,
  probe,
} from '@lockstep/model';
import { encodeFrame, type SnapshotBegin, type SnapshotMessage } from '@lockstep/transport';
import type { Peers } from '../host.ts';
import type { LeaderHealth } from '../leader/leader-health.ts';
import { isVoter, membersOf } from '../membership/next-configuration.ts';
import { nextCheckpointName } from '../recovery/recovery.ts';
import { type InstallHost, SnapshotInstall } from './snapshot-install.ts';
import { SnapshotReceiver } from './snapshot-receiver.ts';
import { SnapshotSender } from './snapshot-sender.ts';

/** Election timeouts without progress before a stream is abandoned. */
const TIMEOUT_ELECTIONS = 30;
/** Election timeouts before unacknowledged chunks are resent. */
const RESEND_ELECTIONS = 2;
/** If so many requests bring no snapshot, a new learner takes the log meanwhile. */
const REQUESTS_AWAITED = 4;
const STREAMS_PER_INCARNATION = 1_000_000;
/** A member that receives a snapshot logs its progress at this interval. */
const PROGRESS_MS = 5000;

interface TransferHost extends InstallHost, Peers {
  readonly leaderHealth: LeaderHealth;
  readonly meter: { streaming(to: MemberId): void } | undefined;
}

/** Both directions of state transfer: at most one stream to each follower, one into this member. */
export class SnapshotTransfer {
  readonly #host: TransferHost;
  readonly #senders = new Map<MemberId, SnapshotSender>();
  /** Followers that installed a state and do not replicate yet: the log is kept for them. */
  readonly #settling = new Map<MemberId, { readonly index: Index; readonly untilMs: number }>();
  #streams = 0;
  #receiver: SnapshotReceiver | undefined;
  #checkpointName = '';
  #installing = false;
  /** The stream being installed, or installed last. */
  #last: { readonly from: MemberId; readonly stream: number; readonly index: Index } | undefined;
  #askedMs = Number.NEGATIVE_INFINITY;
  #asked = 0;
  #requests = 0;
  #reportedMs = 0;
  /** Last index applied while the log is not trusted, and since when. */
  #appliedIndex: Index = -1;
  #appliedMs = 0;

  constructor(host: TransferHost) {
    this.#host = host;
  }

  get #timeoutMs(): number {
    return TIMEOUT_ELECTIONS * this.#host.settings.electionMs;
  }

  /** First log entry that a stream under way still needs; Infinity when there is none. */
  get keepFrom(): Index {
    let index = Number.POSITIVE_INFINITY;
    for (const sender of this.#senders.values()) index = Math.min(index, sender.index + 1);
    for (const settling of this.#settling.values()) index = Math.min(index, settling.index + 1);
    return index;
  }

  /** A new learner needs a snapshot anyway. Taking the log too would transfer the data twice. */
  replacesLog(): boolean {
    const { checkpointLost, engine, configuration, settings } = this.#host;
    if (!checkpointLost || engine.lastIndex > 0) return false;
    if (isVoter(configuration, settings.member)) return false;
    return this.#receiver !== undefined || this.#installing || this.#requests <= REQUESTS_AWAITED;
  }

  /** Starts a stream, at the request of Raft or of the receiving member. */
  needed(member: MemberId): void {
    const host = this.#host;
    if (this.#senders.has(member)) return;
    // A member that refuses this snapshot as too old asks again.
    host.writer.hurry();
    const meta = host.writer.positionWritten;
    if (meta === undefined || !host.isLinked(member)) {
      host.engine.reportSnapshot(member, false);
      return;
    }
    probe('snapshot stream begun');
    host.meter?.streaming(member);
    this.#log(`sending snapshot at index ${meta.index} to ${host.nameOf(member)}`);
    const { snapshotChunkBytes: chunkBytes, snapshotChunksInFlight } = host.settings;
    const sender = new SnapshotSender(
      {
        to: member,
        stream: this.#nextStream(),
        meta,
        store: host.writer.store,
        chunkBytes,
        chunksInFlight: snapshotChunksInFlight,
        timeoutMs: this.#timeoutMs,
        resendMs: RESEND_ELECTIONS * host.settings.electionMs,
        send: (message) => host.options.network.send(member, encodeFrame([message]), 'bulk'),
        isSending: () => host.options.network.unsentBytes(member, 'bulk') > 0,
        ended: (ok, reason) => this.#sent(member, meta.index, ok, reason),
      },
      host.nowMs,
    );
    this.#senders.set(member, sender);
  }

  /** Includes the incarnation, so that stream numbers are unique across restarts. */
  #nextStream(): number {
    this.#streams += 1;
    return this.#host.options.incarnation * STREAMS_PER_INCARNATION + this.#streams;
  }

  #sent(member: MemberId, index: Index, ok: boolean, reason: string): void {
    const host = this.#host;
    this.#senders.delete(member);
    this.#log(`snapshot for ${host.nameOf(member)}: ${reason}`);
    if (ok) {
      this.#settling.set(member, { index, untilMs: host.nowMs + this.#timeoutMs });
      host.membership.catchUp.hasState(member);
    }
    host.engine.reportSnapshot(member, ok);
    host.wake();
  }

  received(from: MemberId, message: SnapshotMessage): void {
    const host = this.#host;
    switch (message.kind) {
      case 'snapshot-begin':
        this.#begin(from, message);
        return;
      case 'snapshot-chunk':
        if (this.#isCurrent(from, message.stream)) this.#receiver!.chunk(message);
        else this.#forgotten(from, message.stream);
        return;
      case 'snapshot-end':
        if (this.#isCurrent(from, message.stream)) this.#receiver!.end(message);
        else this.#forgotten(from, message.stream);
        return;
      case 'snapshot-request':
        if (message.from === from && this.#maySendTo(from)) this.needed(from);
        return;
    }
    const sender = this.#senders.get(from);
    if (message.kind === 'snapshot-failed' && this.#isCurrent(from, message.stream)) {
      this.#receiver!.fail(`aborted by the sender: ${message.reason}`);
      return;
    }
    if (sender?.stream !== message.stream) return;
    if (message.kind === 'snapshot-ack') sender.acknowledged(message.number, host.nowMs);
    else if (message.kind === 'snapshot-installed') sender.end(true, 'installed');
    else sender.end(false, `refused: ${message.reason}`);
  }

  /** A part of a chunk has arrived from that member, or at it. */
  advanced(member: MemberId, direction: 'in' | 'out'): void {
    if (direction === 'out') this.#senders.get(member)?.advanced(this.#host.nowMs);
    else if (this.#receiver?.from === member) this.#receiver.advanced();
  }

  /** How much of a snapshot has been sent to this member; undefined if none is being sent. */
  sentBytes(member: MemberId): number | undefined {
    const sender = this.#senders.get(member);
    const { network } = this.#host.options;
    return sender && Math.max(0, sender.sentBytes - network.unsentBytes(member, 'bulk'));
  }

  /** A stream survives a reconnect, but not a restart of its sender or receiver. */
  linkUp({ member, incarnation }: LinkInfo): void {
    this.#senders.get(member)?.resend(this.#host.nowMs);
    const receiver = this.#receiver;
    if (receiver?.from !== member) return;
    if (Math.floor(receiver.stream / STREAMS_PER_INCARNATION) !== incarnation) {
      receiver.fail('the sender restarted');
    }
  }

  tick(nowMs: number): void {
    const host = this.#host;
    for (const sender of [...this.#senders.values()]) sender.tick(nowMs);
    this.#receiver?.tick(nowMs);
    this.#reportProgress(nowMs);
    this.#settle(nowMs);
    const idle = this.#receiver === undefined && !this.#installing;
    if (!this.#wanted(nowMs) || !idle) return;
    if (nowMs - this.#askedMs < host.settings.electionMs) return;
    const source = this.#source;
    if (source === undefined) return;
    this.#askedMs = nowMs;
    this.#requests += 1;
    host.outbox.add(source, { kind: 'snapshot-request', from: host.settings.member });
  }

  #reportProgress(nowMs: number): void {
    const receiver = this.#receiver;
    if (receiver === undefined || nowMs - this.#reportedMs < PROGRESS_MS) return;
    this.#reportedMs = nowMs;
    const mebibytes = (receiver.receivedBytes / 2 ** 20).toFixed(1);
    this.#log(`received ${mebibytes} MiB of the snapshot from ${this.#host.nameOf(receiver.from)}`);
  }

  #log(text: string): void {
    this.#host.options.log?.(text, 'snapshot');
  }

  /** Also serves a leader elected for its log alone, and any member if none can be elected. */
  #maySendTo(member: MemberId): boolean {
    const { leads, engine, checkpointLost, leaderHealth } = this.#host;
    return leads || engine.leader === member || (!checkpointLost && leaderHealth.longWithoutLeader);
  }

  /**
   * The member to ask for a snapshot, normally the leader. A leader asks the voters in rotation. So
   * does a member that an election may be waiting for: with a membership change in its log, it
   * cannot campaign until it has a state.
   */
  get #source(): MemberId | undefined {
    const { engine, settings, configuration, checkpointLost, leaderHealth, log } = this.#host;
    const isAwaited =
      checkpointLost && leaderHealth.lastResortFailed && log.lastIndex() >= log.firstIndex();
    if (engine.leader !== settings.member && !isAwaited) {
      return this.#host.isLinked(engine.leader) ? engine.leader : undefined;
    }
    const others = configuration.voters.filter((id) => this.#host.isLinked(id));
    this.#asked += 1;
    return others[this.#asked % others.length];
  }

  /**
   * True if the checkpoint was set aside, or if damage destroyed entries that the leader has
   * already counted. The leader will not resend those, so only a later snapshot helps.
   */
  #wanted(nowMs: number): boolean {
    const { checkpointLost, trust, machine, settings } = this.#host;
    if (checkpointLost) return true;
    if (trust.mayVote) return false;
    if (machine.appliedIndex !== this.#appliedIndex) {
      this.#appliedIndex = machine.appliedIndex;
      this.#appliedMs = nowMs;
    }
    return nowMs - this.#appliedMs > 2 * settings.electionMs;
  }

  #settle(nowMs: number): void {
    if (this.#settling.size === 0) return;
    const peers = new Map(this.#host.engine.status().peers.map((peer) => [peer.id, peer.state]));
    for (const [member, { untilMs }] of this.#settling) {
      const state = peers.get(member);
      if (nowMs >= untilMs || state === undefined || state === 'replicate') {
        this.#settling.delete(member);
      }
    }
  }

  close(): void {
    for (const sender of this.#senders.values()) sender.close();
    this.#senders.clear();
    this.#receiver = undefined;
  }

  /** Answers a stream that has ended here, or was sent to an earlier process of this member. */
  #forgotten(from: MemberId, stream: number): void {
    const isLast = this.#isLast(from, stream);
    if (isLast && this.#installing) return;
    const reason = 'the stream is not known here';
    if (isLast) this.#reply(from, { kind: 'snapshot-installed', ...this.#last! });
    else this.#reply(from, { kind: 'snapshot-failed', stream, reason });
  }

  #reply(to: MemberId, message: SnapshotMessage): void {
    this.#host.outbox.add(to, message);
    this.#host.wake();
  }

  #isLast(from: MemberId, stream: number): boolean {
    return this.#last?.from === from && this.#last.stream === stream;
  }

  #isCurrent(from: MemberId, stream: number): boolean {
    return this.#receiver?.from === from && this.#receiver.stream === stream;
  }

  #begin(from: MemberId, message: SnapshotBegin): void {
    const host = this.#host;
    const { stream, meta } = message;
    const refuse = (reason: string) => {
      host.outbox.add(from, { kind: 'snapshot-failed', stream, reason });
    };
    // A duplicate of a stream's first message.
    if (this.#isCurrent(from, stream) || this.#isLast(from, stream)) return;
    const former = this.#receiver;
    if (former !== undefined || this.#installing) {
      probe('second snapshot stream refused');
      // Drop the running stream if its sender has started another or is disconnected, or if the new
      // one is the leader's.
      const isLeft = former?.from === from || !host.isLinked(former?.from ?? from);
      if (isLeft || from === host.engine.leader) former?.fail('another stream begins');
      refuse('another stream is being received');
      return;
    }
    if (!host.checkpointLost && meta.index <= host.machine.appliedIndex) {
      refuse(`already applied index ${host.machine.appliedIndex}`);
      return;
    }
    probe('snapshot receive begun');
    this.#log(`receiving snapshot at index ${meta.index} from ${host.nameOf(from)}`);
    this.#reportedMs = host.nowMs;
    const { directory, checkpoints } = host.options;
    const name = nextCheckpointName(directory.checkpoint ?? 'image-0');
    this.#checkpointName = name;
    const receiver = new SnapshotReceiver({
      from,
      stream,
      meta,
      chunksInFlight: host.settings.snapshotChunksInFlight,
      timeoutMs: this.#timeoutMs,
      nowMs: () => host.nowMs,
      reply: (reply) => this.#reply(from, reply),
      complete: (store) => this.#install(receiver, store),
      failed: (reason, store) => this.#failed(receiver, reason, store),
    });
    this.#receiver = receiver;
    checkpoints.remove(name, () => {
      checkpoints.open(name, true, (error, store) => {
        if (host.stopped) return;
        if (error !== undefined) receiver.fail(`cannot create the checkpoint: ${error.message}`);
        else receiver.opened(store);
      });
    });
  }

  #install(receiver: SnapshotReceiver, store: CheckpointStore): void {
    const host = this.#host;
    if (host.stopped) return;
    const { from, stream, meta } = receiver;
    const former = host.options.directory.checkpoint;
    this.#receiver = undefined;
    invariant(!this.#installing, 'two snapshots are installed at once');
    if (host.checkpointLost && host.leaderHealth.lastResortFailed) {
      const hasChange = membersOf(meta.configuration).size !== membersOf(host.configuration).size;
      if (hasChange) probe('snapshot with other members arrives while no member can be elected');
    }
    this.#installing = true;
    this.#last = { from, stream, index: meta.index };
    const install = new SnapshotInstall(host, this.#checkpointName, meta, (failure) => {
      this.#installing = false;
      if (failure !== undefined) {
        this.#last = undefined;
        this.#failed(receiver, failure, store);
        return;
      }
      host.outbox.add(from, { kind: 'snapshot-installed', stream, index: meta.index });
      if (former !== undefined) host.options.checkpoints.remove(former, () => {});
      host.wake();
    });
    install.begin(store);
  }

  #failed(receiver: SnapshotReceiver, reason: string, store: CheckpointStore | undefined): void {
    const host = this.#host;
    if (host.stopped) return;
    const { from, stream } = receiver;
    this.#log(`snapshot from ${host.nameOf(from)} not installed: ${reason}`);
    this.#reply(from, { kind: 'snapshot-failed', stream, reason });
    const name = this.#checkpointName;
    const over = () => {
      if (this.#receiver === receiver) this.#receiver = undefined;
    };
    if (store === undefined) over();
    else store.close(() => host.options.checkpoints.remove(name, over));
  }
}
