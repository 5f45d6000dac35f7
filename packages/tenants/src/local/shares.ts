// Divides one member's connections and memory among tenants. See docs/decisions/0018-tenants.md.
import type { Clock, WallTimeMs } from '@lockstep/model';
import type { Client, Replica } from '@lockstep/replica';
import type { TenantId } from '@lockstep/state-machine';
import { isTight, type Pressure, pressuresOf } from '@lockstep/state-machine';
import { tenantOf, tenantsOf } from '../state/directory.ts';
import type { Tenant } from '../state/tenant.ts';
import { Allotment } from './allotment.ts';
import type { TenantGate } from './gate.ts';
import { SubscriptionSpace } from './subscription-space.ts';

export type ReachedLimit =
  Pressure | 'connections' | 'port' | 'watches' | 'subscriptions' | 'sessions' | 'memory';

/** In place of a protocol: the limit on open files, which all ports share. */
const ALL_PORTS = '';
/** A connection over its tenant's limit has this long to ask, and so to get an error. */
const GRACE_MS = 1000;
/** The admin port uses the files that are kept for the member itself. */
const SILENT_ADMIN_CONNECTIONS_MAX = 64;
/** The largest request must fit. */
const MEMORY_BYTES_MIN = 16 * 1024 * 1024;
const MEMORY_BYTES_WITHOUT_LIMIT = 1024 * 1024 * 1024;

/** A tenant's connections, or with no name those that must still log in. */
interface Holder {
  readonly name: string | undefined;
  readonly clients: Client[];
  bytes: number;
}

const heldBy = ({ connection }: Client): number => connection.heldBytes?.() ?? 0;

export class Shares {
  /** Called when a limit refuses a tenant's client, or one that has not logged in. */
  onRefusal: (tenant: Tenant | undefined) => void = () => {};
  readonly subscriptions: SubscriptionSpace;
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #gate: TenantGate;
  readonly #ports = new Map<string, { readonly size: number; readonly places: Allotment }>();
  readonly #seated = new Map<Client, TenantId>();
  readonly #reached = new Map<TenantId, Map<ReachedLimit, WallTimeMs>>();
  /** A socket reports its end only later. */
  readonly #closed = new WeakSet<Client>();

  constructor(replica: Replica, clock: Clock, gate: TenantGate) {
    this.#replica = replica;
    this.#clock = clock;
    this.#gate = gate;
    this.subscriptions = new SubscriptionSpace(replica);
    replica.clients.observeEnds((client) => this.unseat(client));
  }

  /** Declares a limit on the connections of one protocol, or of all. Call it before any arrive. */
  limitConnections(size: number, protocol: string = ALL_PORTS): void {
    this.#ports.set(protocol, { size, places: new Allotment() });
  }

  #portsOf({ connection }: Client): { readonly size: number; readonly places: Allotment }[] {
    return [ALL_PORTS, connection.protocol].flatMap((name) => this.#ports.get(name) ?? []);
  }

  /** False if the tenant has its share of the member's connections. */
  hasSeat(client: Client, tenant: Tenant): boolean {
    const { id } = tenant;
    return (
      this.#seated.get(client) === id ||
      this.#portsOf(client).every(
        ({ size, places }) => places.takenBy(id) < places.limitOf(id, size),
      ) ||
      this.refuse(tenant, 'port')
    );
  }

  seat(client: Client, { id }: Tenant): void {
    if (this.#seated.get(client) === id) return;
    this.unseat(client);
    this.#seated.set(client, id);
    for (const { places } of this.#portsOf(client)) places.take(id, 1);
  }

  unseat(client: Client): void {
    const id = this.#seated.get(client);
    if (id === undefined) return;
    this.#seated.delete(client);
    for (const { places } of this.#portsOf(client)) places.take(id, -1);
  }

  /** For a full port: closes the oldest connection that must still log in. False if none does. */
  makeRoom(protocol: string = ALL_PORTS): boolean {
    if (tenantsOf(this.#replica.state).size === 0) return false;
    for (const client of this.#replica.clients.all()) {
      const { connection } = client;
      const isThere =
        protocol === ALL_PORTS ? connection.port !== undefined : connection.protocol === protocol;
      if (!isThere || !this.#isAnonymous(client) || connection.protocol === 'admin') continue;
      if (!this.#gate.requiresLogin && this.#certifiedTenant(client) === undefined) continue;
      this.onRefusal(undefined);
      this.#close(client);
      return true;
    }
    return false;
  }

  /** Remembers for `doctor` that the tenant has reached a limit. */
  refuse(tenant: Tenant, limit: ReachedLimit): false {
    const { id } = tenant;
    this.onRefusal(tenant);
    this.#reached.set(id, (this.#reached.get(id) ?? new Map()).set(limit, this.#clock.wallMs()));
    return false;
  }

  /** When the tenant last reached each limit. */
  reachedBy({ id }: Tenant): [ReachedLimit, WallTimeMs][] {
    return [...(this.#reached.get(id) ?? []), ...pressuresOf(this.#replica.state, id)];
  }

  /** Call it several times a second. It measures all connections, so no request pays for that. */
  enforce(): void {
    if (tenantsOf(this.#replica.state).size === 0) return;
    const holders = new Map<string | undefined, Holder>();
    const anonymous: Client[] = [];
    const { requiresLogin } = this.#gate;
    for (const client of this.#replica.clients.all()) {
      let name = client.tenant;
      if (name === undefined) {
        if (!this.#isAnonymous(client)) continue;
        // The admin port checks each request, and an administrator's leaves no mark.
        if (client.connection.protocol === 'admin' && client.requests > 0) continue;
        name = this.#certifiedTenant(client)?.name;
        if (name === undefined && !requiresLogin) continue;
        anonymous.push(client);
      }
      const bytes = heldBy(client);
      if (bytes === 0 || this.#closed.has(client)) continue;
      const holder = holders.get(name) ?? { name, clients: [], bytes: 0 };
      holder.clients.push(client);
      holder.bytes += bytes;
      holders.set(name, holder);
    }
    this.#limitMemory([...holders.values()]);
    this.#limitSilent(anonymous);
    if (isTight(this.#replica.state)) this.#reclaimSubscriptions();
  }

  /** Closes the largest subscribers of a tenant that has borrowed space which data now needs. */
  #reclaimSubscriptions(): void {
    const { subscriptions } = this;
    const tenant = tenantsOf(this.#replica.state).byId(subscriptions.overdrawn() ?? 0);
    if (tenant === undefined) return;
    this.refuse(tenant, 'subscriptions');
    const clients = [...this.#replica.clients.all()]
      .filter((one) => one.tenant === tenant.name && one.connection.protocol === 'redis')
      .sort((a, b) => b.watches - a.watches);
    // A closed connection gives its subscriptions back in steps.
    if (clients.some((one) => this.#closed.has(one))) return;
    const part = 1 - subscriptions.limitOf(tenant.id) / subscriptions.takenBy(tenant.id);
    let excess = part * clients.reduce((sum, { watches }) => sum + watches, 0);
    for (const client of clients) {
      if (excess <= 0) return;
      excess -= client.watches;
      this.#close(client);
    }
  }

  /** Closes the largest connections of the largest holder until all fit. */
  #limitMemory(holders: readonly Holder[]): void {
    const { state } = this.#replica;
    const limit = Math.max(MEMORY_BYTES_MIN, state.memoryLimitBytes || MEMORY_BYTES_WITHOUT_LIMIT);
    let excess = holders.reduce((sum, { bytes }) => sum + bytes, -limit);
    if (excess <= 0) return;
    for (const { clients } of holders) clients.sort((a, b) => heldBy(a) - heldBy(b));
    while (excess > 0) {
      const largest = holders.reduce((a, b) => (b.bytes > a.bytes ? b : a));
      const client = largest.clients.pop();
      if (client === undefined) return;
      const bytes = heldBy(client);
      largest.bytes -= bytes;
      excess -= bytes;
      this.#close(client);
      const tenant = tenantsOf(state).named(largest.name ?? '');
      if (tenant !== undefined) this.refuse(tenant, 'memory');
      else this.onRefusal(undefined);
    }
  }

  /** A tenant's certificate counts against its limit also if the client never sends a request. */
  #limitSilent(clients: readonly Client[]): void {
    const counts = new Map<Tenant, number>();
    const dueMs = this.#clock.monotonicMs() - GRACE_MS;
    for (const client of clients) {
      const tenant = this.#certifiedTenant(client);
      if (tenant === undefined || client.connectedMs > dueMs) continue;
      const count = (counts.get(tenant) ?? this.#gate.countsOf(tenant).connections) + 1;
      counts.set(tenant, count);
      if (count <= tenant.record.connectionsMax) continue;
      this.refuse(tenant, 'connections');
      this.#close(client);
    }
    const atAdmin = clients.filter(({ connection }) => connection.protocol === 'admin');
    for (const client of atAdmin.slice(0, -SILENT_ADMIN_CONNECTIONS_MAX)) {
      this.onRefusal(undefined);
      this.#close(client);
    }
  }

  #isAnonymous(client: Client): boolean {
    return client.tenant === undefined && !this.#gate.isExempt(client) && !this.#closed.has(client);
  }

  #certifiedTenant({ connection }: Client): Tenant | undefined {
    const principal = this.#gate.principalOfCertificate(connection.certificateName);
    return principal === undefined ? undefined : tenantOf(this.#replica.state, principal);
  }

  #close(client: Client): void {
    this.#closed.add(client);
    if (!client.hasEnded) client.connection.close();
  }
}
