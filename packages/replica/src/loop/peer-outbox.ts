import type { MemberId, Network } from '@lockstep/model';
import { encodeFrame, type PeerMessage } from '@lockstep/transport';

/** A frame counts only when it is whole, so a catch-up is cut into frames of about this size. */
const FRAME_BYTES = 256 * 1024;

/** How many of the messages go into the next frame. */
function frameLength(messages: readonly PeerMessage[]): number {
  let bytes = 0;
  for (let at = 0; at < messages.length; at++) {
    const message = messages[at]!;
    if (message.kind !== 'append') continue;
    if (bytes >= FRAME_BYTES) return at;
    for (const { data } of message.entries) bytes += data.length;
  }
  return messages.length;
}

/** Collects an iteration's messages, and sends them usually as one frame per peer. */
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
      let sent = true;
      while (sent && queue.length > 0) {
        sent = this.#network.send(to, encodeFrame(queue.splice(0, frameLength(queue))));
      }
      queue.length = 0;
      if (!sent) dropped(to);
    }
  }
}
