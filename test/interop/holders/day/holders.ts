import type { Report } from './findings.ts';

/**
 * The copies that hold a program's lock. A copy reports after its grant and before its release, and
 * all copies write to one pipe. So a slow machine can hide an overlap, but cannot invent one.
 */
export class Holders {
  /** Whether each holder, by its ID, is a reader. */
  readonly #isShared = new Map<string, boolean>();
  readonly #report: Report;

  constructor(report: Report) {
    this.#report = report;
  }

  holds(id: string, isShared: boolean): void {
    for (const [other, isOtherShared] of this.#isShared) {
      if (isShared && isOtherShared) continue;
      this.#report('two-holders', `copy ${id} got the lock while copy ${other} held it`, false);
    }
    this.#isShared.set(id, isShared);
  }

  releases(id: string): void {
    this.#isShared.delete(id);
  }
}
