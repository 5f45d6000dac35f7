import type { Weather } from './weather.ts';
import type { World } from './world.ts';

type Channel = 'control' | 'bulk';

/** The channels take turns of this many bytes. */
const PACKET_BYTES = 1460;

export interface Passage {
  leftBytes: number;
  /** A part of the frame has passed, but not its end. */
  advanced(): void;
  passed(): void;
}

/** The bandwidth of one direction of a link. Its two channels share it, as TCP connections do. */
export class Bottleneck {
  readonly #world: World;
  readonly #weather: Weather;
  readonly #queues: Record<Channel, Passage[]> = { control: [], bulk: [] };
  #isBusy = false;

  constructor(world: World, weather: Weather) {
    this.#world = world;
    this.#weather = weather;
  }

  /** A frame need not `enter`: the bandwidth is unlimited, and nothing is ahead of it. */
  get isOpen(): boolean {
    return this.#weather.bytesPerMs === 0 && !this.#isBusy;
  }

  enter(channel: Channel, passage: Passage): void {
    this.#queues[channel].push(passage);
    if (!this.#isBusy) this.#turn(channel, PACKET_BYTES);
  }

  #turn(channel: Channel, roomBytes: number): void {
    const queue = this.#queues[channel];
    const other = channel === 'bulk' ? 'control' : 'bulk';
    const passage = queue[0];
    this.#isBusy = passage !== undefined || this.#queues[other].length > 0;
    if (passage === undefined || roomBytes === 0) {
      if (this.#isBusy) this.#turn(other, PACKET_BYTES);
      return;
    }
    const { bytesPerMs } = this.#weather;
    const bytes = Math.min(passage.leftBytes, roomBytes);
    this.#world.after(bytesPerMs > 0 ? (bytes / bytesPerMs) * 1000 : 0, undefined, 'packet', () => {
      passage.leftBytes -= bytes;
      if (passage.leftBytes > 0) passage.advanced();
      else queue.shift()!.passed();
      this.#turn(channel, roomBytes - bytes);
    });
  }
}
