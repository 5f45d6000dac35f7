import { TimeSlicer } from '@lockstep/listener';
import type { Clock, LockstepError, Random, Scheduler, Sliced, Timer } from '@lockstep/model';
import { hasJoined, type Replica, readIndex } from '@lockstep/replica';
import type { AnyKeyspace, AppliedTransaction, StateView } from '@lockstep/state-machine';
import type { Indexes } from '../state/indexes.ts';
import { ENTRIES, RESTORES, SESSIONS } from '../state/keyspaces.ts';
import { type Call, type Reply, textReply } from '../wire/call.ts';
import { failureReply } from '../wire/errors.ts';
import type { ReadOptions } from '../wire/read-options.ts';
import { LeaderContact } from './leader-contact.ts';
import { type Watch, WatchIndex } from './watch-index.ts';

export const QUERIES_MAX = 50_000;
const QUORUM_CHECK_MS = 1000;
/** Spreads the timeouts of clients that began together. */
const JITTER = 1 / 16;

const TOO_MANY = textReply(
  429,
  `This member has ${QUERIES_MAX} blocking queries open. Retry later, or use another member.`,
);

export interface Ports {
  readonly clock: Clock;
  readonly random: Random;
  readonly scheduler: Scheduler;
}

/** A read that can wait for a change of its result. */
export interface Read extends Watch {
  /** ENTRIES or SESSIONS. */
  readonly keyspace: AnyKeyspace;
  indexes(state: StateView): Indexes;
  answer(state: StateView, headers: readonly string[]): Reply;
  /** Called each time the read begins to wait. */
  waits?(): void;
}

interface Waiting extends Watch {
  readonly call: Call;
  readonly read: Read;
  readonly options: ReadOptions;
  readonly timer: Timer;
}

/** Answers reads, at once or when their result has changed. */
export class BlockingQueries {
  readonly contact: LeaderContact;
  readonly #replica: Replica;
  readonly #ports: Ports;
  readonly #slicer: TimeSlicer;
  readonly #open = new Set<Waiting>();
  /** The queries in `#open` that no change has woken. */
  readonly #asleep = new Map<AnyKeyspace, WatchIndex<Waiting>>([
    [ENTRIES, new WatchIndex()],
    [SESSIONS, new WatchIndex()],
  ]);
  readonly #woken = new Set<Waiting>();
  readonly #unsubscribe: () => void;
  #isWaking = false;
  #isCheckingQuorum = false;
  #quorumTimer: Timer | undefined;
  #isDraining = false;

  constructor(replica: Replica, ports: Ports) {
    this.#replica = replica;
    this.#ports = ports;
    this.#slicer = new TimeSlicer(ports);
    this.contact = new LeaderContact(replica, ports.clock);
    const open = this.#open;
    this.#unsubscribe = replica.subscribe({
      get idle() {
        return open.size === 0;
      },
      transaction: (transaction) => this.#applied(transaction),
      skipped: () => this.#open.forEach(this.#wake),
      changed: () => this.contact.update(),
    });
  }

  get size(): number {
    return this.#open.size;
  }

  /** Calls `then` once the state is new enough for the read, or fails the call. */
  whenCurrent(call: Call, { consistency }: ReadOptions, then: () => void): void {
    if (consistency === 'stale') this.#replica.attend?.();
    if (consistency === 'stale' && hasJoined(this.#replica)) then();
    else
      readIndex(this.#replica, { reached: then, failed: (why) => call.reply(failureReply(why)) });
  }

  serve(call: Call, options: ReadOptions, read: Read): void {
    this.whenCurrent(call, options, () => {
      if (call.isAbandoned) return;
      const indexes = read.indexes(this.#replica.state);
      if (this.#isDraining || isNews(this.#replica.state, indexes, options))
        this.#answer(call, read, options, indexes);
      else if (this.#open.size >= QUERIES_MAX) call.reply(TOO_MANY);
      else this.#begin(call, options, read);
    });
  }

  /** Answers every query now. An early answer is allowed, and its client asks again. */
  drain(): void {
    this.#isDraining = true;
    for (const query of this.#open) this.#timeOut(query);
  }

  close(): void {
    this.#unsubscribe();
    this.#quorumTimer?.cancel();
    for (const query of this.#open) this.#end(query);
  }

  #answer(call: Call, read: Read, { consistency }: ReadOptions, { index }: Indexes): void {
    const headers = ['X-Consul-Index', String(index), ...this.contact.headers(consistency)];
    call.reply(read.answer(this.#replica.state, headers));
  }

  #begin(call: Call, options: ReadOptions, read: Read): void {
    const { clock, random } = this.#ports;
    const waitMs = options.waitMs * (1 + (JITTER * random.u32()) / 2 ** 32);
    const timer = clock.setTimer(waitMs, () => this.#timeOut(query));
    const query: Waiting = { key: read.key, isPrefix: read.isPrefix, call, read, options, timer };
    call.onAbandoned = () => this.#end(query);
    this.#open.add(query);
    this.#sleep(query);
    this.#checkQuorumLater();
  }

  #sleep(query: Waiting): void {
    this.#asleep.get(query.read.keyspace)!.add(query);
    query.read.waits?.();
  }

  #end(query: Waiting): void {
    query.timer.cancel();
    this.#open.delete(query);
    this.#woken.delete(query);
    this.#asleep.get(query.read.keyspace)!.delete(query);
  }

  /** A timeout needs a quorum too, or a client with short waits would never notice its loss. */
  #timeOut(query: Waiting): void {
    this.#end(query);
    const answer = (): void => this.#slicer.run(this.#answerNow(query), () => {});
    if (this.#isDraining) answer();
    else this.whenCurrent(query.call, query.options, answer);
  }

  *#answerNow({ call, read, options }: Waiting): Sliced<void> {
    yield;
    if (!call.isAbandoned) this.#answer(call, read, options, read.indexes(this.#replica.state));
  }

  #applied({ events }: AppliedTransaction): void {
    if (this.#open.size === 0) return;
    for (const event of events) {
      if (event.kind === 'change') this.#asleep.get(event.keyspace)?.each(event.key, this.#wake);
    }
  }

  /** Replies are sent later, so that apply does not wait for them. */
  readonly #wake = (query: Waiting): void => {
    this.#asleep.get(query.read.keyspace)!.delete(query);
    this.#woken.add(query);
    if (this.#isWaking) return;
    this.#isWaking = true;
    this.#ports.scheduler.post(() => this.#slicer.run(this.#answerWoken(), () => {}));
  };

  *#answerWoken(): Sliced<void> {
    this.#isWaking = false;
    for (const query of [...this.#woken]) {
      if (!this.#woken.delete(query)) continue;
      const { call, read, options } = query;
      const indexes = read.indexes(this.#replica.state);
      if (isNews(this.#replica.state, indexes, options)) {
        this.#end(query);
        this.#answer(call, read, options, indexes);
      } else this.#sleep(query);
      yield;
    }
  }

  /** The holder of a Go lock learns only from its open query that it may have lost the lock. */
  #checkQuorumLater(): void {
    if (this.#isCheckingQuorum || this.#open.size === 0) return;
    this.#isCheckingQuorum = true;
    const checked = (error?: LockstepError): void => {
      this.#isCheckingQuorum = false;
      if (error !== undefined) this.#failUnlessStale(failureReply(error));
      this.#checkQuorumLater();
    };
    this.#quorumTimer = this.#ports.clock.setTimer(QUORUM_CHECK_MS, () =>
      readIndex(this.#replica, { reached: () => checked(), failed: checked }),
    );
  }

  #failUnlessStale(reply: Reply): void {
    for (const query of this.#open) {
      if (query.options.consistency === 'stale') continue;
      this.#end(query);
      query.call.reply(reply);
    }
  }
}

function isNews(state: StateView, { index, changedAt }: Indexes, options: ReadOptions): boolean {
  // Clients that have seen nothing yet send the index 1.
  if (options.index <= 1) return index > options.index;
  // A restore has dropped whatever the client saw after the backup.
  if (options.index < state.lastRevision(RESTORES)) return index !== options.index;
  return changedAt > options.index;
}
