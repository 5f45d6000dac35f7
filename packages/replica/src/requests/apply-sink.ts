import {
  type Incarnation,
  LeaseKind,
  type MemberId,
  type RenewalGroup,
  type Sequence,
} from '@lockstep/model';
import type { AppliedTransaction, ApplySink, CommandOutcome } from '@lockstep/state-machine';
import type { Loop } from '../loop/loop.ts';
import type { Forwarder } from './forwarder.ts';
import type { Renewals } from './renewals.ts';
import type { Subscribers } from './subscribers.ts';

export interface ApplySinkOptions {
  readonly member: MemberId;
  readonly forwarder: Forwarder;
  readonly renewals: Renewals;
  readonly subscribers: Subscribers;
  readonly nowMs: () => number;
  record(transaction: AppliedTransaction): void;
  /** This incarnation is void: its lease expired, or another process of this member said hello. */
  expired(incarnation: Incarnation): void;
}

export function adapterSinkOf(loop: Loop): AdapterSink {
  const { forwarder, renewals, subscribers } = loop;
  return new AdapterSink({
    member: loop.settings.member,
    forwarder,
    renewals,
    subscribers,
    nowMs: () => loop.nowMs,
    record: (transaction) => loop.changes.record(transaction, loop.machine.appliedIndex + 1),
    expired: (incarnation) => loop.expired(incarnation),
  });
}

/** Routes what apply reports: events to the adapters, outcomes to local waiters. */
class AdapterSink implements ApplySink {
  readonly #options: ApplySinkOptions;
  readonly #member: MemberId;
  readonly #forwarder: Forwarder;

  constructor(options: ApplySinkOptions) {
    this.#options = options;
    this.#member = options.member;
    this.#forwarder = options.forwarder;
  }

  wanted(origin: MemberId, incarnation: Incarnation, sequence: Sequence): boolean {
    if (!this.#isOwn(origin, incarnation)) return false;
    const pending = this.#forwarder.pending.get(sequence);
    return pending?.waiter !== undefined || pending?.caller?.appliedLate !== undefined;
  }

  transaction(transaction: AppliedTransaction): void {
    this.#options.record(transaction);
    this.#options.subscribers.transaction(transaction);
    for (const event of transaction.events) {
      if (event.kind !== 'lease-ended' || event.lease.kind !== LeaseKind.Member) continue;
      const { id, incarnation } = event.lease;
      if (id === BigInt(this.#member)) this.#options.expired(incarnation);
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
      this.#options.expired(incarnation);
      return;
    }
    this.#forwarder.result(sequence, outcome, this.#options.nowMs());
  }

  renewed(group: RenewalGroup, alive: readonly boolean[]): void {
    if (group.origin === this.#member) this.#options.renewals.renewed(group, alive);
  }

  #isOwn(origin: MemberId, incarnation: Incarnation): boolean {
    return origin === this.#member && incarnation === this.#forwarder.incarnation;
  }
}
