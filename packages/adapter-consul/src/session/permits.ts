import type { Clock, Timer } from '@lockstep/model';
import type { Client } from '@lockstep/replica';
import type { Permit } from '../wire/call.ts';

interface Transfer {
  readonly weight: number;
  sinceMs: number;
  granted(): void;
}

/**
 * Limits how many large transfers are under way, so that the others wait instead of being refused
 * for lack of memory. Tenants and addresses are served in rotation. After `holdMs` a transfer
 * goes on without its permit, so that slow clients cannot block the rest.
 */
export class Permits {
  readonly #clock: Clock;
  readonly #weightMax: number;
  readonly #holdMs: number;
  /** Oldest first. */
  readonly #held = new Set<Transfer>();
  readonly #waiting = new Map<Client['group'], Set<Transfer>>();
  #weight = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock, weightMax: number, holdMs: number) {
    this.#clock = clock;
    this.#weightMax = weightMax;
    this.#holdMs = holdMs;
  }

  permitFor(client: Client, weight = 1): Permit {
    let leave: (() => void) | undefined;
    return {
      take: (granted) => {
        const { group } = client;
        const transfer = { weight, sinceMs: 0, granted };
        leave = () => {
          const queue = this.#waiting.get(group);
          if (queue?.delete(transfer) && queue.size === 0) this.#waiting.delete(group);
          this.#free(transfer);
          this.#grant();
        };
        this.#waiting.set(group, (this.#waiting.get(group) ?? new Set<Transfer>()).add(transfer));
        this.#grant();
      },
      leave: () => leave?.(),
    };
  }

  #free(transfer: Transfer): void {
    if (this.#held.delete(transfer)) this.#weight -= transfer.weight;
  }

  #grant(): void {
    while (this.#waiting.size > 0 && this.#weight < this.#weightMax) {
      const [group, queue] = this.#waiting.entries().next().value!;
      const transfer = queue.values().next().value!;
      queue.delete(transfer);
      this.#waiting.delete(group);
      if (queue.size > 0) this.#waiting.set(group, queue);
      transfer.sinceMs = this.#clock.monotonicMs();
      this.#held.add(transfer);
      this.#weight += transfer.weight;
      transfer.granted();
    }
    if (this.#waiting.size > 0)
      this.#timer ??= this.#clock.setTimer(this.#holdMs / 4, this.#expire);
    else {
      this.#timer?.cancel();
      this.#timer = undefined;
    }
  }

  readonly #expire = (): void => {
    const limitMs = this.#clock.monotonicMs() - this.#holdMs;
    this.#timer = undefined;
    for (const transfer of this.#held) if (transfer.sinceMs <= limitMs) this.#free(transfer);
    this.#grant();
  };
}
