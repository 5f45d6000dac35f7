import type { Clock, Revision, Timer } from '@lockstep/model';
import type { CommandWaiter, Replica } from '@lockstep/replica';
import { encodeAutoCompact } from '../procedures/compact.ts';
import { ETCD } from '../state/keyspace.ts';
import { autoCompactionPeriod, autoCompactionRevisions } from '../state/options.ts';
import { RevisionAges } from './revision-ages.ts';

export interface AutoCompactionOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  /** Younger history is kept even beyond the count, unless space is short. Default: 0. */
  readonly graceMs?: number;
}

/** Often enough that a fast writer adds some hundred thousand revisions in between. */
const CHECK_MS = 5000;
/** Space is short when old versions use this share of what is free. */
const CROWDED = 1 / 4;

/**
 * On the leader, compacts etcd history beyond `etcd-auto-compaction-revisions` or older than
 * `etcd-auto-compaction-period`. Only revisions that changed an etcd key are counted. It runs even
 * if the leader's etcd port is closed. History may exceed the count by 1%, so that compactions are
 * rare. Close it with the member.
 */
export class AutoCompaction implements CommandWaiter {
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #ages = new RevisionAges();
  readonly #graceMs: number;
  readonly #graceAges = new RevisionAges();
  #timer: Timer;
  #proposed = false;

  constructor({ replica, clock, graceMs = 0 }: AutoCompactionOptions) {
    this.#replica = replica;
    this.#clock = clock;
    this.#graceMs = graceMs;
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
    const pastGrace = this.#pastGrace();
    if (this.#proposed || !serving || this.#replica.status().role !== 'leader') return;
    // Versions that a running compaction has yet to remove would be counted again.
    if (state.compacting(ETCD)) return;
    const revision = Math.max(old, Math.min(pastGrace, this.#beyondCount()));
    if (revision <= state.compactedRevision(ETCD)) return;
    this.#proposed = true;
    this.#replica.submit(encodeAutoCompact(revision), this);
  }

  /** The newest revision that a compaction by count may reach. */
  #pastGrace(): Revision {
    const { state } = this.#replica;
    if (this.#graceMs === 0) return state.revision;
    const aged = this.#graceAges.look(this.#clock.monotonicMs(), state.revision, this.#graceMs);
    return state.oldBytesPerFreeByte(ETCD) >= CROWDED ? state.revision : aged;
  }

  /** The revision to compact to by count, or 0 if the history is short enough. */
  #beyondCount(): Revision {
    const { state } = this.#replica;
    const keep = state.option(autoCompactionRevisions);
    const slack = Math.ceil(keep / 100);
    if (keep === 0 || state.historyRevision(ETCD, keep + slack) === 0) return 0;
    return state.historyRevision(ETCD, keep);
  }

  /** The command fails if a client compacted further meanwhile. The next check looks again. */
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
