import type { Clock, Timer } from '@lockstep/model';
import type { Client } from '@lockstep/replica';
import type { Slot } from '../wire/call.ts';

interface Claim {
  readonly weight: number;
  sinceMs: number;
  granted(): void;
}

/**
 * Limits how many large transfers are under way, so that the others wait instead of being refused
 * for lack of memory. Tenants and addresses are served in rotation. After `holdMs` a transfer
 * goes on without its slot, so that slow clients cannot block the rest.
 */
export class Slots {
  readonly #clock: Clock;
  readonly #weightMax: number;
  readonly #holdMs: number;
  /** Oldest first. */
  readonly #held = new Set<Claim>();
  readonly #waiting = new Map<Client['group'], Set<Claim>>();
  #weight = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock, weightMax: number, holdMs: number) {
    this.#clock = clock;
    this.#weightMax = weightMax;
    this.#holdMs = holdMs;
  }

  slotFor(client: Client, weight = 1): Slot {
    let leave: (() => void) | undefined;
    return {
      take: (granted) => {
        const { group } = client;
        const claim = { weight, sinceMs: 0, granted };
        leave = () => {
          const queue = this.#waiting.get(group);
          if (queue?.delete(claim) && queue.size === 0) this.#waiting.delete(group);
          this.#free(claim);
          this.#grant();
        };
        this.#waiting.set(group, (this.#waiting.get(group) ?? new Set<Claim>()).add(claim));
        this.#grant();
      },
      leave: () => leave?.(),
    };
  }

  #free(claim: Claim): void {
    if (this.#held.delete(claim)) this.#weight -= claim.weight;
  }

  #grant(): void {
    while (this.#waiting.size > 0 && this.#weight < this.#weightMax) {
      const [group, queue] = this.#waiting.entries().next().value!;
      const claim = queue.values().next().value!;
      queue.delete(claim);
      this.#waiting.delete(group);
      if (queue.size > 0) this.#waiting.set(group, queue);
      claim.sinceMs = this.#clock.monotonicMs();
      this.#held.add(claim);
      this.#weight += claim.weight;
      claim.granted();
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
    for (const claim of this.#held) if (claim.sinceMs <= limitMs) this.#free(claim);
    this.#grant();
  };
}
