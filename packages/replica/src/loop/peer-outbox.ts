import type { MemberId, Network } from '@lockstep/model';
import { NONE, withItem } from '@lockstep/model';
import { encodeFrame, type PeerMessage } from '@lockstep/transport';

/** A frame counts only when it is whole, so a catch-up is cut into frames of about this size. */
const FRAME_BYTES = 256 * 1024;

/** How many of the messages go into the next frame. */
function frameLength(messages: readonly PeerMessage[]): number {
  if (messages.length === 1) return 1;
  let bytes = 0;
  for (let at = 0; at < messages.length; at++) {
    const message = messages[at]!;
    if (message.kind !== 'append') continue;
    if (bytes >= FRAME_BYTES) return at;
    for (const { data } of message.entries) bytes += data.length;
  }
  return messages.length;
}

interface OutboxHost {
  /** The clock sample for the head of a frame, if one is due. */
  sample(to: MemberId, nowMs: number): PeerMessage | undefined;
  /** A frame was not sent. */
  dropped(to: MemberId): void;
}

interface Unsent {
  readonly to: MemberId;
  messages: readonly PeerMessage[];
}

/** Collects an iteration's messages, and sends them usually as one frame per peer. */
export class PeerOutbox {
  readonly #network: Network;
  readonly #host: OutboxHost;
  readonly #peers: Unsent[] = [];
  readonly #gossip = new Map<string, Uint8Array>();

  constructor(network: Network, host: OutboxHost) {
    this.#network = network;
    this.#host = host;
  }

  add(to: MemberId, message: PeerMessage): void {
    const unsent = this.#unsentTo(to);
    unsent.messages = withItem(unsent.messages, message);
  }

  /** Puts a message at the head of this iteration's frame. */
  addFirst(to: MemberId, message: PeerMessage): void {
    const unsent = this.#unsentTo(to);
    unsent.messages = [message, ...unsent.messages];
  }

  #unsentTo(to: MemberId): Unsent {
    const peers = this.#peers;
    let at = 0;
    while (at < peers.length && peers[at]!.to !== to) at++;
    if (at === peers.length) peers.push({ to, messages: NONE });
    return peers[at]!;
  }

  /** Goes to every connected member, and replaces an unsent payload of the same topic. */
  gossip(topic: string, payload: Uint8Array): void {
    this.#gossip.set(topic, payload);
  }

  get hasGossip(): boolean {
    return this.#gossip.size > 0;
  }

  addGossip(linked: Iterable<MemberId>): void {
    for (const to of linked) {
      for (const [topic, payload] of this.#gossip) this.add(to, { kind: 'gossip', topic, payload });
    }
    this.#gossip.clear();
  }

  /** Sends everything. Nothing is kept, because Raft resends. */
  flush(nowMs: number): void {
    for (let at = 0; at < this.#peers.length; at++) {
      const unsent = this.#peers[at]!;
      const { to, messages } = unsent;
      if (messages.length === 0) continue;
      unsent.messages = NONE;
      const sample = this.#host.sample(to, nowMs);
      const isSent = this.#send(to, sample === undefined ? messages : [sample, ...messages]);
      if (!isSent) this.#host.dropped(to);
    }
  }

  #send(to: MemberId, messages: readonly PeerMessage[]): boolean {
    let rest = messages;
    for (let count = frameLength(rest); count < rest.length; count = frameLength(rest)) {
      if (!this.#network.send(to, encodeFrame(rest.slice(0, count)))) return false;
      rest = rest.slice(count);
    }
    return this.#network.send(to, encodeFrame(rest));
  }
}
