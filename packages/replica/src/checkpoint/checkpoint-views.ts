import { type CheckpointSnapshot, type Index, LockstepError } from '@lockstep/model';
import type { Loop } from '../loop/loop.ts';

export type CheckpointViewDone = (
  error: LockstepError | undefined,
  view: CheckpointSnapshot,
) => void;

/** What comes with an error. */
export const NO_VIEW: CheckpointSnapshot = {
  next: (_bytes, done) => done(undefined, []),
  seek: () => {},
  close: () => {},
};

interface Asked {
  /** What was applied then. */
  readonly index: Index;
  readonly done: CheckpointViewDone;
}

/**
 * Views of the image for backups and checks. The image is written behind apply, so that whoever
 * asks waits for the batch that holds what was applied when it asked.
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

  /** Looks whether the image has come far enough; after each turn. */
  look(): void {
    const first = this.#asked[0];
    const { writer } = this.#loop;
    if (first === undefined || (writer.positionWritten?.index ?? -1) < first.index) return;
    this.#asked.shift();
    first.done(undefined, writer.store.snapshot());
    this.look();
  }

  /** The member stops. */
  abandon(): void {
    const asked = this.#asked;
    this.#asked = [];
    for (const { done } of asked) done(new LockstepError('STOPPING'), NO_VIEW);
  }
}
