import type { Matching } from '../local/pattern-table.ts';
import type { PushReply, StatusReply } from '../wire/reply.ts';
import type { Protocol, ReplyWriter } from '../wire/reply-writer.ts';

export type Message = PushReply | StatusReply | Matching;

interface Entry {
  readonly message: Message;
  readonly protocol: Protocol;
  readonly bytes: number;
  next: Entry | undefined;
}

/** Added to the size of each entry. */
const ENTRY_BYTES = 64;

/** Out-of-band messages that are not encoded yet, in order. */
export class MessageQueue {
  bytes = 0;
  #first: Entry | undefined;
  #last: Entry | undefined;

  get isEmpty(): boolean {
    return this.#first === undefined;
  }

  push(message: Message, protocol: Protocol, bytes: number): void {
    const entry = { message, protocol, bytes: bytes + ENTRY_BYTES, next: undefined };
    this.#link(entry, entry, entry.bytes);
  }

  /** Moves all messages of `other` to the end of this queue. */
  takeFrom(other: MessageQueue): void {
    if (other.#first === undefined) return;
    this.#link(other.#first, other.#last!, other.bytes);
    other.#first = other.#last = undefined;
    other.bytes = 0;
  }

  /** Encodes the first message, or takes one step of its matching. */
  writeNext(output: ReplyWriter): void {
    const { message, protocol, bytes, next } = this.#first!;
    if (message.kind !== 'matching') output.write(message, protocol);
    else {
      const { done, value } = message.steps.next();
      if (done !== true) {
        if (value !== undefined) output.write(value, protocol);
        return;
      }
    }
    this.bytes -= bytes;
    this.#first = next;
    if (next === undefined) this.#last = undefined;
  }

  #link(first: Entry, last: Entry, bytes: number): void {
    if (this.#last === undefined) this.#first = first;
    else this.#last.next = first;
    this.#last = last;
    this.bytes += bytes;
  }
}
