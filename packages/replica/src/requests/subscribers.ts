import type { MemberId, Revision } from '@lockstep/model';
import { noteProgress, WORK } from '@lockstep/model';
import type { AppliedTransaction } from '@lockstep/state-machine';
import type { EventSink } from '../contract.ts';

const ignore = (): void => {};

/** A sink whose events no client ever waits for. It costs nothing for those that it leaves out. */
export const backgroundSink = (handlers: Partial<Omit<EventSink, 'idle'>>): EventSink =>
  Object.freeze({ transaction: ignore, skipped: ignore, ...handlers, idle: true });

function isAlwaysIdle(sink: EventSink): boolean {
  const idle = Object.getOwnPropertyDescriptor(sink, 'idle');
  return idle?.value === true && !idle.writable;
}

/**
 * The subscribers of the ordered event stream. Adding or removing a sink inside a callback takes
 * effect with the next event, so that each event reaches a fixed set of sinks.
 */
export class Subscribers {
  #sinks: readonly EventSink[] = [];
  #ofTransactions: readonly EventSink[] = [];
  #mayListen: readonly EventSink[] = [];

  add(sink: EventSink): () => void {
    this.#set([...this.#sinks, sink]);
    return () => this.#set(this.#sinks.filter((other) => other !== sink));
  }

  #set(sinks: readonly EventSink[]): void {
    this.#sinks = sinks;
    this.#ofTransactions = sinks.filter((sink) => sink.transaction !== ignore);
    this.#mayListen = sinks.filter((sink) => !isAlwaysIdle(sink));
  }

  /** True while a client waits for events here. */
  get listening(): boolean {
    for (const sink of this.#mayListen) if (sink.idle !== true) return true;
    return false;
  }

  transaction(transaction: AppliedTransaction): void {
    for (const sink of this.#ofTransactions) {
      noteProgress(WORK.visit * transaction.events.length);
      sink.transaction(transaction);
    }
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
