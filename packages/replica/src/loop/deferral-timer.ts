import type { Index, Timer } from '@lockstep/model';
import type { Engine } from '../engine.ts';
import type { Consensus, Host } from '../host.ts';

/** Several consecutive commits slower than this suggest that a deferred follower may be faster. */
const SLOW_COMMIT_MS = 1;
const SLOW_COMMITS_MAX = 3;
/** Minimum time between reports. If all followers are slow, each report only costs frames. */
const REPORT_PAUSE_MS = 250;

/** Releases deferred messages within `deferralMs`, and reports when the chosen quorum is slow. */
export class DeferralTimer {
  readonly #engine: Engine;
  readonly #host: Host;
  #timer: Timer | undefined;
  #due = false;
  /** The entry whose commit is being timed; 0: none. */
  #timedIndex: Index = 0;
  #timedFromMs = 0;
  #slowCommits = 0;
  #reportedMs = Number.NEGATIVE_INFINITY;

  constructor(host: Host & Consensus) {
    this.#engine = host.engine;
    this.#host = host;
  }

  /** Call after stepping an iteration's frames, so that an answer already received is not late. */
  release(nowMs: number): void {
    if (this.#timedIndex > 0 && this.#engine.commit >= this.#timedIndex) this.#committed(nowMs);
    if (!this.#due) return;
    this.#due = false;
    this.#engine.sendDeferred?.();
  }

  /** Call after sending an iteration's messages. */
  arm(nowMs: number): void {
    const { deferring, commit, lastIndex } = this.#engine;
    if (!deferring) return;
    const { options, settings } = this.#host;
    this.#timer ??= options.clock.setTimer(settings.deferralMs ?? 0, this.#expired);
    if (this.#timedIndex > 0 || commit === lastIndex) return;
    this.#timedIndex = lastIndex;
    this.#timedFromMs = nowMs;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #committed(nowMs: number): void {
    this.#timedIndex = 0;
    this.#slowCommits = nowMs - this.#timedFromMs > SLOW_COMMIT_MS ? this.#slowCommits + 1 : 0;
    if (this.#slowCommits < SLOW_COMMITS_MAX || nowMs < this.#reportedMs + REPORT_PAUSE_MS) return;
    this.#reportedMs = nowMs;
    this.#slowCommits = 0;
    this.#engine.reportSlowQuorum?.();
  }

  readonly #expired = (): void => {
    this.#timer = undefined;
    this.#due = true;
    this.#host.wake();
  };
}
