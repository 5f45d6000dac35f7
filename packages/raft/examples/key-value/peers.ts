// Sends Raft's messages and snapshots to other members, as HTTP requests.
import { serialize } from 'node:v8';
import type { Message } from '@lockstep/raft';
import type { Snapshot } from './snapshot.ts';

export interface Sender {
  readonly cluster: string;
  readonly id: number;
  /** A member that lags may have to answer a leader of which it has not heard yet. */
  readonly address: string;
}

export interface Packet {
  readonly sender: Sender;
  readonly messages: readonly Message[];
  readonly snapshot?: Snapshot;
}

const TIMEOUT_MS = 5000;
const QUEUE_MAX = 1000;

export class Peers {
  readonly #sender: Sender;
  /** By address: the messages that wait for the request in flight. */
  readonly #queues = new Map<string, Message[]>();

  constructor(sender: Sender) {
    this.#sender = sender;
  }

  /** Raft repeats what is lost, so a full queue or a failed request only drops messages. */
  send(address: string, message: Message): void {
    const queue = this.#queues.get(address);
    if (queue === undefined) void this.#drain(address, [message]);
    else if (queue.length < QUEUE_MAX) queue.push(message);
  }

  /** Encodes the snapshot before it returns, so the state may change meanwhile. */
  sendSnapshot(address: string, snapshot: Snapshot): Promise<boolean> {
    return post(address, { sender: this.#sender, messages: [], snapshot });
  }

  async #drain(address: string, queue: Message[]): Promise<void> {
    this.#queues.set(address, queue);
    while (queue.length > 0)
      await post(address, { sender: this.#sender, messages: queue.splice(0) });
    this.#queues.delete(address);
  }
}

async function post(address: string, packet: Packet): Promise<boolean> {
  const body = new Uint8Array(serialize(packet));
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  try {
    const response = await fetch(`http://${address}/raft`, { method: 'POST', body, signal });
    await response.text();
    return response.ok;
  } catch {
    return false;
  }
}
