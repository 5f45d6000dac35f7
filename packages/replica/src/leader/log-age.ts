import { BinaryReader, BinaryWriter, type MemberId, probe } from '@lockstep/model';
import type { Consensus, Host, Peers } from '../host.ts';
import type { RunQueue } from '../requests/run-queue.ts';

/** Name of the gossip that reports when a log last grew. Older versions ignore it. */
const LOG_AGE = ':log-age';
/** The last index, its term, and the age in milliseconds. */
const PAYLOAD_BYTES = 3 * 8;

interface LogAgeHost extends Pick<Host, 'nowMs'>, Pick<Consensus, 'engine'>, Pick<Peers, 'outbox'> {
  /** Set during a repair. The engine then knows only the entries before the damage. */
  readonly pausedFor: object | undefined;
}

/**
 * A restarted member must assume that its log grew until its start. If it then led, all requests
 * that had waited for a leader would be late. A peer that holds the same entries knows their age.
 */
export class LogAge {
  readonly #host: LogAgeHost;
  readonly #queue: RunQueue;

  constructor(host: LogAgeHost, queue: RunQueue) {
    this.#host = host;
    this.#queue = queue;
  }

  linkUp(peer: MemberId): void {
    const { engine, outbox, nowMs } = this.#host;
    const { lastIndex, lastTerm } = engine.status();
    if (lastTerm === undefined) return;
    const writer = new BinaryWriter(PAYLOAD_BYTES).f64(lastIndex).f64(lastTerm);
    const payload = writer.f64(nowMs - this.#queue.frontierMs).take();
    outbox.add(peer, { kind: 'gossip', door: LOG_AGE, payload });
  }

  /** False when the gossip is for another part of the member. A delay only shortens the age. */
  received(name: string, payload: Uint8Array): boolean {
    if (name !== LOG_AGE) return false;
    if (payload.length !== PAYLOAD_BYTES || this.#host.pausedFor !== undefined) return true;
    const reader = new BinaryReader(payload);
    const [index, term, ageMs] = [reader.f64(), reader.f64(), reader.f64()];
    const { engine, nowMs } = this.#host;
    const { lastIndex, lastTerm } = engine.status();
    if (term === lastTerm && index >= lastIndex && ageMs > 0) {
      probe('peer knows the age of the log');
      this.#queue.notServedAfter(nowMs - ageMs);
    }
    return true;
  }
}
