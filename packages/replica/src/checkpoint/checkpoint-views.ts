import { type CheckpointSnapshot, type Index, LockstepError } from '@lockstep/model';
import type { CheckpointWriter } from './checkpoint-writer.ts';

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

interface ViewsHost {
  readonly machine: { readonly appliedIndex: Index };
  readonly writer: CheckpointWriter;
  wake(): void;
}

/**
 * Opens checkpoint views for backups and checks. The checkpoint trails apply, so a request waits
 * for the batch that covers the index applied when it was made.
 */
export class CheckpointViews {
  readonly #host: ViewsHost;
  #asked: Asked[] = [];

  constructor(host: ViewsHost) {
    this.#host = host;
  }

  open(done: CheckpointViewDone): void {
    this.#asked.push({ index: this.#host.machine.appliedIndex, done });
    this.#host.writer.hurry();
    this.#host.wake();
  }

  /** Answers the requests that the checkpoint now covers. Called after each iteration. */
  look(): void {
    const first = this.#asked[0];
    const { writer } = this.#host;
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
