import {
  type Clock,
  decodeEntry,
  EntryKind,
  encodeEntry,
  type Incarnation,
  type LeaseHandle,
  LeaseKind,
  LIMITS,
  LockstepError,
  type MemberId,
  type RenewalGroup,
  type Run,
  type Scheduler,
  type Sequence,
  type Timer,
  takeWork,
} from '@lockstep/model';
import {
  type ApplySink,
  type CommandOutcome,
  encodeHello,
  FEATURE_LEVEL,
  type HistoryReference,
  type StateMachine,
} from '@lockstep/state-machine';
import type { CheckpointViewDone } from '../checkpoint/checkpoint-views.ts';
import type { HistoryDone } from '../checkpoint/history-reader.ts';
import { Clients } from '../clients/clients.ts';
import type {
  CommandWaiter,
  EventSink,
  FinalizeResult,
  ReadIndexWaiter,
  RenewalWaiter,
  Replica,
  ReplicaStatus,
} from '../contract.ts';
import { NO_TICKET } from '../membership/member-lease.ts';
import { wantedConfiguration } from '../membership/next-configuration.ts';
import { QuorumTimer } from '../membership/quorum-loss.ts';
import { PendingCommands } from '../requests/pending-commands.ts';
import { Subscribers } from '../requests/subscribers.ts';
import type { Applying } from '../scheduler/submitter.ts';
import { LocalCheckpoint, readLocalHistory } from './local-checkpoint.ts';

export interface LocalReplicaOptions {
  readonly stateMachine: StateMachine;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** The machine's checkpoint sink, from which history values are read. */
  readonly checkpoint?: LocalCheckpoint;
  readonly member?: MemberId;
  readonly incarnation?: Incarnation;
  /** Encoded `hello` that opens the incarnation; left out: one without addresses is made. */
  readonly hello?: Uint8Array;
  /** If true, nothing is applied until `step()`, so a test can look between iterations. */
  readonly manual?: boolean;
  /** False starts all clients' work at once, without the scheduler. Default: true. */
  readonly isFair?: boolean;
}

/** A replica with controls for adapter tests. */
export interface LocalReplica extends Replica {
  /** Applies the gathered commands as one entry, then completes the reads. */
  step(): void;
  /** Appends an empty entry: due leases and deadlines expire, as a leader's tick does. */
  tick(): void;
  /** Without contact, the replica holds all requests and reports no leader. */
  setContact(inContact: boolean): void;
  /** False simulates a member that is replaying its log. */
  setServing(serving: boolean): void;
  /** Fails all waiting requests, as a timeout does. Held commands become void. */
  failPending(code: 'UNKNOWN_OUTCOME' | 'NO_LEADER' | 'STOPPING'): void;
  /** Delivers gossip as if another member had sent it. */
  receiveGossip(from: MemberId, topic: string, payload: Uint8Array): void;
  /** The newest gossip that this member sent, by topic. */
  readonly gossiped: ReadonlyMap<string, Uint8Array>;
  /** Reports skipped events to subscribers, as a snapshot installation does. */
  skip(from: number, to: number): void;
  /** Stops the deadline timer; everything that waits fails with STOPPING. */
  close(): void;
}

/**
 * Creates a member without log or network, for adapter tests and one-process demos. Each iteration
 * applies the submitted commands as one entry, through the real state machine. Entry bytes are
 * overwritten after apply, to expose a view that was kept by mistake.
 */
export function createLocalReplica(options: LocalReplicaOptions): LocalReplica {
  return new LocalMember(options);
}

interface HeldRenewal {
  readonly lease: LeaseHandle;
  readonly waiter: RenewalWaiter;
}

class LocalMember implements LocalReplica, ApplySink {
  readonly member: MemberId;
  readonly incarnation: Incarnation;
  readonly state: StateMachine;
  readonly clients: Clients;
  readonly applying: Applying = {
    ms: (nowMs) => nowMs - this.#transactionStartMs,
    waiterOf: (sequence) => this.#pending.get(sequence)?.waiter,
  };
  readonly gossiped = new Map<string, Uint8Array>();
  readonly quorumLoss: QuorumTimer;
  readonly stalledMs = 0;
  readonly diskFull = false;
  inContact = true;
  joined = true;
  serving = true;

  readonly #options: LocalReplicaOptions;
  readonly #pending = new PendingCommands();
  readonly #subscribers = new Subscribers();
  readonly #startMs: number;
  readonly #startTime: number;
  #sent: Sequence = 0;
  #reads: ReadIndexWaiter[] = [];
  #renewals: HeldRenewal[] = [];
  #renewing: HeldRenewal[] = [];
  #ticket = 0;
  #transactionStartMs = 0;
  #posted = false;
  #stepping = false;
  #closed = false;
  #deadline: Timer | undefined;

  constructor(options: LocalReplicaOptions) {
    this.#options = options;
    this.member = options.member ?? 1;
    this.state = options.stateMachine;
    this.clients = new Clients(this, options, options.isFair);
    this.quorumLoss = new QuorumTimer(this, options.clock);
    const record = this.state.members().find(({ id }) => id === this.member);
    this.incarnation = options.incarnation ?? (record?.incarnation ?? 0) + 1;
    this.#startMs = options.clock.monotonicMs();
    this.#startTime = options.stateMachine.time;
    this.#pending.push(options.hello ?? this.#hello(), undefined, 0);
    this.step();
  }

  get clusterTime(): number {
    return this.#times().clusterMs;
  }

  submit(command: Uint8Array, waiter?: CommandWaiter): Sequence {
    if (this.#closed) return this.#refuse(waiter, new LockstepError('STOPPING'));
    if (this.#pending.count >= LIMITS.memberCommandsPendingMax) {
      return this.#refuse(waiter, new LockstepError('OVERLOADED', this.#pending.count));
    }
    const sequence = this.#pending.push(command, waiter, 0);
    this.#wake();
    return sequence;
  }

  cleanUp(command: Uint8Array): void {
    this.submit(command);
  }

  // Nothing is deferred here, and no leader sends batches.
  hurry(): void {}
  hurryRenewals(): void {}
  attend(): void {}

  finalizeLevel(done: (result: FinalizeResult) => void): void {
    this.#options.scheduler.post(() => done({ kind: 'unchanged', level: this.state.featureLevel }));
  }

  readIndex(waiter: ReadIndexWaiter): void {
    if (this.#closed) {
      this.#options.scheduler.post(() => waiter.failed(new LockstepError('STOPPING')));
      return;
    }
    this.#reads.push(waiter);
    this.#wake();
  }

  renew(lease: LeaseHandle, waiter: RenewalWaiter): void {
    if (this.#closed) {
      this.#options.scheduler.post(() => waiter.failed(new LockstepError('STOPPING')));
      return;
    }
    this.#renewals.push({ lease, waiter });
    this.#wake();
  }

  readHistory(references: readonly HistoryReference[], done: HistoryDone): void {
    const { checkpoint = new LocalCheckpoint(), scheduler } = this.#options;
    const answer = readLocalHistory(checkpoint, this.state, references);
    scheduler.post(() => answer(done));
  }

  viewCheckpoint(done: CheckpointViewDone): void {
    const { checkpoint = new LocalCheckpoint(), scheduler } = this.#options;
    const view = checkpoint.view(scheduler);
    scheduler.post(() => done(undefined, view));
  }

  subscribe(sink: EventSink): () => void {
    return this.#subscribers.add(sink);
  }

  gossip(topic: string, payload: Uint8Array): void {
    this.gossiped.set(topic, payload);
  }

  status(): ReplicaStatus {
    const { state } = this;
    return {
      member: this.member,
      incarnation: this.incarnation,
      role: this.inContact ? 'leader' : 'follower',
      leader: this.inContact ? this.member : 0,
      term: Math.max(1, state.appliedTerm),
      lastIndex: state.appliedIndex,
      commitIndex: state.appliedIndex,
      appliedIndex: state.appliedIndex,
      revision: state.revision,
      logBytes: 0,
      checkpointBytes: 0,
      pendingCommands: this.#pending.count,
      health: 'ok',
      configuration: wantedConfiguration(state.members()),
      peers: [],
    };
  }

  transferLeadership(
    target: MemberId | undefined,
    done: (error: LockstepError | undefined) => void,
  ): void {
    const here = target === undefined || target === this.member;
    const error = here && this.inContact ? undefined : new LockstepError('NO_LEADER');
    this.#options.scheduler.post(() => done(error));
  }

  step(): void {
    if (!this.inContact || this.#closed || this.#stepping) return;
    this.#stepping = true;
    const reads = this.#reads;
    this.#reads = [];
    try {
      while (this.#sent + 1 < this.#pending.next || this.#renewals.length > 0) this.#apply();
    } finally {
      this.#stepping = false;
    }
    for (const waiter of reads) waiter.reached(this.#times());
    this.#armDeadline();
  }

  tick(): void {
    if (!this.inContact || this.#closed) return;
    do this.#apply();
    while (this.state.expiryPending);
    this.#armDeadline();
  }

  setContact(inContact: boolean): void {
    this.inContact = inContact;
    this.quorumLoss.update();
    this.#subscribers.changed();
    if (inContact) this.#wake();
  }

  setServing(serving: boolean): void {
    this.serving = this.joined = serving;
    this.#subscribers.changed();
  }

  failPending(code: 'UNKNOWN_OUTCOME' | 'NO_LEADER' | 'STOPPING'): void {
    const error = new LockstepError(code);
    for (let sequence = this.#pending.first; sequence < this.#pending.next; sequence++) {
      const pending = this.#pending.get(sequence);
      if (pending === undefined) continue;
      const { waiter } = pending;
      this.#pending.empty(pending);
      pending.waiter = undefined;
      waiter?.failed(error);
    }
    const reads = this.#reads;
    const renewals = this.#renewals;
    this.#reads = [];
    this.#renewals = [];
    for (const waiter of reads) waiter.failed(error);
    for (const { waiter } of renewals) waiter.failed(error);
  }

  receiveGossip(from: MemberId, topic: string, payload: Uint8Array): void {
    this.#subscribers.gossip(from, topic, payload);
  }

  skip(from: number, to: number): void {
    this.#subscribers.skipped(from, to);
  }

  close(): void {
    this.#closed = true;
    this.#deadline?.cancel();
    this.failPending('STOPPING');
  }

  wanted(origin: MemberId, incarnation: Incarnation, sequence: Sequence): boolean {
    if (origin !== this.member || incarnation !== this.incarnation) return false;
    return this.#pending.get(sequence)?.waiter !== undefined;
  }

  transaction(transaction: Parameters<ApplySink['transaction']>[0]): void {
    this.#subscribers.transaction(transaction);
  }

  result(origin: MemberId, incarnation: Incarnation, seq: Sequence, outcome: CommandOutcome) {
    if (origin !== this.member || incarnation !== this.incarnation || seq === 0) return;
    this.#pending.shift().waiter?.applied(outcome);
  }

  renewed(group: RenewalGroup, alive: readonly boolean[]): void {
    if (group.ticket === NO_TICKET) return;
    const renewing = this.#renewing;
    this.#renewing = [];
    renewing.forEach(({ waiter }, i) => {
      waiter.renewed(alive[i] ?? false);
    });
  }

  #hello(): Uint8Array {
    const { member, incarnation } = this;
    return encodeHello({
      member,
      incarnation,
      name: '',
      version: 'local',
      featureLevel: FEATURE_LEVEL,
      dataDirectory: 'local',
      addresses: {},
    });
  }

  #refuse(waiter: CommandWaiter | undefined, error: LockstepError): Sequence {
    if (waiter !== undefined) this.#options.scheduler.post(() => waiter.failed(error));
    return 0;
  }

  #wake(): void {
    if (this.#posted || this.#options.manual === true) return;
    this.#posted = true;
    this.#options.scheduler.post(() => {
      this.#posted = false;
      this.step();
    });
  }

  #times(): { clusterMs: number; wallMs: number } {
    const { clock } = this.#options;
    const now = this.#startTime + Math.floor(clock.monotonicMs() - this.#startMs);
    return { clusterMs: Math.max(this.state.time, now), wallMs: clock.wallMs() };
  }

  /** Applies everything gathered so far as one entry, up to the limits of an entry. */
  #apply(): void {
    const { clusterMs: time, wallMs: wall } = this.#times();
    const run = this.#takeRun();
    const renewals = [...this.#takeRenewals(), ...this.#ownLease()];
    const runs = run.commands.length > 0 ? [run] : [];
    const kind = EntryKind.Commands;
    const bytes = encodeEntry({ kind, time, wall, renewals, runs });
    const { state } = this;
    state.begin(state.appliedIndex + 1, Math.max(1, state.appliedTerm), decodeEntry(bytes), this);
    do {
      this.#transactionStartMs = this.#options.clock.monotonicMs();
      takeWork();
    } while (state.next());
    bytes.fill(0xee);
  }

  #takeRun(): Run {
    const first = this.#sent + 1;
    const commands: Uint8Array[] = [];
    let bytes = 0;
    for (let sequence = first; sequence < this.#pending.next; sequence++) {
      const command = this.#pending.get(sequence)!.command;
      const full = bytes + command.length > LIMITS.entryBytesMax && commands.length > 0;
      if (full || commands.length >= LIMITS.entryCommandsMax) break;
      commands.push(command);
      bytes += command.length;
      this.#sent = sequence;
    }
    return { origin: this.member, incarnation: this.incarnation, first, commands };
  }

  #takeRenewals(): RenewalGroup[] {
    if (this.#renewals.length === 0) return [];
    this.#renewing = this.#renewals;
    this.#renewals = [];
    const leases = this.#renewing.map(({ lease }) => lease);
    const { member: origin, incarnation } = this;
    return [{ origin, incarnation, ticket: ++this.#ticket, leases }];
  }

  /** The member's own lease never ends: renewals come before expiry in an entry. */
  #ownLease(): RenewalGroup[] {
    const lease = this.state.leaseById(LeaseKind.Member, BigInt(this.member));
    if (lease === undefined) return [];
    const { member: origin, incarnation } = this;
    return [{ origin, incarnation, ticket: NO_TICKET, leases: [lease.handle] }];
  }

  /** Like an idle leader, appends an empty entry when the earliest deadline has passed. */
  #armDeadline(): void {
    this.#deadline?.cancel();
    this.#deadline = undefined;
    const { nextDeadline, expiryPending } = this.state;
    if (this.#options.manual === true || (nextDeadline === 0 && !expiryPending)) return;
    const leftMs = expiryPending ? 0 : Math.max(0, nextDeadline - this.#times().clusterMs);
    // Platform timers are 31-bit, so wait for a distant deadline in steps.
    this.#deadline = this.#options.clock.setTimer(Math.min(leftMs + 1, 60_000), () => {
      const due = this.state.nextDeadline !== 0 && this.#times().clusterMs >= nextDeadline;
      if (due || this.state.expiryPending) this.tick();
      else this.#armDeadline();
    });
  }
}
