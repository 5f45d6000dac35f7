import type { MemberId } from '@lockstep/model';
import { NONE, withItem } from '@lockstep/model';
import type { Message, ReadContext, ReadState } from './contract.ts';
import type { Tracer } from './trace.ts';

/** Output gathered for the next `Ready`. Each list belongs to the driver once it is taken. */
export class Outbox {
  #messages: readonly Message[] = NONE;
  #promises: readonly Message[] = NONE;
  #readStates: readonly ReadState[] = NONE;
  #readsDropped: readonly ReadContext[] = NONE;
  #snapshotsNeeded: readonly MemberId[] = NONE;
  tracer: Tracer | undefined;

  /** For messages that promise nothing: may leave at once. */
  send(message: Message): void {
    this.tracer?.event('Send', message);
    this.#messages = withItem(this.#messages, message);
  }

  /** For messages that must hold after a crash: sent once all earlier writes are durable. */
  promise(message: Message): void {
    this.tracer?.event('Send', message);
    this.#promises = withItem(this.#promises, message);
  }

  readState(state: ReadState): void {
    this.#readStates = withItem(this.#readStates, state);
  }

  dropRead(context: ReadContext): void {
    this.#readsDropped = withItem(this.#readsDropped, context);
  }

  needSnapshot(id: MemberId): void {
    this.#snapshotsNeeded = withItem(this.#snapshotsNeeded, id);
  }

  get hasPromises(): boolean {
    return this.#promises.length > 0;
  }

  get empty(): boolean {
    return (
      this.#messages.length === 0 &&
      this.#promises.length === 0 &&
      this.#readStates.length === 0 &&
      this.#readsDropped.length === 0 &&
      this.#snapshotsNeeded.length === 0
    );
  }

  /** With no write in flight, promises can be sent at once. */
  releasePromises(): void {
    for (const message of this.takePromises()) this.#messages = withItem(this.#messages, message);
  }

  takePromises(): readonly Message[] {
    const taken = this.#promises;
    this.#promises = NONE;
    return taken;
  }

  takeMessages(): readonly Message[] {
    const taken = this.#messages;
    this.#messages = NONE;
    return taken;
  }

  takeReadStates(): readonly ReadState[] {
    const taken = this.#readStates;
    this.#readStates = NONE;
    return taken;
  }

  takeReadsDropped(): readonly ReadContext[] {
    const taken = this.#readsDropped;
    this.#readsDropped = NONE;
    return taken;
  }

  takeSnapshotsNeeded(): readonly MemberId[] {
    const taken = this.#snapshotsNeeded;
    this.#snapshotsNeeded = NONE;
    return taken;
  }
}
