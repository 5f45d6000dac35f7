import type { Revision } from '@lockstep/model';

/** Of a period, how far two looks at the revision lie apart. */
const LOOKS_PER_PERIOD = 10;

/**
 * How old revisions are, as this member saw them: the store knows no time. A member that has just
 * started knows of none, and so lets history live longer, never shorter.
 */
export class RevisionAges {
  readonly #seen: { readonly atMs: number; readonly revision: Revision }[] = [];

  /** Notes the present revision, and gives the newest that is `periodMs` old; 0 when none is. */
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
