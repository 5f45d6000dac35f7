import {
  type Incarnation,
  LeaseKind,
  type MemberId,
  type RenewalGroup,
  type Sequence,
} from '@lockstep/model';
import type {
  AppliedTransaction,
  ApplySink,
  CommandOutcome,
  StateView,
} from '@lockstep/state-machine';
import type { Forwarder } from './forwarder.ts';
import type { RecentChanges } from './recent-changes.ts';
import type { Renewals } from './renewals.ts';
import type { Subscribers } from './subscribers.ts';

interface SinkHost {
  readonly settings: { readonly member: MemberId };
  readonly nowMs: number;
  readonly applier: { readonly startedMs: number };
  readonly machine: StateView;
  readonly forwarder: Forwarder;
  readonly renewals: Renewals;
  readonly subscribers: Subscribers;
  readonly changes: RecentChanges;
  /** An incarnation is void if its lease expired, or another process of this member said hello. */
  readonly incarnations: { expired(incarnation: Incarnation): void };
}

/** Routes what apply reports: events to the adapters, outcomes to local waiters. */
export class AdapterSink implements ApplySink {
  readonly #host: SinkHost;

  constructor(host: SinkHost) {
    this.#host = host;
  }

  wanted(origin: MemberId, incarnation: Incarnation, sequence: Sequence): boolean {
    if (!this.#isOwn(origin, incarnation)) return false;
    const pending = this.#host.forwarder.pending.get(sequence);
    return pending?.waiter !== undefined || pending?.caller?.appliedLate !== undefined;
  }

  transaction(transaction: AppliedTransaction): void {
    this.#host.changes.record(this.#host.machine, transaction, this.#host);
    this.#host.subscribers.transaction(transaction);
    for (const event of transaction.events) {
      if (event.kind !== 'lease-ended' || event.lease.kind !== LeaseKind.Member) continue;
      const { id, incarnation } = event.lease;
      if (id === BigInt(this.#host.settings.member)) this.#host.incarnations.expired(incarnation);
    }
  }

  result(
    origin: MemberId,
    incarnation: Incarnation,
    sequence: Sequence,
    outcome: CommandOutcome,
  ): void {
    if (sequence === 0 || !this.#isOwn(origin, incarnation)) return;
    if (outcome.kind === 'void' && outcome.reason === 'old-incarnation') {
      this.#host.incarnations.expired(incarnation);
      return;
    }
    this.#host.forwarder.result(sequence, outcome, this.#host.applier.startedMs);
  }

  renewed(group: RenewalGroup, alive: readonly boolean[]): void {
    if (group.origin === this.#host.settings.member) this.#host.renewals.renewed(group, alive);
  }

  #isOwn(origin: MemberId, incarnation: Incarnation): boolean {
    return (
      origin === this.#host.settings.member && incarnation === this.#host.forwarder.incarnation
    );
  }
}
