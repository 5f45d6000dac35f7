import { entryStamps, type Index, type MemberId, NO_MEMBER, Queue } from '@lockstep/model';
import type { AppendTask, Ready } from '@lockstep/raft';
import type { Replica, ReplicaObserver } from '../contract.ts';
import type { Consensus, Data, Host, Peers } from '../host.ts';

/** Interval for checking followers, and the tick delay that counts as a pause. */
const LOOK_MS = 100;

interface Batch {
  /** Its last index, or the sequence of its append task. */
  readonly end: Index;
  readonly entries: number;
  readonly atMs: number;
}

type MeterHost = Host & Consensus & Pick<Peers, 'linkOf'> & Pick<Data, 'machine'>;

/** Measures batches as they pass through the loop. Exists only if there is an observer. */
export class Meter {
  readonly #host: MeterHost;
  readonly #replica: Replica;
  readonly #observer: ReplicaObserver;
  readonly #proposed = new Queue<Batch>();
  readonly #logging = new Queue<Batch>();
  readonly #applying = new Queue<Batch & { readonly wallMs: number }>();
  /** The connection on which each follower last began to replicate in this term. */
  readonly #fed = new Map<MemberId, number>();
  #term = 0;
  #following: { readonly link: number; readonly sinceMs: number; asked: boolean } | undefined;
  #iterationMs = Number.POSITIVE_INFINITY;
  #lookMs = 0;
  /** The wall clock minus the monotonic clock, as of the last look. */
  #wallOffsetMs: number;

  constructor(host: MeterHost, replica: Replica, observer: ReplicaObserver) {
    this.#host = host;
    this.#replica = replica;
    this.#observer = observer;
    this.#wallOffsetMs = host.options.clock.wallMs() - host.nowMs;
  }

  /** Measures a Ready of the iteration that began at `iterationMs`. */
  work({ append, committed }: Ready, iterationMs: number): void {
    this.#enterTerm();
    if (append !== undefined && append.entries.length > 0) this.#appending(append, iterationMs);
    // Replay of the local log is not replication.
    if (committed.length === 0 || !this.#replica.serving) return;
    const wallMs = entryStamps(committed[0]!.data).wall;
    const entries = committed.length;
    this.#applying.push({ end: committed.at(-1)!.index, entries, atMs: iterationMs, wallMs });
    this.#observer.committed(entries, this.#host.leads);
  }

  #appending({ entries: all, sequence }: AppendTask, iterationMs: number): void {
    const { leads } = this.#host;
    const atMs = leads ? this.#host.nowMs : iterationMs;
    const entries = all.length;
    this.#logging.push({ end: sequence, entries, atMs });
    if (leads) {
      this.#proposed.push({ end: all.at(-1)!.index, entries, atMs });
      this.#observer.proposed(entries, atMs - iterationMs);
    } else this.#observer.received(entries, this.#ageOf(entryStamps(all[0]!.data).wall, atMs));
  }

  logged(sequence: number, nowMs: number): void {
    while (isDue(this.#logging, sequence)) {
      const { entries, atMs } = this.#logging.shift()!;
      this.#observer.logged(entries, nowMs - atMs);
    }
  }

  streaming(to: MemberId): void {
    this.#fed.set(to, this.#host.linkOf(to));
    this.#observer.fed('state');
  }

  afterIteration(nowMs: number): void {
    const { engine, machine, settings } = this.#host;
    this.#enterTerm();
    while (isDue(this.#proposed, engine.commit)) {
      const { entries, atMs } = this.#proposed.shift()!;
      this.#observer.settled(entries, nowMs - atMs);
    }
    while (isDue(this.#applying, machine.appliedIndex)) {
      const { atMs, wallMs } = this.#applying.shift()!;
      this.#observer.applied(nowMs - atMs, this.#ageOf(wallMs, nowMs));
    }
    const lateMs = nowMs - this.#iterationMs - settings.tickMs;
    if (lateMs >= LOOK_MS) this.#observer.paused(lateMs);
    this.#iterationMs = nowMs;
    this.#follow(nowMs);
    if (nowMs < this.#lookMs) return;
    this.#lookMs = nowMs + LOOK_MS;
    this.#wallOffsetMs = this.#host.options.clock.wallMs() - this.#host.nowMs;
    if (this.#host.leads) this.#lookAtFollowers();
    else this.#askLeader();
  }

  #enterTerm(): void {
    const { term } = this.#host.engine;
    if (term === this.#term) return;
    this.#term = term;
    while (this.#proposed.length > 0) {
      this.#observer.settled(this.#proposed.shift()!.entries, undefined);
    }
    this.#fed.clear();
    this.#following = undefined;
  }

  #lookAtFollowers(): void {
    for (const { id, state } of this.#host.engine.status().peers) {
      const link = this.#host.linkOf(id);
      if (state !== 'replicate' || link === 0 || this.#fed.get(id) === link) continue;
      this.#fed.set(id, link);
      this.#observer.fed('log');
    }
  }

  #follow(nowMs: number): void {
    const { leader } = this.#host.engine;
    const link = leader === NO_MEMBER ? 0 : this.#host.linkOf(leader);
    if (link === (this.#following?.link ?? 0)) return;
    this.#following = link === 0 ? undefined : { link, sinceMs: nowMs, asked: false };
    this.#askLeader();
  }

  /** Measures the time to catch up. A read index shows when the leader's commits are applied. */
  #askLeader(): void {
    const following = this.#following;
    if (following === undefined || following.asked) return;
    following.asked = true;
    this.#replica.readIndex({
      reached: () => {
        if (this.#following !== following) return;
        const { nowMs, configuration, settings } = this.#host;
        const votes = configuration.voters.includes(settings.member);
        this.#observer.caughtUp(nowMs - following.sinceMs, votes);
      },
      failed: () => {
        following.asked = false;
      },
    });
  }

  #ageOf(wallMs: number, nowMs: number): number {
    return Math.max(0, nowMs + this.#wallOffsetMs - wallMs);
  }
}

const isDue = (batches: Queue<Batch>, reached: number): boolean =>
  batches.length > 0 && batches.first!.end <= reached;
