import type { Clock, Timer } from '@lockstep/model';
import type { StateReader } from '@lockstep/state-machine';
import { isInCategory } from '../acl/categories.ts';
import { callsNoWrites } from '../scripting/no-writes.ts';
import { hasFlag } from '../state/command.ts';
import type { HeldCommand } from './client-session.ts';

/** A client may ask for a longer pause than a timer supports. */
const TIMER_MS_MAX = 3_600_000;

/** These count as writes, unless the script declares `no-writes`. */
const MAY_WRITE: ReadonlySet<string> = new Set(['eval', 'evalsha', 'fcall', 'guard']);

export interface Paused {
  resume(): void;
}

/** CLIENT PAUSE. It applies to one member only. */
export class ClientPause {
  readonly waiting = new Set<Paused>();
  readonly #clock: Clock;
  #timer: Timer | undefined;
  #untilMs = 0;
  #stopsAll = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isOn(): boolean {
    return this.#timer !== undefined;
  }

  /** Overlapping pauses combine to the later end and the stricter mode. */
  begin(durationMs: number, stopsAll: boolean): void {
    this.#untilMs = Math.max(this.#untilMs, this.#clock.monotonicMs() + durationMs);
    this.#stopsAll ||= stopsAll;
    if (!this.isOn) this.#endWhenDue();
  }

  /** Whether one of the commands has to wait while the pause is on. */
  stops(state: StateReader, commands: readonly HeldCommand[]): boolean {
    if (this.#stopsAll) return true;
    return commands.some(({ spec, argv }) => {
      if (MAY_WRITE.has(spec.name)) return !callsNoWrites(state, spec, argv);
      return hasFlag(spec, 'may_replicate') || isInCategory(spec, 'write');
    });
  }

  /** Connections resume in the order in which they were paused. */
  end(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#untilMs = 0;
    this.#stopsAll = false;
    const waiting = [...this.waiting];
    this.waiting.clear();
    for (const connection of waiting) connection.resume();
  }

  #endWhenDue(): void {
    const leftMs = Math.min(this.#untilMs - this.#clock.monotonicMs(), TIMER_MS_MAX);
    if (leftMs <= 0) this.end();
    else this.#timer = this.#clock.setTimer(leftMs, () => this.#endWhenDue());
  }
}
