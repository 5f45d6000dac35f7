import type { ByteString, Revision } from '@lockstep/model';
import type { KeyspaceIndex, LiveRecord } from '@lockstep/state-machine';

/** A kept script: what SCRIPT LOAD keeps stays until SCRIPT FLUSH. */
export interface KeptScript {
  readonly body: ByteString;
  /** By SCRIPT LOAD; false: it came with an EVAL and makes room for newer ones. */
  readonly loaded: boolean;
}

/** Scripts that came with EVAL and how old they are: which one goes when there are too many. */
export class ScriptIndex implements KeyspaceIndex<KeptScript> {
  readonly #evaluated = new Map<ByteString, Revision>();

  changed(
    sha: ByteString,
    _before: LiveRecord<KeptScript> | undefined,
    after: LiveRecord<KeptScript> | undefined,
  ): void {
    if (after === undefined || after.value.loaded) this.#evaluated.delete(sha);
    else this.#evaluated.set(sha, after.createRevision);
  }

  get size(): number {
    return this.#evaluated.size;
  }

  /** The one used longest ago, then by the revision at which it came, then by digest: nothing of
   * it depends on how this index was built. */
  oldest(uses: ScriptUses): ByteString | undefined {
    let found: ByteString | undefined;
    let use = 0;
    let age: Revision = 0;
    for (const [sha, revision] of this.#evaluated) {
      const used = uses.of(sha);
      if (found !== undefined && (used - use || revision - age || (sha < found ? -1 : 1)) > 0) {
        continue;
      }
      found = sha;
      use = used;
      age = revision;
    }
    return found;
  }
}

/** The order in which EVAL used scripts last, as a growing number for each. */
export class ScriptUses implements KeyspaceIndex<number> {
  readonly #uses = new Map<ByteString, number>();
  /** Undefined: to be looked for, as the highest was taken back. */
  #latest: number | undefined = 0;

  changed(
    sha: ByteString,
    before: LiveRecord<number> | undefined,
    after: LiveRecord<number> | undefined,
  ): void {
    if (after === undefined) this.#uses.delete(sha);
    else this.#uses.set(sha, after.value);
    if (this.#latest === undefined) return;
    if (after !== undefined && after.value > this.#latest) this.#latest = after.value;
    else if (before?.value === this.#latest) this.#latest = undefined;
  }

  /** 0 for one that was not used since feature level 2. */
  of(sha: ByteString): number {
    return this.#uses.get(sha) ?? 0;
  }

  /** The highest there is, and so the same after a reload. */
  get latest(): number {
    this.#latest ??= [...this.#uses.values()].reduce((a, b) => Math.max(a, b), 0);
    return this.#latest;
  }
}
