import type { ByteString } from '@lockstep/model';
import type { DataValue, NodeValue } from './tree.ts';

/** A node's unwritten change. */
export interface Draft {
  readonly key: ByteString;
  /** Undefined when deleted. */
  node: NodeValue | undefined;
  /** The node was deleted, so any stored record must be deleted first. */
  dropped: boolean;
  created: boolean;
  /** The data record to write. Null deletes the record, and undefined leaves it unchanged. */
  data: DataValue | null | undefined;
  next: Draft | undefined;
}

/** Comparing a key with this many others costs less than hashing it. */
const SCANNED_MAX = 4;

/** The drafts of one command, in the order of their first change. Most commands have two. */
export class DraftList {
  first: Draft | undefined;
  #last: Draft | undefined;
  #count = 0;
  /** The drafts after the first `SCANNED_MAX`. */
  #later: Map<ByteString, Draft> | undefined;

  get(key: ByteString): Draft | undefined {
    let draft = this.first;
    for (let left = SCANNED_MAX; draft !== undefined && left > 0; left--) {
      if (draft.key === key) return draft;
      draft = draft.next;
    }
    return this.#later?.get(key);
  }

  /** Sets the node of the key's draft, which is added if there is none. */
  set(key: ByteString, node: NodeValue | undefined): Draft {
    const known = this.get(key);
    if (known !== undefined) {
      known.node = node;
      return known;
    }
    const draft = { key, node, dropped: false, created: false, data: undefined, next: undefined };
    if (this.#last === undefined) this.first = draft;
    else this.#last.next = draft;
    this.#last = draft;
    if (++this.#count > SCANNED_MAX) this.#later = (this.#later ?? new Map()).set(key, draft);
    return draft;
  }
}
