import type { Clock, Revision, Timer } from '@lockstep/model';
import type { CommandWaiter, Replica } from '@lockstep/replica';
import { encodeMemberCompact } from '../procedures/compact.ts';
import { ETCD } from '../state/keyspace.ts';
import { autoCompactionPeriod, autoCompactionRevisions } from '../state/options.ts';
import { RevisionAges } from './revision-ages.ts';

export interface AutoCompactionOptions {
  readonly replica: Replica;
  readonly clock: Clock;
}

/** Often enough that a fast writer adds some hundred thousand revisions in between. */
const CHECK_MS = 5000;

/**
 * The leader's duty to drop etcd history beyond the last `etcd-auto-compaction-revisions` revisions
 * that changed an etcd key (other protocols' revisions do not count), and what is older
 * than `etcd-auto-compaction-period`. Whoever leads
 * proposes an ordinary compaction, whether or not its own etcd server is open. A hundredth more is
 * let gather first, so that compactions are few. Close it with the member.
 */
export class AutoCompaction implements CommandWaiter {
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #ages = new RevisionAges();
  #timer: Timer;
  #proposed = false;

  constructor({ replica, clock }: AutoCompactionOptions) {
    this.#replica = replica;
    this.#clock = clock;
    this.#timer = this.#later();
  }

  #later(): Timer {
    return this.#clock.setTimer(CHECK_MS, () => {
      this.#check();
      this.#timer = this.#later();
    });
  }

  #check(): void {
    const { state, serving } = this.#replica;
    const period = state.option(autoCompactionPeriod);
    const old =
      period === 0 ? 0 : this.#ages.look(this.#clock.monotonicMs(), state.revision, period);
    if (this.#proposed || !serving || this.#replica.status().role !== 'leader') return;
    // What a running compaction has yet to remove would be counted again.
    if (state.compacting(ETCD)) return;
    const revision = Math.max(old, this.#beyondCount());
    if (revision <= state.compactedRevision(ETCD)) return;
    this.#proposed = true;
    this.#replica.submit(encodeMemberCompact(revision), this);
  }

  /** The revision before which there are more changes than are kept; 0 when there are not. */
  #beyondCount(): Revision {
    const { state } = this.#replica;
    const keep = state.option(autoCompactionRevisions);
    const slack = Math.ceil(keep / 100);
    if (keep === 0 || state.historyRevision(ETCD, keep + slack) === 0) return 0;
    return state.historyRevision(ETCD, keep);
  }

  /** Refused when somebody compacted further meanwhile; either way the next check looks again. */
  applied(): void {
    this.#proposed = false;
  }

  failed(): void {
    this.#proposed = false;
  }

  close(done: () => void): void {
    this.#timer.cancel();
    done();
  }
}
