import { dueUndoneRecord } from '@lockstep/state-machine';
import type { Replica } from '../contract.ts';

/** Submits what a restore below level 5 undid, so that members who joined later learn of it. */
export class UndoneRecorder {
  #isPending = false;

  check(replica: Pick<Replica, 'state' | 'submit'>): void {
    const command = this.#isPending ? undefined : dueUndoneRecord(replica.state);
    if (command === undefined) return;
    this.#isPending = true;
    replica.submit(command, { applied: this.#done, failed: this.#done });
  }

  readonly #done = (): void => {
    this.#isPending = false;
  };
}
