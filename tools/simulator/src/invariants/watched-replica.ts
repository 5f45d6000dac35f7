import type { Incarnation, LeaseHandle, MemberId, Sequence } from '@lockstep/model';
import type {
  Clients,
  CommandWaiter,
  EventSink,
  MemberReplica,
  ReadIndexWaiter,
  RenewalWaiter,
  Replica,
  ReplicaStatus,
} from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';

/** Intercepts the adapters' calls to their replica. */
export interface Watch {
  /** The member always reports that it is idle. That may delay clients, but nothing worse. */
  readonly isAlwaysIdle: boolean;
  readonly reportsJoining: boolean;
  submit(command: Uint8Array, waiter: CommandWaiter, deferred: boolean): Sequence;
  readIndex(waiter: ReadIndexWaiter): void;
}

/** The replica that a member's adapters use in the simulator. */
export class WatchedReplica implements Replica {
  readonly #replica: MemberReplica;
  readonly #watch: Watch;

  constructor(replica: MemberReplica, watch: Watch) {
    this.#replica = replica;
    this.#watch = watch;
  }

  get member(): MemberId {
    return this.#replica.member;
  }
  get incarnation(): Incarnation {
    return this.#replica.incarnation;
  }
  get state(): StateView {
    return this.#replica.state;
  }
  get clients(): Clients {
    return this.#replica.clients;
  }
  get applying(): Replica['applying'] {
    return this.#replica.applying;
  }
  get inContact(): boolean {
    return this.#replica.inContact;
  }
  get quorumLoss(): Replica['quorumLoss'] {
    return this.#replica.quorumLoss;
  }
  get serving(): boolean {
    return this.#replica.serving;
  }
  get joined(): boolean {
    return this.#watch.reportsJoining ? this.#replica.joined : this.#replica.serving;
  }
  get stalledMs(): number {
    return this.#replica.stalledMs;
  }
  get clusterTime(): number {
    return this.#replica.clusterTime;
  }
  get diskFull(): boolean {
    return this.#replica.diskFull;
  }
  finalizeLevel(...[done]: Parameters<Replica['finalizeLevel']>): void {
    this.#replica.finalizeLevel(done);
  }
  submit(command: Uint8Array, waiter?: CommandWaiter, deferred = false): Sequence {
    if (waiter === undefined) return this.#replica.submit(command);
    return this.#watch.submit(command, waiter, deferred);
  }
  hurry(): void {
    this.#replica.hurry();
  }
  hurryRenewals(): void {
    this.#replica.hurryRenewals();
  }
  attend(): void {
    if (!this.#watch.isAlwaysIdle) this.#replica.attend();
  }
  readIndex(waiter: ReadIndexWaiter): void {
    this.#watch.readIndex(waiter);
  }
  renew(lease: LeaseHandle, waiter: RenewalWaiter): void {
    this.#replica.renew(lease, waiter);
  }
  readHistory(...[references, done]: Parameters<Replica['readHistory']>): void {
    this.#replica.readHistory(references, done);
  }
  viewCheckpoint(...[done]: Parameters<Replica['viewCheckpoint']>): void {
    this.#replica.viewCheckpoint(done);
  }
  subscribe(sink: EventSink): () => void {
    if (!this.#watch.isAlwaysIdle) return this.#replica.subscribe(sink);
    return this.#replica.subscribe({
      idle: true,
      transaction: (transaction) => sink.transaction(transaction),
      skipped: (from, to) => sink.skipped(from, to),
      gossip: (from, topic, payload) => sink.gossip?.(from, topic, payload),
      changed: () => sink.changed?.(),
    });
  }
  gossip(topic: string, payload: Uint8Array): void {
    this.#replica.gossip(topic, payload);
  }
  status(): ReplicaStatus {
    return this.#replica.status();
  }
  transferLeadership(...[target, done]: Parameters<Replica['transferLeadership']>): void {
    this.#replica.transferLeadership(target, done);
  }
}
