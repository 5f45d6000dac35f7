import { type CheckpointSnapshot, type Index, LockstepError } from '@lockstep/model';
import type { Loop } from '../loop/loop.ts';

export type CheckpointViewDone = (
  error: LockstepError | undefined,
  view: CheckpointSnapshot,
) => void;

export const NO_VIEW: CheckpointSnapshot = {
  next: (_bytes, done) => done(undefined, []),
  seek: () => {},
  close: () => {},
};

interface Asked {
  /** The applied index at the time of the request. */
  readonly index: Index;
  readonly done: CheckpointViewDone;
}

/**
 * Opens checkpoint views for backups and checks. The checkpoint trails apply, so a request waits
 * for the batch that covers the index applied when it was made.
 */
export class CheckpointViews {
  readonly #loop: Loop;
  #asked: Asked[] = [];

  constructor(loop: Loop) {
    this.#loop = loop;
  }

  open(done: CheckpointViewDone): void {
    this.#asked.push({ index: this.#loop.machine.appliedIndex, done });
    this.#loop.wake();
  }

  /** Answers the requests that the checkpoint now covers. Called after each iteration. */
  look(): void {
    const first = this.#asked[0];
    const { writer } = this.#loop;
    if (first === undefined || (writer.positionWritten?.index ?? -1) < first.index) return;
    this.#asked.shift();
    first.done(undefined, writer.store.snapshot());
    this.look();
  }

  abandon(): void {
    const asked = this.#asked;
    this.#asked = [];
    for (const { done } of asked) done(new LockstepError('STOPPING'), NO_VIEW);
  }
}
