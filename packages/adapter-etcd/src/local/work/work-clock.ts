// The two clocks of the controller, as one member knows them.
import { AgreedClock, type Now } from '@lockstep/controller';
import { type Clock, type MemberId, utf8Bytes, utf8Text } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';

const TOPIC = 'wall-clock';

export class WorkClock {
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #agreed = new AgreedClock();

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
    const { state, member, clusterTime } = this.#replica;
    const at = this.#clock.monotonicMs();
    const others = state
      .members()
      .flatMap(({ id, learner }) => (learner || id === member ? [] : id));
    const wall = this.#agreed.read(this.#clock.wallMs(), at, others);
    return wall === undefined ? undefined : { wall, steady: clusterTime };
  }
}
