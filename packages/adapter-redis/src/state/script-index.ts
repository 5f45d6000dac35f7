import type { ByteString, Revision } from '@lockstep/model';
import type { KeyspaceIndex, LiveRecord } from '@lockstep/state-machine';

export interface KeptScript {
  readonly body: ByteString;
  /** True: from SCRIPT LOAD, kept until SCRIPT FLUSH. False: from EVAL, and may be evicted. */
  readonly loaded: boolean;
}

/** The scripts that EVAL cached, for choosing which to evict. */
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

  /**
   * The least recently used script. Ties go by creation revision, then by digest, so the result
   * does not depend on how the index was built.
   */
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

/** The order in which EVAL last used each script, as an increasing number. */
export class ScriptUses implements KeyspaceIndex<number> {
  readonly #uses = new Map<ByteString, number>();
  /** Undefined after the highest use was removed, until `latest` recomputes it. */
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

  /** 0 for a script that has not been used since feature level 2. */
  of(sha: ByteString): number {
    return this.#uses.get(sha) ?? 0;
  }

  /** The highest stored use, so it is the same after loading a checkpoint. */
  get latest(): number {
    this.#latest ??= [...this.#uses.values()].reduce((a, b) => Math.max(a, b), 0);
    return this.#latest;
  }
}
