import { createRaft, EntryType, type Message, type Raft } from '@lockstep/raft';
import { MemoryLog } from '@lockstep/raft/testing';

interface Addition {
  readonly amount: number;
  /** Identifies the caller: the member that proposed it, and that member's request number. */
  readonly member: number;
  readonly request: number;
}

/**
 * One member of a replicated counter: the smallest driver of the Raft core. Its log is in memory,
 * so a member that stops must not come back. A real driver syncs `ready.append` to a disk.
 */
export class Counter {
  value = 0;
  readonly #id: number;
  readonly #raft: Raft;
  readonly #log: MemoryLog;
  readonly #send: (message: Message) => void;
  readonly #waiting = new Map<number, PromiseResolvers>();
  #requests = 0;

  constructor(id: number, voters: readonly number[], send: (message: Message) => void) {
    this.#id = id;
    this.#send = send;
    this.#log = new MemoryLog({
      voters,
      votersOutgoing: [],
      learners: [],
      learnersNext: [],
      autoLeave: false,
    });
    this.#raft = createRaft({ id, incarnation: 1, log: this.#log });
  }

  get isLeader(): boolean {
    return this.#raft.role === 'leader';
  }

  tick(): void {
    this.#raft.tick();
    this.#work();
  }

  receive(message: Message): void {
    this.#raft.step(message);
    this.#work();
  }

  /** Resolves to the new value once a majority has the addition. Only the leader accepts one. */
  add(amount: number): Promise<number> {
    return new Promise((resolve, reject) => {
      const addition: Addition = { amount, member: this.#id, request: ++this.#requests };
      const result = this.#raft.propose([Buffer.from(JSON.stringify(addition))]);
      if (result !== 'ok') throw new Error(result);
      this.#waiting.set(addition.request, { resolve, reject });
      this.#work();
    });
  }

  /** Does what the core asks for, in the order that its contract requires. */
  #work(): void {
    const raft = this.#raft;
    while (raft.hasReady()) {
      const { messages, append, committed } = raft.ready();
      for (const message of messages) this.#send(message);
      if (append !== undefined) {
        this.#log.write(append);
        raft.appendDone(append.sequence);
        // Votes and acknowledgements leave only after the write that they promise.
        for (const message of append.after) {
          if (message.to === this.#id) raft.step(message);
          else this.#send(message);
        }
      }
      for (const entry of committed) {
        if (entry.type === EntryType.Normal) this.#apply(entry.data);
        raft.appliedTo(entry.index);
      }
    }
    if (this.isLeader) return;
    for (const { reject } of this.#waiting.values()) {
      reject(new Error('leadership was lost; the addition may or may not be applied'));
    }
    this.#waiting.clear();
  }

  #apply(data: Uint8Array): void {
    const { amount, member, request } = JSON.parse(Buffer.from(data).toString()) as Addition;
    this.value += amount;
    if (member !== this.#id) return;
    this.#waiting.get(request)?.resolve(this.value);
    this.#waiting.delete(request);
  }
}

interface PromiseResolvers {
  resolve(value: number): void;
  reject(error: Error): void;
}
