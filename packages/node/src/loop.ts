// Drives Raft. Frames, disk completions, ticks and calls only queue work and wake the loop. One
// iteration then does all of it, so that it shares one entry, one frame for each peer and one sync.
import { setTimeout as sleep } from 'node:timers/promises';
import type { Credentials } from '@lockstep/listener';
import {
  BinaryFormatError,
  type LinkInfo,
  type MemberId,
  type NetworkHandler,
} from '@lockstep/model';
import { type AppendTask, createRaft, type RecoveringRaft } from '@lockstep/raft';
import type { LogStore } from '@lockstep/storage';
import { decodeFrame, encodeFrame, type PeerMessage } from '@lockstep/transport';
import { Applier } from './applier.ts';
import { decodeBatch } from './batch.ts';
import { Comparisons } from './comparisons.ts';
import type { Directory } from './directory.ts';
import { damaged, NodeError, wrapped } from './errors.ts';
import { Intake } from './intake.ts';
import { LastCommit } from './last-commit.ts';
import type { Settings, StateMachine } from './options.ts';
import { ownRefusal, Peers } from './peers.ts';
import { Proposals, type SentBatch } from './proposals.ts';
import { Reads } from './reads.ts';
import { SnapshotReceiver, SnapshotSender } from './snapshot-transfer.ts';
import { Snapshots } from './snapshots.ts';

const ELECTION_TICKS = 10;
/** After losing its connection to the leader, a member campaigns within this many ticks. */
const LOST_LEADER_TICKS = 3;
/** The longest that a follower outside the leader's chosen quorum waits for its entries. */
const DEFERRAL_MS = 5;

export interface LoopEvents {
  /** Called at the end of each iteration. */
  iterated(): void;
  stopped(error: NodeError): void;
}

export class Loop implements NetworkHandler {
  readonly settings: Settings;
  readonly machine: StateMachine<unknown>;
  readonly directory: Directory;
  readonly log: LogStore;
  readonly raft: RecoveringRaft;
  readonly proposals: Proposals;
  readonly reads: Reads;
  readonly applier: Applier;
  readonly snapshots = new Snapshots(this);
  readonly comparisons: Comparisons;
  /** The directory had no data at the start. */
  readonly wasEmpty: boolean;
  /** The program has asked for a new cluster, so this member campaigns with an empty log. */
  isBootstrapping = false;
  events: LoopEvents | undefined;
  /** Why the loop has stopped. */
  error: NodeError | undefined;
  readonly #intake: Intake;
  readonly #lastCommit = new LastCommit();
  readonly #peers: Peers;
  readonly #sender = new SnapshotSender(this);
  readonly #receiver = new SnapshotReceiver(this);
  #isAwake = false;
  #isStarted = false;
  #ticker: NodeJS.Timeout | undefined;
  #deferral: NodeJS.Timeout | undefined;
  #closed: Promise<void> | undefined;
  /** The oldest open batch at the last tick, and for how many ticks it has been the oldest. */
  #stalled: { batch: SentBatch | undefined; ticks: number } = { batch: undefined, ticks: 0 };

  constructor(settings: Settings, machine: StateMachine<unknown>, directory: Directory) {
    const { id } = settings;
    const { log, incarnation } = directory;
    this.settings = settings;
    this.machine = machine;
    this.directory = directory;
    this.log = log;
    this.wasEmpty = log.lastIndex() === 0 && directory.snapshot === undefined;
    this.raft = createRaft({
      id,
      incarnation,
      log,
      electionTicks: ELECTION_TICKS,
      // A member that has not been added yet knows only an old configuration.
      mayCampaign: () =>
        this.applier.members.has(id) &&
        !this.snapshots.isRestoring &&
        (this.raft.lastIndex > 0 || this.isBootstrapping),
      // An empty directory may replace a lost one, so its vote counts only if all voters agree.
      mayVote: () => this.raft.lastIndex > 0,
      isIdle: () => true,
      contradicted: ({ leader, index }) => {
        const what = `the leader ${leader} contradicts entry ${index} in ${settings.directory}`;
        throw damaged(`${what}: a directory is an older copy, or a disk has lost writes`);
      },
    });
    this.proposals = new Proposals(id, incarnation);
    this.reads = new Reads(this.raft, id, incarnation);
    this.comparisons = new Comparisons(this);
    this.applier = new Applier(
      settings,
      this.raft,
      machine,
      this.proposals,
      this.#membersChanged,
      (index, isOwn) => this.comparisons.reached(index, isOwn),
    );
    this.#intake = new Intake(this.raft);
    this.#peers = new Peers(settings, this.applier.members);
  }

  get isStopped(): boolean {
    return this.error !== undefined;
  }

  /** Recovers the state first, so that peers are checked against the newest table of members. */
  async start(credentials: Credentials | undefined): Promise<void> {
    const { snapshot } = this.directory;
    if (snapshot !== undefined) await this.snapshots.restore(snapshot);
    this.#isStarted = true;
    const { commit } = this.raft;
    await new Promise<void>((resolve, reject) => {
      this.events = { iterated: () => this.applier.index >= commit && resolve(), stopped: reject };
      if (this.error !== undefined) reject(this.error);
      this.wake();
    });
    await this.#peers.open(this.directory, credentials, this, (error) => this.fail(error));
    if (this.error !== undefined) {
      await this.#peers.close();
      throw this.error;
    }
    this.#ticker = setInterval(this.#tick, this.settings.electionMs / ELECTION_TICKS);
    if (this.raft.status().configuration.voters.length === 1) this.raft.campaign();
    this.wake();
  }

  wake(): void {
    if (this.#isAwake || !this.#isStarted || this.isStopped) return;
    this.#isAwake = true;
    setImmediate(this.#run);
  }

  readonly #run = (): void => {
    this.#isAwake = false;
    if (this.isStopped) return;
    try {
      this.#iterate();
    } catch (error) {
      this.fail(error);
    }
  };

  /** Runs an input of Raft. After an error, Raft's state cannot be trusted. */
  #input(run: () => void): void {
    if (this.isStopped) return;
    try {
      run();
      this.wake();
    } catch (error) {
      this.fail(error);
    }
  }

  #iterate(): void {
    const { raft, applier } = this;
    this.#propose();
    this.reads.begin();
    const ready = raft.hasReady() ? raft.ready() : undefined;
    for (const message of ready?.messages ?? []) this.#peers.post(message.to, message);
    // Frames leave first, because a write to a fast disk blocks this thread.
    this.#peers.flush(this.#lost);
    if (ready !== undefined) {
      const { append } = ready;
      this.#lastCommit.note(ready);
      if (append !== undefined) this.log.append(append, () => this.#stored(append));
      for (const to of ready.snapshotsNeeded) this.#sender.begin(to);
      applier.add(ready.committed);
      this.reads.update(ready);
      if (ready.soft !== undefined) this.reads.retry();
    }
    const { term } = applier;
    if (applier.hasWork) applier.run();
    if (this.isStopped) return;
    if (this.comparisons.isTrusted) {
      this.reads.finish(applier.index);
      this.snapshots.takeIfDue();
    }
    if (raft.deferring) this.#deferral ??= setTimeout(this.#sendDeferred, DEFERRAL_MS);
    if (applier.hasWork || applier.term !== term || raft.hasReady()) this.wake();
    this.events?.iterated();
  }

  /** Commands wait until this member has applied an entry of the leader's term. */
  #propose(): void {
    const { raft, proposals, comparisons } = this;
    if (raft.leader !== 0 && raft.term === proposals.term) {
      const comparison = comparisons.take();
      if (comparison !== undefined) this.#forward(comparison);
      if (comparisons.isTrusted) {
        for (let sent = proposals.take(); sent; sent = proposals.take()) this.#forward(sent);
      }
    }
    this.#intake.drain();
  }

  #forward({ batch, data }: SentBatch): void {
    const { role, leader } = this.raft;
    if (role === 'leader') this.#intake.offer(batch, data);
    else this.#peers.post(leader, { kind: 'gossip', topic: 'batch', payload: data });
  }

  #resend(): void {
    const { raft, proposals } = this;
    if (raft.leader === 0 || raft.term !== proposals.term) return;
    if (this.#peers.mesh?.unsentBytes(raft.leader)) return;
    for (const sent of proposals.sent) this.#forward(sent);
    this.#peers.flush(this.#lost);
  }

  #stored({ sequence, after }: AppendTask): void {
    if (this.isStopped) return;
    try {
      this.raft.appendDone(sequence);
      for (const message of after) {
        if (message.to === this.settings.id) this.raft.step(message);
        else this.#peers.post(message.to, message);
      }
      this.#peers.flush(this.#lost);
      if (this.raft.hasReady()) this.wake();
    } catch (error) {
      this.fail(error);
    }
  }

  readonly #lost = (to: MemberId): void => this.raft.reportUnreachable(to);

  readonly #sendDeferred = (): void => {
    this.#deferral = undefined;
    this.#input(() => this.raft.sendDeferred());
  };

  readonly #tick = (): void =>
    this.#input(() => {
      const nowMs = performance.now();
      this.raft.tick();
      this.#sender.tick();
      this.#receiver.tick();
      this.comparisons.tick();
      this.proposals.expire(nowMs, 'TIMEOUT', () => this.timeoutCause());
      this.reads.expire(nowMs, () => new NodeError('TIMEOUT', this.timeoutCause()));
      this.reads.retry();
      const { oldest } = this.proposals;
      if (oldest !== this.#stalled.batch) this.#stalled = { batch: oldest, ticks: 0 };
      else if (++this.#stalled.ticks % ELECTION_TICKS === 0) this.#resend();
    });

  timeoutCause(): string {
    const { id, timeoutMs } = this.settings;
    const { problem } = this.#peers;
    let cause = `member ${id} follows member ${this.raft.leader}`;
    if (this.raft.leader === id) cause = `member ${id} leads`;
    if (!this.comparisons.isTrusted) cause += ', and has not yet compared its state with others';
    if (this.raft.leader === 0) cause = `member ${id} has no leader`;
    if (this.raft.lastIndex === 0) {
      const advice = 'check its volume, or for a new cluster start all peers and call bootstrap';
      cause = `member ${id} has an empty directory and no leader; ${advice}`;
    }
    if (!this.applier.members.has(id)) cause = `member ${id} has not joined: call addMember`;
    return `no answer within ${timeoutMs} ms: ${cause}${problem ? ` (${problem})` : ''}`;
  }

  readonly #membersChanged = (): void => {
    const error = ownRefusal(this.applier.members, this.settings.id, this.directory.uuid);
    if (error !== undefined) throw error;
    this.#peers.update();
    // A batch may have waited for this change.
    this.wake();
  };

  logAvailable(): void {
    this.#input(() => this.raft.logAvailable());
  }

  post(to: MemberId, message: PeerMessage): void {
    this.#peers.post(to, message);
    this.wake();
  }

  sendBulk(to: MemberId, message: PeerMessage): boolean {
    return this.#peers.mesh?.send(to, encodeFrame([message]), 'bulk') ?? false;
  }

  linkUp(link: LinkInfo): void {
    this.comparisons.linkUp(link);
    if (link.member === this.raft.leader) this.#input(() => this.#resend());
  }

  linkDown({ member }: LinkInfo): void {
    this.#sender.abort(member);
    this.comparisons.linkDown(member);
    this.#input(() => {
      this.raft.reportUnreachable(member);
      if (member === this.raft.leader) this.raft.leaderLinkLost(LOST_LEADER_TICKS);
    });
  }

  advanced({ member }: LinkInfo, channel: 'control' | 'bulk'): void {
    if (channel === 'control') this.raft.reportAlive?.(member);
  }

  frame(link: LinkInfo, frame: Uint8Array): void {
    if (this.isStopped) return;
    try {
      for (const message of decodeFrame(frame)) this.#receive(link.member, message);
      this.wake();
    } catch (error) {
      if (!(error instanceof BinaryFormatError)) this.fail(error);
      else this.#peers.mesh?.reset(link, `member ${link.member} sent bad data: ${error.message}`);
    }
  }

  #receive(from: MemberId, message: PeerMessage): void {
    switch (message.kind) {
      case 'gossip':
        this.#intake.offer(decodeBatch(message.payload), message.payload);
        break;
      case 'state-hash':
        this.comparisons.add(from, message.index, message.hash);
        break;
      case 'snapshot-chunk':
        this.#receiver.receive(from, message);
        break;
      case 'snapshot-ack':
      case 'snapshot-installed':
      case 'snapshot-failed':
        this.#sender.receive(from, message);
        break;
      default:
        if ('to' in message && message.from === from) this.raft.step(message);
        else throw new BinaryFormatError(`the message ${message.kind} is not expected`);
    }
  }

  /** Stops at once, and ends every call that waits. Only the first cause counts. */
  fail(cause: unknown): void {
    if (this.isStopped) return;
    const error = wrapped('DAMAGED', 'the member has stopped', cause);
    this.error = error;
    clearInterval(this.#ticker);
    clearTimeout(this.#deferral);
    this.#sender.tick();
    this.proposals.expire(Number.POSITIVE_INFINITY, error.code, () => error.message);
    this.reads.expire(Number.POSITIVE_INFINITY, () => error);
    this.events?.stopped(error);
  }

  /** Frees the port and the directory. Call it after `fail`. */
  release(): Promise<void> {
    this.#closed ??= (async () => {
      // The cause of the stop may be a callback of the mesh or the log, which must return first.
      await sleep(0);
      await this.#peers.close();
      // The user's `snapshot` or `restore` may hang. Neither changes a file once it ends.
      const timer = new AbortController();
      await Promise.race([
        Promise.allSettled([this.snapshots.idle, this.#receiver.close()]),
        sleep(this.settings.timeoutMs, undefined, timer),
      ]).finally(() => timer.abort());
      if (this.error?.code === 'CLOSED') this.#lastCommit.writeTo(this.log);
      await this.directory.close();
    })();
    return this.#closed;
  }
}
