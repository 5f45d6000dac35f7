import type { Renewer } from './renewals.ts';

interface Batch {
  readonly chunks: readonly Uint8Array[];
  readonly bytes: number;
  /** The session must last for its timeout from this moment. */
  readonly askedMs: number;
  /** It has more than replies to pings, so a program waits for it. */
  readonly isUrgent: boolean;
}

/** A connection's frames that wait for a renewal, oldest first. See renewals.ts. */
export class WithheldFrames {
  bytes = 0;
  readonly #batches: Batch[] = [];

  push(batch: Batch): void {
    this.#batches.push(batch);
    this.bytes += batch.bytes;
  }

  get isUrgent(): boolean {
    return this.#batches.some(({ isUrgent }) => isUrgent);
  }

  areCovered(renewer: Renewer): boolean {
    return this.#batches.every(({ askedMs }) => renewer.covers(askedMs));
  }

  /** Removes the batches before the first that is not covered. Without a renewer, removes all. */
  takeCovered(renewer: Renewer | undefined): Uint8Array[] {
    const first = this.#batches.findIndex(({ askedMs }) => renewer?.covers(askedMs) === false);
    const taken = this.#batches.splice(0, first < 0 ? this.#batches.length : first);
    for (const { bytes } of taken) this.bytes -= bytes;
    return taken.flatMap(({ chunks }) => chunks);
  }
}
