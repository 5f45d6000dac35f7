import { type Index, invariant, type MemberId } from '@lockstep/model';
import { isAutoLeave, leaveAfter, withoutOutgoing } from './auto-leave.ts';
import {
  type AppendTask,
  type Configuration,
  type Entry,
  EntryType,
  type Message,
  type Raft,
  type Ready,
} from './contract.ts';
import { type RaftOptions, withDefaults } from './options.ts';
import { createRaft } from './raft.ts';
import { RULES } from './rules.ts';

/** The network, disk and state machine of a `RaftDriver`. A `done` may be called at once. */
export interface DriverHost {
  /** Sends to another member. The message may be lost. */
  send(message: Message): void;
  /** Writes to the log. Calls `done` once this task and all earlier ones are durable. */
  store(task: AppendTask, done: () => void): void;
  /** Applies a proposal, or the data of `termStart` if there is any, before it returns. */
  apply(entry: Entry): void;
  /** Applies a configuration entry. Undefined refuses it. All members must decide alike. */
  changeMembers?(entry: Entry): Configuration | undefined;
  /** The driver has left a joint configuration that had `autoLeave`. */
  leftJoint?(entry: Entry, configuration: Configuration): void;
  /** Sends the state to a member that needs compacted entries. */
  sendSnapshot?(to: MemberId, done: (hasArrived: boolean) => void): void;
}

interface Read {
  /** Undefined until the leader has confirmed the read. */
  index?: Index;
  readonly done: (isCurrent: boolean) => void;
}

/** Does the work of each `Ready` in the order that Raft's safety depends on. */
export class RaftDriver {
  /** Call `flush` after its methods. The driver owns `ready` and `readIndex`. */
  readonly raft: Raft;
  readonly #options: RaftOptions;
  readonly #host: DriverHost;
  readonly #newReads: Read[] = [];
  readonly #reads = new Map<number, Read>();
  /** The sequences of the tasks that wait for a sync, oldest first. */
  readonly #unsynced: number[] = [];
  #readCounter = 0;
  #state: 'idle' | 'flushing' | 'failed' = 'idle';

  constructor(options: RaftOptions, host: DriverHost) {
    this.raft = createRaft(options);
    invariant(options.isIdle === undefined, 'isIdle needs a timer: use it with createRaft');
    for (const name of ['send', 'store', 'apply'] as const) {
      invariant(typeof host?.[name] === 'function', `the host needs the function ${name}`);
    }
    leaveAfter(withDefaults(options).electionTicks, this.raft);
    this.#options = options;
    this.#host = host;
  }

  /** Does all pending work. Proposals and reads since the last call share messages and a sync. */
  flush(): void {
    invariant(this.#state !== 'failed', 'an earlier flush threw: restart the member from its log');
    // Called from one of the host's functions. The running loop will find the new work.
    if (this.#state === 'flushing') return;
    this.#state = 'flushing';
    try {
      this.#beginReads();
      do {
        while (this.raft.hasReady()) this.#work(this.raft.ready());
        this.#finishReads();
      } while (this.raft.hasReady());
      this.#state = 'idle';
    } catch (error) {
      // The rest of that `Ready` is lost, so continuing could skip committed entries.
      this.#state = 'failed';
      throw error;
    }
  }

  /**
   * Calls `done(true)` once the state has every write that was committed before this call, or
   * `done(false)` if no leader confirmed that. The read begins with the next `flush`.
   */
  read(done: (isCurrent: boolean) => void): void {
    this.#newReads.push({ done });
  }

  /** Runs once per flush, so that a `done` that retries without a leader cannot loop for ever. */
  #beginReads(): void {
    const { id, incarnation } = this.#options;
    for (const read of this.#newReads.splice(0)) {
      const counter = ++this.#readCounter;
      this.#reads.set(counter, read);
      this.raft.readIndex({ member: id, incarnation, counter });
    }
  }

  #work(ready: Ready): void {
    const { append } = ready;
    for (const message of ready.messages) this.#host.send(message);
    if (append !== undefined) {
      if (append.mustSync) this.#unsynced.push(append.sequence);
      this.#host.store(append, () => this.#stored(append));
    }
    if (ready.committed.length > 0) {
      // On a synchronous network, a snapshot can arrive during `send`.
      const { applied } = this.raft.status();
      for (const entry of ready.committed) if (entry.index > applied) this.#apply(entry);
    }
    for (const to of ready.snapshotsNeeded) this.#sendSnapshot(to);
    this.#updateReads(ready);
  }

  #stored({ sequence, entries, after }: AppendTask): void {
    const oldest = this.#unsynced[0] ?? sequence;
    invariant(
      oldest >= sequence,
      () => `task ${sequence} is done before ${oldest}: ${RULES.storeInOrder}`,
    );
    if (oldest === sequence) this.#unsynced.shift();
    const last = entries.at(-1);
    // A later task that shares this write may already have replaced the entry.
    if (last !== undefined && this.#unsynced.length === 0) {
      const { log } = this.#options;
      invariant(
        log.lastIndex() >= last.index,
        () => `the log lacks entry ${last.index}: ${RULES.storeFirst}`,
      );
    }
    this.raft.appendDone(sequence);
    for (const message of after) {
      if (message.to === this.#options.id) this.raft.step(message);
      else this.#host.send(message);
    }
    this.flush();
  }

  #apply(entry: Entry): void {
    if (entry.type === EntryType.Configuration && isAutoLeave(entry)) {
      const configuration = withoutOutgoing(this.raft.status().configuration);
      this.raft.applyConfiguration({ configuration });
      this.#host.leftJoint?.(entry, configuration);
    } else if (entry.type === EntryType.Configuration) {
      invariant(this.#host.changeMembers, 'a host that changes members needs changeMembers');
      const configuration = this.#host.changeMembers(entry);
      this.raft.applyConfiguration(configuration && { configuration });
    } else if (entry.type === EntryType.Normal || entry.data.length > 0) {
      const result = this.#host.apply(entry) as { then?: unknown } | undefined;
      invariant(result?.then === undefined, 'apply must be synchronous, but returned a promise');
    }
    this.raft.appliedTo(entry.index);
  }

  #sendSnapshot(to: MemberId): void {
    invariant(this.#host.sendSnapshot, 'a host that compacts its log needs sendSnapshot');
    this.#host.sendSnapshot(to, (hasArrived) => {
      this.raft.reportSnapshot(to, hasArrived);
      this.flush();
    });
  }

  #updateReads({ readStates, readsDropped, soft }: Ready): void {
    for (const { context, index } of readStates) this.#readOf(context.counter).index = index;
    for (const { counter } of readsDropped) this.#endRead(counter, false);
    if (soft === undefined) return;
    // The leader has changed or is lost, so the entries that these reads wait for may never come.
    for (const [counter, { index }] of this.#reads) {
      if (index !== undefined && index > this.raft.commit) this.#endRead(counter, false);
    }
  }

  #finishReads(): void {
    if (this.#reads.size === 0) return;
    const { applied } = this.raft.status();
    for (const [counter, { index }] of this.#reads) {
      if (index !== undefined && index <= applied) this.#endRead(counter, true);
    }
  }

  #endRead(counter: number, isCurrent: boolean): void {
    const { done } = this.#readOf(counter);
    this.#reads.delete(counter);
    done(isCurrent);
  }

  #readOf(counter: number): Read {
    const read = this.#reads.get(counter);
    invariant(read, 'with a RaftDriver, call its read instead of readIndex');
    return read;
  }
}
