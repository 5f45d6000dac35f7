// The partitions of one instance. The plan only says which to ask for: their locks exclude.
import type { PartitionWork } from '../api.ts';
import { clock } from '../async/clock.ts';
import { onAbort, waitFor } from '../async/wait.ts';
import type { KeyHold } from '../recipes/hold.ts';
import { type Host, PAUSE_MS, persist } from './host.ts';

const PAUSE_MS_MAX = 30_000;

export const partitionsPrefix = (name: string): string => `${name}.partition/`;

export class Partitions {
  readonly #host: Host;
  readonly #name: string;
  readonly #work: PartitionWork;
  readonly #fail: (error: unknown) => void;
  readonly #wanted = new Map<number, AbortController>();
  /** Also of partitions that are no longer wanted, until their work has ended. */
  readonly #tasks = new Map<number, Promise<void>>();

  constructor(host: Host, name: string, work: PartitionWork, fail: (error: unknown) => void) {
    this.#host = host;
    this.#name = name;
    this.#work = work;
    this.#fail = fail;
  }

  /** Starts and stops only what differs. No work begins once `membership` is stopping. */
  keep(share: readonly number[], membership: KeyHold): void {
    const wanted = new Set(share);
    for (const [partition, stop] of this.#wanted) {
      if (wanted.delete(partition)) continue;
      this.#wanted.delete(partition);
      stop.abort();
    }
    for (const partition of wanted) this.#start(partition, membership);
  }

  async ended(): Promise<void> {
    await Promise.all(this.#tasks.values());
  }

  #start(partition: number, membership: KeyHold): void {
    const stop = new AbortController();
    const task: Promise<void> = Promise.resolve(this.#tasks.get(partition))
      .then(() => this.#serve(partition, membership, stop.signal))
      .catch(
        (error) => void (stop.signal.aborted || membership.stopping.aborted || this.#fail(error)),
      )
      .finally(() => this.#tasks.get(partition) === task && this.#tasks.delete(partition));
    this.#wanted.set(partition, stop);
    this.#tasks.set(partition, task);
  }

  async #serve(partition: number, membership: KeyHold, stop: AbortSignal): Promise<never> {
    const host = this.#host;
    const lock = partitionsPrefix(this.#name) + partition;
    for (let pauseMs = PAUSE_MS; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
      const hold = await persist(host, stop, () =>
        host.hold(lock, { ...host.terms, signal: stop }),
      );
      const stopListening = onAbort(stop, () => hold.on('step-down', 'step-down'));
      const startedAt = clock.now();
      let hasFailed = false;
      try {
        if (!membership.stopping.aborted && !hold.stopping.aborted)
          await this.#work(hold, partition);
      } catch (error) {
        hasFailed = !hold.stopping.aborted;
        if (hasFailed) host.warn(`failed in partition ${partition}, and will try again`, error);
      }
      stopListening();
      await hold.release();
      if (!hasFailed || clock.now() - startedAt > PAUSE_MS_MAX) pauseMs = PAUSE_MS;
      await waitFor(pauseMs, stop);
    }
  }
}
