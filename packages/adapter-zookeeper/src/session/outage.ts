import type { Timer } from '@lockstep/model';
import type { Door } from './door.ts';
import type { Session } from './session.ts';

/** Part of its timeout for which a session's connection waits for the majority to be back. */
const PATIENCE = 1 / 6;
const LOOK_MS = 100;
const SESSIONS_PER_ROUND = 250;

/**
 * Out of contact with the majority nobody is read or answered: no client may go on believing to
 * hold what it held. Most often that passes, since a member that stood still for a second has only
 * been out of contact with itself. Were all connections closed at once, thousands of clients would
 * fall upon the other members, which would stand still in their turn.
 */
export class Outage {
  readonly #door: Door;
  #sinceMs: number | undefined;
  #timer: Timer | undefined;

  constructor(door: Door) {
    this.#door = door;
  }

  /** Looks whether there is one. */
  get isOn(): boolean {
    if (this.#door.inService) {
      if (this.#sinceMs !== undefined) this.#end();
      return false;
    }
    if (this.#sinceMs === undefined) {
      this.#sinceMs = this.#door.settings.clock.monotonicMs();
      this.#arm();
    }
    return true;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #arm(): void {
    this.#timer = this.#door.settings.clock.setTimer(LOOK_MS, () => {
      if (!this.isOn) return;
      this.#closeImpatient(this.#door.settings.clock.monotonicMs() - this.#sinceMs!);
      this.#arm();
    });
  }

  #closeImpatient(passedMs: number): void {
    for (const session of this.#door.connections) {
      if (passedMs >= session.timeoutMs * PATIENCE && isHeld(session)) session.close();
    }
  }

  #end(): void {
    this.#sinceMs = undefined;
    this.#timer?.cancel();
    this.#goOn([...this.#door.connections].filter(isHeld));
  }

  /** Some in each round of the event loop, or all that they asked would be answered in one. */
  #goOn(sessions: Session[]): void {
    const { renewals, settings } = this.#door;
    for (const session of sessions.splice(-SESSIONS_PER_ROUND)) {
      // The member itself may have stood still for longer than the session lives.
      if (renewals.isUncertain(session.confirmedAtMs, session.timeoutMs)) session.close();
      else session.resume();
    }
    if (sessions.length > 0) settings.scheduler.post(() => this.#goOn(sessions));
  }
}

const isHeld = ({ isOpen, readOnly }: Session): boolean => isOpen && !readOnly;
