// Turns the clients' running totals into what they did in the last minute.
import type { Clock, Sliced } from '@lockstep/model';
import type { Client } from '@lockstep/replica';
import type { ClientActivity } from '../api.ts';

const WINDOW_MS = 60_000;
const CLOSED_GROUPS_MAX = 10_000;
const OTHER_HOSTS = '(other hosts)';

interface Totals extends ClientActivity {
  readonly connections: number;
}

const NONE: Totals = {
  requests: 0,
  bytesIn: 0,
  bytesOut: 0,
  workMs: 0,
  heldMs: 0,
  connections: 0,
};

/** `a + sign * b`. */
const sum = (a: Totals, b: Totals, sign: 1 | -1): Totals => ({
  requests: a.requests + sign * b.requests,
  bytesIn: a.bytesIn + sign * b.bytesIn,
  bytesOut: a.bytesOut + sign * b.bytesOut,
  workMs: a.workMs + sign * b.workMs,
  heldMs: a.heldMs + sign * b.heldMs,
  connections: a.connections + sign * b.connections,
});

function totalsOf({ requests, bytesIn, bytesOut, workMs, heldMs }: Client): Totals {
  return { requests, bytesIn, bytesOut, workMs, heldMs, connections: 0 };
}

/** Samples of running totals. An idle client adds none. */
class History {
  readonly #samples: { readonly atMs: number; readonly totals: Totals }[] = [];

  get last(): Totals {
    return this.#samples.at(-1)?.totals ?? NONE;
  }

  /** Returns what was added since the last sample; undefined if nothing was. */
  sample(totals: Totals, atMs: number): Totals | undefined {
    const added = sum(totals, this.last, -1);
    if (Object.values(added).every((value) => value === 0)) return undefined;
    while (this.#samples[1] !== undefined && this.#samples[1].atMs <= atMs - WINDOW_MS) {
      this.#samples.shift();
    }
    this.#samples.push({ atMs, totals });
    return added;
  }

  lastMinute(totals: Totals, nowMs: number): Totals {
    const before = this.#samples.findLast(({ atMs }) => atMs <= nowMs - WINDOW_MS);
    return sum(totals, before?.totals ?? NONE, -1);
  }
}

/** The closed connections of one host and protocol. Short connections can be costly together. */
export interface ClosedGroup {
  readonly protocol: string;
  readonly host: string;
  readonly tenant: string | undefined;
}

interface Closed extends ClosedGroup {
  readonly history: History;
  totals: Totals;
}

export class Activity {
  readonly #clock: Clock;
  readonly #added: (client: Client, added: ClientActivity) => void;
  readonly #histories = new Map<Client, History>();
  readonly #closed = new Map<string, Closed>();

  /** `added` gets each part of a client's activity once. */
  constructor(clock: Clock, added: (client: Client, added: ClientActivity) => void) {
    this.#clock = clock;
    this.#added = added;
  }

  *sample(clients: Iterable<Client>): Sliced<void> {
    const nowMs = this.#clock.monotonicMs();
    for (const client of clients) {
      if (client.hasEnded) continue;
      const history = this.#histories.get(client) ?? new History();
      this.#histories.set(client, history);
      const added = history.sample(totalsOf(client), nowMs);
      if (added !== undefined) this.#added(client, added);
      yield;
    }
    for (const [key, { history, totals }] of this.#closed) {
      history.sample(totals, nowMs);
      if (history.lastMinute(totals, nowMs).connections === 0) this.#closed.delete(key);
      yield;
    }
  }

  ended(client: Client): void {
    const { tenant, connection } = client;
    const { protocol } = connection;
    this.#added(client, sum(totalsOf(client), this.#histories.get(client)?.last ?? NONE, -1));
    const keyOf = (host: string): string => `${protocol} ${tenant} ${host}`;
    const hasRoom = this.#closed.size < CLOSED_GROUPS_MAX;
    const host =
      hasRoom || this.#closed.has(keyOf(connection.host)) ? connection.host : OTHER_HOSTS;
    let group = this.#closed.get(keyOf(host));
    if (group === undefined) {
      group = { protocol, host, tenant, history: new History(), totals: NONE };
      this.#closed.set(keyOf(host), group);
    }
    group.totals = sum(group.totals, { ...this.lastMinute(client), connections: 1 }, 1);
    this.#histories.delete(client);
  }

  lastMinute(client: Client): Totals {
    const totals = totalsOf(client);
    return this.#histories.get(client)?.lastMinute(totals, this.#clock.monotonicMs()) ?? totals;
  }

  *closed(): Iterable<[ClosedGroup, Totals]> {
    for (const group of this.#closed.values()) {
      const totals = group.history.lastMinute(group.totals, this.#clock.monotonicMs());
      if (totals.connections > 0) yield [group, totals];
    }
  }
}
