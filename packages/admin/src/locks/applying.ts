import type { ClusterTimeMs, WallTimeMs } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import type { AppliedTransaction, LeaseEndedEvent } from '@lockstep/state-machine';

/** The transaction on which the inspectors are reporting. It dates all that they report. */
export class Applying {
  transaction: AppliedTransaction | undefined;
  /** The lease that it ends. */
  leaseEnd: LeaseEndedEvent | undefined;
  /** Differs for each transaction. */
  number = 0;
  readonly #replica: Replica;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  begin(transaction: AppliedTransaction, leaseEnd: LeaseEndedEvent | undefined): void {
    this.transaction = transaction;
    this.leaseEnd = leaseEnd;
    this.number++;
  }

  end(): void {
    this.transaction = undefined;
    this.leaseEnd = undefined;
  }

  /** Its revision, or the previous revision plus 0.5 if it created none. */
  get position(): number {
    return this.transaction?.revision || this.#replica.state.revision + 0.5;
  }

  get time(): ClusterTimeMs {
    return (this.transaction ?? this.#replica.state).time;
  }

  get wall(): WallTimeMs {
    return (this.transaction ?? this.#replica.state).wall;
  }
}
