import type { ByteString, LeaseHandle } from '@lockstep/model';
import type { Arrivals } from '../arrivals/arrivals.ts';
import { InputArrivals } from '../arrivals/input-arrivals.ts';
import type { Account, FlowHost } from '../scheduler/account.ts';
import { NEW_SCRIPT_MS } from '../scheduler/demand.ts';
import { Flow as ScheduledFlow } from '../scheduler/flow.ts';
import type { Group } from '../scheduler/resource.ts';

/** What an adapter knows of one connection. `describe` must be cheap, except for `leases`. */
export interface Connection {
  /** The adapter's name. */
  readonly protocol: string;
  /** The client's IP address without a port, or the path of a Unix socket. */
  readonly host: string;
  readonly port?: number | undefined;
  /** The common name of its verified certificate. */
  readonly certificateName?: string | undefined;
  describe(): ClientDescription;
  /** The Redis database that it has selected. */
  database?(): number;
  /** Estimates the memory kept for it: buffers, requests and watches. It must be cheap. */
  heldBytes?(): number;
  /** Closes the connection at once, as an administrator asked. The adapter then calls `end`. */
  close(): void;
}

/** The texts come from the client, and may hold any bytes. */
export interface ClientDescription {
  readonly user?: ByteString | undefined;
  /** What the client calls itself. */
  readonly name?: ByteString | undefined;
  /** Its library and version, or its user agent. */
  readonly library?: ByteString | undefined;
  /** The leases or sessions that it renews. */
  readonly leases?: readonly LeaseHandle[] | undefined;
}

/** A sequence of one client's work. */
export type Flow = ScheduledFlow<Client>;

/** What clients need of `Clients`. */
export interface ClientHost extends FlowHost {
  readonly arrivals?: Arrivals | undefined;
  /** Moves the client to the group of its tenant, or else of its address. */
  regroup(client: Client): Group;
  ended(client: Client): void;
}

/** One connection of any protocol to this member. The counters run from its start. */
export class Client implements Account {
  /** Unique within this run of the member. */
  readonly id: number;
  readonly connection: Connection;
  readonly connectedMs: number;
  /** An adapter that buffers input reports it here, and asks when each request arrived. */
  readonly input: InputArrivals;
  /** The adapter counts these three. */
  requests = 0;
  bytesIn = 0;
  bytesOut = 0;
  /** Its open watches, subscriptions and blocking queries. The adapter keeps this current. */
  watches = 0;
  /** The tenant's secret that it used last. The tenants' gate keeps this current. */
  secretId?: number | undefined;
  /** Time on this member's event loop, including the apply of its commands. */
  workMs = 0;
  group: Group;
  /** The peak cost of its recent requests. */
  recentMs = NEW_SCRIPT_MS;
  /** An adapter that calls `hungUp` sets this. Its writes then follow those that were given up. */
  mayHangUp = false;
  readonly #host: ClientHost;
  readonly #flows = new Set<Flow>();
  #tenant: string | undefined;
  #throttledFlows = 0;
  #throttledSinceMs = 0;
  #throttledMs = 0;
  #hasEnded = false;

  constructor(id: number, connection: Connection, host: ClientHost) {
    this.id = id;
    this.connection = connection;
    this.connectedMs = host.scheduler.clock.monotonicMs();
    this.input = new InputArrivals(host.arrivals);
    this.#host = host;
    this.group = host.regroup(this);
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  get tenant(): string | undefined {
    return this.#tenant;
  }

  /** Work is divided between tenants, and between the addresses of the other clients. */
  set tenant(name: string | undefined) {
    if (name === this.#tenant || this.#hasEnded) return;
    this.#tenant = name;
    this.group = this.#host.regroup(this);
  }

  /** For how long the scheduler has throttled at least one of its flows. */
  get throttledMs(): number {
    if (this.#throttledFlows === 0) return this.#throttledMs;
    return this.#throttledMs + this.#host.scheduler.clock.monotonicMs() - this.#throttledSinceMs;
  }

  /** The same as `throttledMs`. */
  get heldMs(): number {
    return this.throttledMs;
  }

  /** Use separate flows for requests that may run in any order. */
  newFlow(): Flow {
    const flow: Flow = new ScheduledFlow<Client>(this, this.#host);
    if (this.#hasEnded) flow.close();
    else this.#flows.add(flow);
    return flow;
  }

  /** The client sends no more. Call it before the adapter acts on that. */
  hungUp(): void {
    this.mayHangUp = false;
    for (const flow of this.#flows) flow.stopAwaitingPolls();
  }

  /** The connection has closed. Closes its flows. */
  end(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    for (const flow of this.#flows) flow.close();
    this.#host.ended(this);
  }

  /** Called by `Flow`. */
  forget(flow: Flow): void {
    this.#flows.delete(flow);
  }

  /** Called by `Flow`. */
  flowThrottled(nowMs: number): void {
    if (this.#throttledFlows++ === 0) this.#throttledSinceMs = nowMs;
  }

  /** Called by `Flow`. */
  flowResumed(nowMs: number): void {
    if (--this.#throttledFlows === 0) this.#throttledMs += nowMs - this.#throttledSinceMs;
  }
}
