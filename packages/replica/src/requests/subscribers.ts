import type { MemberId, Revision } from '@lockstep/model';
import type { AppliedTransaction } from '@lockstep/state-machine';
import type { EventSink } from '../contract.ts';

/**
 * The subscribers of the ordered event stream. Adding or removing a sink inside a callback takes
 * effect with the next event, so that each event reaches a fixed set of sinks.
 */
export class Subscribers {
  #sinks: readonly EventSink[] = [];

  add(sink: EventSink): () => void {
    this.#sinks = [...this.#sinks, sink];
    return () => {
      this.#sinks = this.#sinks.filter((other) => other !== sink);
    };
  }

  /** True while a client waits for events here. */
  get listening(): boolean {
    for (const sink of this.#sinks) if (sink.idle !== true) return true;
    return false;
  }

  transaction(transaction: AppliedTransaction): void {
    for (const sink of this.#sinks) sink.transaction(transaction);
  }

  skipped(from: Revision, to: Revision): void {
    for (const sink of this.#sinks) sink.skipped(from, to);
  }

  gossip(from: MemberId, topic: string, payload: Uint8Array): void {
    for (const sink of this.#sinks) sink.gossip?.(from, topic, payload);
  }

  changed(): void {
    for (const sink of this.#sinks) sink.changed?.();
  }
}
