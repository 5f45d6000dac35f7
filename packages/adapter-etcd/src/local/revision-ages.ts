import type { Revision } from '@lockstep/model';

/** The revision is sampled at most this often per period. */
const LOOKS_PER_PERIOD = 10;

/**
 * Samples revisions over time, since the store has no timestamps. A member that has just started
 * has no samples, so it keeps history longer than configured, never shorter.
 */
export class RevisionAges {
  readonly #seen: { readonly atMs: number; readonly revision: Revision }[] = [];

  /** Samples the revision. Returns the newest that is at least `periodMs` old, or 0. */
  look(nowMs: number, revision: Revision, periodMs: number): Revision {
    const last = this.#seen.at(-1);
    if (last === undefined || nowMs - last.atMs >= periodMs / LOOKS_PER_PERIOD) {
      this.#seen.push({ atMs: nowMs, revision });
    }
    const isOld = (at: number): boolean => (this.#seen[at]?.atMs ?? nowMs) <= nowMs - periodMs;
    while (isOld(1)) this.#seen.shift();
    return isOld(0) ? this.#seen[0]!.revision : 0;
  }
}
