import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { clientOn, countRefusal } from '@lockstep/listener';
import { WebSocketServer } from 'ws';
import type { ClusterEvent, ClusterView, Lock } from '../api.ts';
import { countBytes, inFlow, runFor } from '../clients/admin-client.ts';
import { wholeNumber } from '../replica-calls.ts';
import { type ApiCall, ApiError, type ApiRoute } from '../route.ts';
import { viewForTenant } from '../tenants/monitoring.ts';
import { rightsStart } from '../tenants/tenant-scope.ts';
import { takeUpgrade } from '../upgrade.ts';
import {
  type ChangeBatch,
  changeBatch,
  encode,
  MESSAGE_CHARACTERS_MAX,
  MESSAGE_ITEMS_MAX,
} from './change-batch.ts';
import { ClusterTime } from './cluster-time.ts';
import { withHolderClients } from './holder-clients.ts';
import { type FoundLock, findLocks } from './lock-listing.ts';
import type { LockMonitor } from './lock-monitor.ts';
import { filterOf } from './lock-query.ts';
import { StreamClient, TRY_AGAIN } from './stream-client.ts';

const CLIENTS_MAX = 64;
/** Tenants must not use up the streams of each other, or of administrators. */
const CLIENTS_PER_TENANT_MAX = 8;
const TENANTS_CLIENTS_MAX = 48;
const BATCH_MS = 100;
const TICK_MS = 1000;
/** The approximate encoding time per iteration of the event loop. */
const SLICE_MS = 5;

export interface LockStreamOptions {
  readonly monitor: LockMonitor;
  readonly cluster: { view(): ClusterView; eventsAfter(sequence: number): ClusterEvent[] };
  /** A client that reads nothing for this long is disconnected. Defaults to 30 s. */
  readonly stalledMs?: number;
}

/**
 * The WebSocket `/api/stream`. A client is only a cursor into the shared ring, so a slow one
 * holds no queue, and clients at the same cursor share each encoded message.
 */
export class LockStream implements ApiRoute {
  readonly method = 'GET';
  readonly path = '/api/stream';
  readonly tenants = true;
  readonly #options: LockStreamOptions;
  readonly #monitor: LockMonitor;
  readonly #time: ClusterTime;
  readonly #clients = new Set<StreamClient>();
  readonly #server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    autoPong: false,
    maxPayload: 1024 * 1024,
  });
  /** The timers run only while there are clients. */
  readonly #timers: NodeJS.Timeout[] = [];
  #isSendScheduled = false;

  constructor(options: LockStreamOptions) {
    this.#options = options;
    this.#monitor = options.monitor;
    this.#time = new ClusterTime(options.monitor.replica);
  }

  async answer(call: ApiCall): Promise<undefined> {
    const { query, request, response, tenant } = call;
    const filter = filterOf(call);
    const since = wholeNumber('since', query.get('since'));
    if (this.#clients.size >= CLIENTS_MAX) {
      countRefusal('open-requests', clientOn('admin', request.socket.remoteAddress));
      const hint = 'close a console, or use another member';
      throw new ApiError(429, `this member already serves ${CLIENTS_MAX} streams`, hint);
    }
    const ids = [...this.#clients].flatMap((one) => one.filter.tenant?.rights().id ?? []);
    const own = ids.filter((id) => id === tenant?.rights().id);
    if (tenant && (own.length >= CLIENTS_PER_TENANT_MAX || ids.length >= TENANTS_CLIENTS_MAX)) {
      countRefusal('open-requests', `a client of tenant ${tenant.rights().name}`);
      throw new ApiError(
        429,
        'this member serves no more streams to this tenant',
        'close a console',
      );
    }
    const upgrade = takeUpgrade(response);
    if (upgrade === undefined) {
      throw new ApiError(426, `${this.path} is a WebSocket`, 'use GET /api/locks for plain HTTP');
    }
    this.#server.handleUpgrade(request, upgrade.socket, upgrade.head, (socket) => {
      const client = new StreamClient(socket, filter, upgrade.socket);
      this.#clients.add(client);
      this.#clientsChanged();
      socket.once('close', () => {
        this.#clients.delete(client);
        this.#clientsChanged();
      });
      void this.#greet(client, since);
    });
  }

  #clientsChanged(): void {
    const wantsPlainKeys = [...this.#clients].some(({ filter }) => filter.all);
    for (const source of this.#monitor.sources) source.wantsPlainKeys = wantsPlainKeys;
    if (this.#clients.size === 0) for (const timer of this.#timers.splice(0)) clearInterval(timer);
    else if (this.#timers.length === 0) {
      this.#timers.push(setInterval(() => this.#send(), BATCH_MS));
      this.#timers.push(setInterval(() => this.#tick(), TICK_MS));
    }
  }

  async #greet(client: StreamClient, since: number | undefined): Promise<void> {
    const monitor = this.#monitor;
    const { log, replica } = monitor;
    // Without a quorum, the stream shows this member's local state.
    if (replica.inContact) {
      await Promise.race([this.#time.refresh(), sleep(TICK_MS, undefined, { ref: false })]);
    }
    await monitor.loaded();
    if (!client.isOpen) return;
    const { prefix, all, tenant } = client.filter;
    // Changes of plain keys are recorded only while a client wants them.
    const resumed =
      since !== undefined &&
      !all &&
      since >= rightsStart(replica.state, tenant) &&
      log.isCompleteAfter(since);
    const revision = resumed ? since : replica.state.revision;
    client.cursor = resumed ? log.recent.firstAfter(since) : log.recent.end;
    client.interruptions = log.interruptions;
    client.send(encode({ type: 'hello', revision, resumed }));
    if (!resumed) {
      client.table = 'scanning';
      const found = (table: FoundLock[]): void => {
        client.table = table.reverse();
        this.#scheduleSend();
      };
      runFor(client.connection, findLocks(monitor, prefix, all, undefined, tenant), found);
    }
    this.#send();
    this.#sendCluster([client]);
  }

  #scheduleSend(): void {
    if (this.#isSendScheduled) return;
    this.#isSendScheduled = true;
    setImmediate(() => {
      this.#isSendScheduled = false;
      this.#send();
    });
  }

  /** At most one message for each client. */
  #send(): void {
    const { log } = this.#monitor;
    const endMs = performance.now() + SLICE_MS;
    const batches = new Map<string, ChangeBatch>();
    for (const client of [...this.#clients]) {
      const { cursor, table, filter } = client;
      if (cursor === undefined || !client.isOpen) continue;
      if (client.interruptions !== log.interruptions || cursor < log.recent.first) {
        client.close(TRY_AGAIN, 'too many locks changed; connect again for a new table');
        continue;
      }
      if (table === 'scanning' || !client.hasRoom) continue;
      if (table === undefined && cursor === log.recent.end) continue;
      const id = `${cursor} ${filter.tenant?.rights().id} ${filter.all} ${filter.prefix}`;
      let batch = table === undefined ? batches.get(id) : undefined;
      if (batch === undefined && performance.now() > endMs) {
        this.#scheduleSend();
        continue;
      }
      if (table !== undefined) this.#sendRows(client, table);
      else {
        batch ??= changeBatch(this.#monitor, cursor, filter, this.#time.now);
        batches.set(id, batch);
        client.send(batch.message);
        client.cursor = batch.next;
      }
      if (table !== undefined || client.cursor !== log.recent.end) this.#scheduleSend();
      // Move the client to the back, so that skipped clients go first next time.
      this.#clients.delete(client);
      this.#clients.add(client);
    }
  }

  #sendRows(client: StreamClient, table: FoundLock[]): void {
    const clusterMs = this.#time.now;
    const locks: Lock[] = [];
    let characters = 0;
    for (let left = MESSAGE_ITEMS_MAX; left > 0 && table.length > 0; left--) {
      const { source, key } = table.pop()!;
      const lock = source.lock(key, clusterMs, client.filter.all);
      if (lock === undefined) continue;
      locks.push(lock);
      characters += lock.name.length + lock.holder.length;
      if (characters >= MESSAGE_CHARACTERS_MAX) break;
    }
    if (table.length === 0) client.table = undefined;
    client.send(encode({ type: 'locks', locks, last: table.length === 0 }));
  }

  #tick(): void {
    void this.#time.refresh();
    for (const client of this.#clients) client.dropIfStalled(this.#options.stalledMs ?? 30_000);
    const ready = [...this.#clients].filter((one) => one.cursor !== undefined && one.hasRoom);
    this.#sendCluster(ready);
    for (const client of ready) {
      countBytes(client.connection);
      void inFlow(client.connection, () => this.#sendCountdown(client));
    }
  }

  #sendCluster(clients: readonly StreamClient[]): void {
    const cluster = this.#options.cluster.view();
    const encoded = new Map<number, { message: Buffer; last: number }>();
    for (const client of clients) {
      const tenant = client.filter.tenant?.rights();
      if (tenant !== undefined) {
        const own = viewForTenant(cluster, this.#monitor.replica.state, tenant);
        client.send(encode({ type: 'cluster', cluster: own, events: [] }));
        continue;
      }
      let next = encoded.get(client.sequence);
      if (next === undefined) {
        const events = this.#options.cluster.eventsAfter(client.sequence);
        const last = events.at(-1)?.sequence ?? client.sequence;
        next = { message: encode({ type: 'cluster', cluster, events }), last };
        encoded.set(client.sequence, next);
      }
      client.send(next.message);
      client.sequence = next.last;
    }
  }

  #sendCountdown(client: StreamClient): void {
    if (client.visible.length === 0 || !client.hasRoom) return;
    const clusterMs = this.#time.now;
    const locks = client.visible.flatMap(({ protocol, name }) => {
      const source = this.#monitor.sourceOf(protocol);
      if (source === undefined) return [];
      const key = this.#monitor.tenants.keyFor(client.filter.tenant, source, name);
      if (!this.#monitor.tenants.shows(client.filter.tenant, source, key)) return [];
      return source.lock(key, clusterMs, client.filter.all) ?? [];
    });
    client.send(encode({ type: 'countdown', locks }));
    if (!client.awaitsHolders) void this.#sendHolders(client, locks);
  }

  async #sendHolders(client: StreamClient, visible: readonly Lock[]): Promise<void> {
    client.awaitsHolders = true;
    const named = await withHolderClients(this.#monitor, visible, client.filter, this.#time.now);
    client.awaitsHolders = false;
    const locks = named.locks.filter((lock) => lock.client || lock.identifier || 'heldMs' in lock);
    if (locks.length > 0 && client.hasRoom) client.send(encode({ type: 'holders', locks }));
  }
}
