// The two clocks of the controller, as one member knows them.
import { AgreedClock, type Now } from '@lockstep/controller';
import { type Clock, type MemberId, utf8Bytes, utf8Text } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';

const TOPIC = 'wall-clock';
/** Cluster time has stood still if it is this far behind the estimate. */
const STALL_MS = 2000;

export class WorkClock {
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #agreed = new AgreedClock();
  /** The time of the last entry that was seen, and cluster time minus monotonic time. */
  #entryMs = Number.NaN;
  #offsetMs = Number.NEGATIVE_INFINITY;

  constructor(replica: Replica, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
  }

  /** Call it once a second on every member. */
  announce(): void {
    this.#replica.gossip(TOPIC, utf8Bytes(String(this.#clock.wallMs())));
  }

  heard(from: MemberId, topic: string, payload: Uint8Array): boolean {
    const wallMs = topic === TOPIC ? Number(utf8Text(payload)) : Number.NaN;
    if (!Number.isSafeInteger(wallMs)) return false;
    this.#agreed.heard(from, wallMs, this.#clock.monotonicMs());
    return true;
  }

  /** Undefined until enough members have been heard. */
  now(): Now | undefined {
    const { state, member } = this.#replica;
    const at = this.#clock.monotonicMs();
    if (state.time !== this.#entryMs) {
      // The entry may be old, so this is a lower bound.
      const offsetMs = state.time - at;
      if (offsetMs > this.#offsetMs || offsetMs < this.#offsetMs - STALL_MS)
        this.#offsetMs = offsetMs;
      this.#entryMs = state.time;
    }
    const others = state
      .members()
      .flatMap(({ id, learner }) => (learner || id === member ? [] : id));
    const wall = this.#agreed.read(this.#clock.wallMs(), at, others);
    return wall === undefined ? undefined : { wall, steady: Math.floor(at + this.#offsetMs) };
  }
}
