import type { Matching } from '../local/pattern-table.ts';
import type { PushReply, StatusReply } from '../wire/reply.ts';
import type { Protocol, ReplyWriter } from '../wire/reply-writer.ts';

export type Message = PushReply | StatusReply | Matching;

interface Entry {
  readonly message: Message;
  readonly protocol: Protocol;
  readonly bytes: number;
  /** How many of the connection's replies precede it. */
  readonly after: number;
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

  push(message: Message, protocol: Protocol, bytes: number, after = 0): void {
    const entry = { message, protocol, bytes: bytes + ENTRY_BYTES, after, next: undefined };
    this.#link(entry);
  }

  /** Moves the messages of `other` that are due once so many replies are written. */
  takeFrom(other: MessageQueue, replies = Number.POSITIVE_INFINITY): void {
    while (other.#first !== undefined && other.#first.after <= replies) this.#link(other.#shift());
  }

  /** Encodes the first message, or takes one step of its matching. */
  writeNext(output: ReplyWriter): void {
    const { message, protocol } = this.#first!;
    if (message.kind !== 'matching') output.write(message, protocol);
    else {
      const { done, value } = message.steps.next();
      if (done !== true) {
        if (value !== undefined) output.write(value, protocol);
        return;
      }
    }
    this.#shift();
  }

  #shift(): Entry {
    const entry = this.#first!;
    this.bytes -= entry.bytes;
    this.#first = entry.next;
    if (entry.next === undefined) this.#last = undefined;
    entry.next = undefined;
    return entry;
  }

  #link(entry: Entry): void {
    if (this.#last === undefined) this.#first = entry;
    else this.#last.next = entry;
    this.#last = entry;
    this.bytes += entry.bytes;
  }
}
