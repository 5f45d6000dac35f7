// This member's answers about its clients.

import { type LeaseHandle, type Sliced, sortSliced } from '@lockstep/model';
import { searchFor } from '@lockstep/model/names';
import { type Client, type Clients, memberName, type Replica } from '@lockstep/replica';
import type { ClientIdentity, ClientRow } from '../api.ts';
import { BRIDGE } from '../locks/bridge-inspector.ts';
import type { LockSource } from '../locks/lock-source.ts';
import type { Activity } from './activity.ts';
import type { Authors } from './authors.ts';
import type { Wanted } from './identify.ts';
import { canonicalHost, identityOf, idOf, textsOf } from './identity.ts';

export interface Found {
  /** The index of the `Wanted`. */
  readonly at: number;
  readonly client: ClientIdentity;
  /** Among the members' answers, the highest counts. */
  readonly rank: number;
}

/** Below these ranks come closed connections, by the cluster time of their end. */
const [RENEWS, ASKED] = [Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER - 1];

export interface ListQuestion {
  readonly protocol?: string | undefined;
  readonly tenant?: string | undefined;
  /** In lower case. */
  readonly search: string;
  readonly limit: number;
}

export interface OwnList {
  readonly total: number;
  /** Of all clients that the asker may see, whether or not they match. */
  readonly workMs: number;
  readonly rows: readonly Omit<ClientRow, 'share'>[];
}

export interface CloseQuestion {
  readonly id?: string | undefined;
  readonly host?: string | undefined;
  readonly port?: number | undefined;
  readonly protocol?: string | undefined;
  /** The connection that waits for the answer. */
  readonly except?: string | undefined;
}

export class OwnClients {
  /** Empty on a member without an admin port. */
  sources: readonly LockSource[] = [];
  readonly #replica: Replica;
  readonly #clients: Clients;
  readonly #activity: Activity;
  readonly #authors: Authors;

  constructor(replica: Replica, clients: Clients, activity: Activity, authors: Authors) {
    this.#replica = replica;
    this.#clients = clients;
    this.#activity = activity;
    this.#authors = authors;
  }

  *find(wanted: readonly Wanted[]): Sliced<Found[]> {
    const hasLeases = wanted.some(({ lease }) => lease !== undefined);
    const renewers = hasLeases ? yield* this.#renewers() : undefined;
    const found: Found[] = [];
    for (const [at, { lease = 0, lock }] of wanted.entries()) {
      const source = lock && this.sources.find(({ protocol }) => protocol === lock[0]);
      const asker = lock && source?.authors?.of(lock[1], lock[2]);
      const renewer = renewers?.get(lease);
      const open = renewer ?? asker?.client;
      const closed = (this.#authors.ofLease(lease) ?? asker)?.closed;
      if (open !== undefined) {
        found.push({ at, client: identityOf(this.#replica, open), rank: renewer ? RENEWS : ASKED });
      } else if (closed !== undefined) found.push({ at, client: closed.identity, rank: closed.at });
      yield;
    }
    return found;
  }

  *list({ protocol, tenant, search, limit }: ListQuestion): Sliced<OwnList> {
    const matches = matcherOf(search);
    const replica = this.#replica;
    const locks = yield* this.#lockCounts();
    const rows: Omit<ClientRow, 'share'>[] = [];
    let workMs = 0;
    const add = (row: Omit<ClientRow, 'share'>): void => {
      if (tenant !== undefined && row.tenant !== tenant) return;
      workMs += row.workMs;
      if ((protocol ?? row.protocol) === row.protocol && matches(row)) rows.push(row);
    };
    for (const client of [...this.#clients.all()]) {
      if (client.hasEnded) continue;
      const { connections: _, ...activity } = this.#activity.lastMinute(client);
      const counts = { locks: locks.get(client) ?? 0, watches: client.watches };
      yield void add({ ...identityOf(replica, client), ...counts, ...activity });
    }
    const member = memberName(replica.state, replica.member);
    for (const [group, { connections, ...activity }] of this.#activity.closed()) {
      const identity = { member, protocol: group.protocol, host: canonicalHost(group.host) };
      const counts = { closedConnections: connections, locks: 0, watches: 0 };
      const owner = group.tenant !== undefined && { tenant: group.tenant };
      yield void add({ ...identity, ...owner, ...counts, ...activity });
    }
    const sorted = yield* sortSliced(rows, (a, b) => b.workMs - a.workMs);
    return { total: rows.length, workMs, rows: sorted.slice(0, limit) };
  }

  *close({ id, host, port, protocol, except }: CloseQuestion): Sliced<number> {
    let closed = 0;
    for (const client of [...this.#clients.all()]) {
      const { connection } = client;
      const own = idOf(this.#replica, client);
      const isAt = (port ?? connection.port) === connection.port;
      const isNamed = own === id || (isAt && canonicalHost(connection.host) === host);
      const isOfProtocol = (protocol ?? connection.protocol) === connection.protocol;
      if (isNamed && isOfProtocol && own !== except && !client.hasEnded) {
        connection.close();
        closed++;
      }
      yield;
    }
    return closed;
  }

  *#renewers(): Sliced<Map<LeaseHandle, Client>> {
    const renewers = new Map<LeaseHandle, Client>();
    for (const client of [...this.#clients.all()]) {
      if (client.hasEnded) continue;
      for (const lease of client.connection.describe().leases ?? []) renewers.set(lease, client);
      yield;
    }
    return renewers;
  }

  *#lockCounts(): Sliced<Map<Client, number>> {
    const renewers = yield* this.#renewers();
    const renewing = new Set([...renewers.values()].map(({ connection }) => connection.protocol));
    const counts = new Map<Client, number>();
    for (const source of this.sources) {
      const { protocol, inspector, authors } = source;
      // A lease may have been taken through another member, so its locks have no author here.
      const scans = renewing.has(protocol) || protocol === BRIDGE;
      for (const key of scans ? inspector.keys(false) : [...(authors?.keys() ?? [])]) {
        yield;
        if (key === undefined || source.isHidden(key)) continue;
        for (const { leaseHandle = 0, owner } of inspector.holders(key, this.#replica.state.time)) {
          const client = renewers.get(leaseHandle) ?? authors?.of(key, owner)?.client;
          if (client !== undefined) counts.set(client, (counts.get(client) ?? 0) + 1);
        }
      }
    }
    return counts;
  }
}

function matcherOf(search: string): (client: ClientIdentity) => boolean {
  const isFound = searchFor(search);
  return (client) =>
    ['', client.id, client.member.toLowerCase()].includes(search) || isFound(textsOf(client));
}
