import type { ByteString } from '@lockstep/model';
import { bisect } from '@lockstep/model';
import type { TenantId } from '@lockstep/state-machine';

export interface OwnedPrefix {
  readonly prefix: ByteString;
  readonly owner: TenantId;
}

/** The owned prefixes of one protocol, sorted. None begins with another. */
export class PrefixTable {
  readonly #entries: OwnedPrefix[] = [];

  /** The position of the first prefix above `text`. */
  #above(text: ByteString): number {
    return bisect(0, this.#entries.length, (at) => this.#entries[at]!.prefix <= text);
  }

  add(prefix: ByteString, owner: TenantId): void {
    this.#entries.splice(this.#above(prefix), 0, { prefix, owner });
  }

  /** The prefix must be in the table. */
  remove(prefix: ByteString): void {
    this.#entries.splice(this.#above(prefix) - 1, 1);
  }

  /** The prefix with which `name` begins. */
  find(name: ByteString): OwnedPrefix | undefined {
    const at = this.#above(name);
    const entry = at === 0 ? undefined : this.#entries[at - 1];
    return entry !== undefined && name.startsWith(entry.prefix) ? entry : undefined;
  }

  /** A prefix of another owner that has a name in common with `prefix`. */
  overlap(prefix: ByteString, owner: TenantId): OwnedPrefix | undefined {
    const around = this.find(prefix);
    if (around !== undefined) return around.owner === owner ? undefined : around;
    for (let at = this.#above(prefix); this.#entries[at]?.prefix.startsWith(prefix); at++) {
      if (this.#entries[at]!.owner !== owner) return this.#entries[at];
    }
    return undefined;
  }
}
