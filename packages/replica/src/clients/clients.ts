import { LIMITS, type MemberId, type Sequence } from '@lockstep/model';
import type { AppliedTransaction } from '@lockstep/state-machine';
import { FlowScheduler, type SchedulerPorts } from '../scheduler/flow-scheduler.ts';
import { type Member, TURN_GOSSIP } from '../scheduler/member-turns.ts';
import type { Group } from '../scheduler/resource.ts';
import { Submitted } from '../scheduler/submitted.ts';
import type { Submitter } from '../scheduler/submitter.ts';
import { Client, type ClientHost, type Connection } from './client.ts';

/** A member's connections of all protocols, and the scheduler that divides its work among them. */
export class Clients {
  /** If set, it adds the author to each command of a client. */
  addAuthor: ((command: Uint8Array, client: Client) => Uint8Array) | undefined;
  readonly #replica: Submitter;
  readonly #host: ClientHost;
  readonly #groups = new Map<string, { readonly group: Group; clients: number }>();
  /** Each open client, with the key of its group. */
  readonly #open = new Map<Client, string>();
  readonly #observers = new Set<(client: Client) => void>();
  #lastId = 0;

  /** With `isFair` false, all work starts at once. `member` lets it take turns with the others. */
  constructor(replica: Submitter, ports: SchedulerPorts, isFair = true, member?: Member) {
    this.#replica = replica;
    this.#host = {
      scheduler: new FlowScheduler(ports, isFair, member),
      arrivals: replica.arrivals,
      submit: (command, waiter, deferred, client: Client): Sequence =>
        replica.submit(this.addAuthor?.(command, client) ?? command, waiter, deferred),
      cleanUp: (command) => replica.cleanUp(command),
      flushDeferred: () => replica.hurry(),
      applyMs: (nowMs) => replica.applying?.ms(nowMs) ?? 0,
      answered: (sequence) => this.#answered(sequence),
      regroup: (client) => this.#regroup(client),
      ended: (client) => {
        this.#leaveGroup(client);
        this.#open.delete(client);
        for (const observer of this.#observers) observer(client);
      },
    };
  }

  /** The caller must call the client's `end` when the connection has closed. */
  connect(connection: Connection): Client {
    this.#replica.arrivals?.connected();
    return new Client(++this.#lastId, connection, this.#host);
  }

  get count(): number {
    return this.#open.size;
  }

  /** Time that was charged to flows, apart from the apply of their commands. */
  get chargedMs(): number {
    return this.#host.scheduler.chargedMs;
  }

  all(): IterableIterator<Client> {
    return this.#open.keys();
  }

  /** Reports each client that ends. The returned function removes the observer. */
  observeEnds(observer: (client: Client) => void): () => void {
    this.#observers.add(observer);
    return () => this.#observers.delete(observer);
  }

  /** During `EventSink.transaction`: the client of this member that sent the command, if any. */
  authorOf({ origin, sequence }: AppliedTransaction): Client | undefined {
    if (origin !== this.#replica.member) return undefined;
    const waiter = this.#replica.applying?.waiterOf(sequence);
    return waiter instanceof Submitted ? (waiter.client as Client) : undefined;
  }

  /** Admits fewer heavy commands for a while, so that a slower member can keep up. */
  slowDown(ms: number): void {
    this.#host.scheduler.slowDown(ms);
  }

  /** Fails the requests that have waited in vain for room in the log. */
  timeOut(stalledSinceMs: number, timeoutMs: number): void {
    this.#host.scheduler.timeOut(stalledSinceMs, timeoutMs);
  }

  /** False when the gossip is for another part of the member. */
  received(from: MemberId, name: string, payload: Uint8Array): boolean {
    if (name === TURN_GOSSIP) this.#host.scheduler.turns?.received(from, payload);
    return name === TURN_GOSSIP;
  }

  /** The connection to another member has closed. */
  disconnected(member: MemberId): void {
    this.#host.scheduler.turns?.disconnected(member);
  }

  /** Call it before other work on the event loop, which would otherwise count as idle time. */
  startsWork(): void {
    const { scheduler } = this.#host;
    if (scheduler.log.queue.waiting > 0) scheduler.wake();
  }

  /** Replies leave when the slice ends. They should not wait for a long command that came later. */
  #answered(sequence: Sequence): void {
    const { applying } = this.#replica;
    const next = applying?.waiterOf(sequence + 1);
    if (next instanceof Submitted && next.expectedMs >= LIMITS.applySliceMs) applying?.endSlice?.();
  }

  #regroup(client: Client): Group {
    this.#leaveGroup(client);
    const key = client.tenant === undefined ? client.connection.host : `tenant ${client.tenant}`;
    const entry = this.#groups.get(key) ?? { group: this.#host.scheduler.newGroup(), clients: 0 };
    entry.clients++;
    this.#groups.set(key, entry);
    this.#open.set(client, key);
    return entry.group;
  }

  #leaveGroup(client: Client): void {
    const key = this.#open.get(client);
    if (key !== undefined && --this.#groups.get(key)!.clients === 0) this.#groups.delete(key);
  }
}
