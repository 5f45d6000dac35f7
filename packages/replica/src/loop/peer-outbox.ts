import type { MemberId, Network } from '@lockstep/model';
import { encodeFrame, type PeerMessage } from '@lockstep/transport';

/** Collects an iteration's messages, and sends them as one frame per peer. */
export class PeerOutbox {
  readonly #network: Network;
  readonly #queues = new Map<MemberId, PeerMessage[]>();
  readonly #gossip = new Map<string, Uint8Array>();

  constructor(network: Network) {
    this.#network = network;
  }

  add(to: MemberId, message: PeerMessage): void {
    const queue = this.#queues.get(to);
    if (queue === undefined) this.#queues.set(to, [message]);
    else queue.push(message);
  }

  /** Puts a message at the head of this iteration's frame. */
  addFirst(to: MemberId, message: PeerMessage): void {
    const queue = this.#queues.get(to);
    if (queue === undefined) this.#queues.set(to, [message]);
    else queue.unshift(message);
  }

  /** Goes to every connected member, and replaces an unsent payload of the same topic. */
  gossip(topic: string, payload: Uint8Array): void {
    this.#gossip.set(topic, payload);
  }

  addGossip(linked: Iterable<MemberId>): void {
    if (this.#gossip.size === 0) return;
    for (const to of linked) {
      for (const [topic, payload] of this.#gossip)
        this.add(to, { kind: 'gossip', door: topic, payload });
    }
    this.#gossip.clear();
  }

  /**
   * Sends everything. `before` may add a clock sample, and `dropped` reports a frame that was not
   * sent. Nothing is kept, because Raft resends.
   */
  flush(before: (to: MemberId) => PeerMessage | undefined, dropped: (to: MemberId) => void): void {
    for (const [to, queue] of this.#queues) {
      if (queue.length === 0) continue;
      const sample = before(to);
      if (sample !== undefined) queue.unshift(sample);
      const sent = this.#network.send(to, encodeFrame(queue));
      queue.length = 0;
      if (!sent) dropped(to);
    }
  }
}
