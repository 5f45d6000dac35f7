import type { ByteString, Revision } from '@lockstep/model';
import type { KeyspaceIndex, LiveRecord, TenantId } from '@lockstep/state-machine';
import { MEMORY_COST } from '@lockstep/state-machine';

export interface KeptScript {
  readonly body: ByteString;
  /** True: from SCRIPT LOAD, kept until SCRIPT FLUSH. False: from EVAL, and may be evicted. */
  readonly loaded: boolean;
  /** The only tenant that has sent this evictable script. 0 or omitted: none, or several. */
  readonly tenant?: TenantId;
}

/** A tenant with more than this share of the cache loses its scripts first. */
const FAIR_SHARE = 0.1;

/** A cached script has a second record for its last use. */
export const scriptBytes = (body: ByteString): number => 2 * MEMORY_COST.record + body.length;

/** The scripts that EVAL cached, for choosing which to evict. */
export class ScriptIndex implements KeyspaceIndex<KeptScript> {
  readonly #evaluated = new Map<
    ByteString,
    { revision: Revision; tenant: TenantId; bytes: number }
  >();
  /** The memory of these scripts. */
  bytes = 0;

  changed(
    sha: ByteString,
    _before: LiveRecord<KeptScript> | undefined,
    after: LiveRecord<KeptScript> | undefined,
  ): void {
    this.bytes -= this.#evaluated.get(sha)?.bytes ?? 0;
    if (after === undefined || after.value.loaded) this.#evaluated.delete(sha);
    else {
      const { body, tenant = 0 } = after.value;
      this.#evaluated.set(sha, {
        revision: after.createRevision,
        tenant,
        bytes: scriptBytes(body),
      });
      this.bytes += scriptBytes(body);
    }
  }

  get size(): number {
    return this.#evaluated.size;
  }

  /** The tenant with the most scripts, if that is over its share. Ties go by the lower id. */
  #largest(bySize: boolean): TenantId | undefined {
    const counts = new Map<TenantId, number>();
    for (const { tenant, bytes } of this.#evaluated.values()) {
      counts.set(tenant, (counts.get(tenant) ?? 0) + (bySize ? bytes : 1));
    }
    const [first] = [...counts].sort((a, b) => b[1] - a[1] || a[0] - b[0]);
    return first !== undefined && first[1] > FAIR_SHARE * (bySize ? this.bytes : this.size)
      ? first[0]
      : undefined;
  }

  /**
   * The least recently used script, of `#largest` if there is one. Ties go by creation revision,
   * then by digest, so the result does not depend on how the index was built.
   */
  oldest(uses: ScriptUses, bySize = false): ByteString | undefined {
    let found: ByteString | undefined;
    let use = 0;
    let age: Revision = 0;
    const largest = this.#largest(bySize);
    for (const [sha, { revision, tenant }] of this.#evaluated) {
      if (largest !== undefined && tenant !== largest) continue;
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
