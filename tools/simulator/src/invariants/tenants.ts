import { ETCD } from '@lockstep/adapter-etcd';
import { redisKeyspaces } from '@lockstep/adapter-redis';
import { type TreeValue, ZOOKEEPER_KEYSPACE } from '@lockstep/adapter-zookeeper';
import { decodeCommand, type Index, type LogEntry, runWhole } from '@lockstep/model';
import type { ChangeEvent, StateEvent, StateMachine } from '@lockstep/state-machine';
import { recount, type Tenant, tenantOf, tenantsOf, usageOf } from '@lockstep/tenants';
import type { Life, World } from '../world.ts';
import { LOCK_PREFIX } from './tokens.ts';

/**
 * UsageIsRecount: after each entry and each load, a tenant's usage equals a count from scratch.
 * SameUsage: all members have the same usage at the same index.
 * TenantConfined: a tenant's command changes only its own names, and uses only its own leases.
 */
export class Tenants {
  readonly #world: World;
  readonly #usages = new Map<Index, string>();

  constructor(world: World) {
    this.#world = world;
  }

  attach(who: string, life: Life, machine: StateMachine): void {
    const loaded = machine.loaded.bind(machine);
    const begin = machine.begin.bind(machine);
    const next = machine.next.bind(machine);
    machine.loaded = () => {
      loaded();
      if (life.alive) this.#checkUsage(`${who}, after a load,`, machine);
    };
    machine.next = () => {
      const hasMore = next();
      if (!hasMore && life.alive) this.#checkUsage(who, machine);
      return hasMore;
    };
    machine.begin = (index, term, entry, sink) => {
      let events: readonly StateEvent[] = [];
      begin(index, term, entry, {
        wanted: (...command) => sink.wanted(...command),
        renewed: (group, alive) => sink.renewed(group, alive),
        transaction(transaction) {
          events = transaction.origin === 0 ? [] : [...transaction.events];
          sink.transaction(transaction);
        },
        result: (origin, incarnation, sequence, outcome) => {
          const command = commandOf(entry, origin, incarnation, sequence);
          // An empty command only uses up its sequence number.
          const tenant = command?.length
            ? tenantOf(machine, decodeCommand(command).principal)
            : undefined;
          const fault = tenant && faultOf(machine, tenant, events);
          if (fault && life.alive) {
            this.#world.fail(
              'TenantConfined',
              `at index ${index}, tenant '${tenant.name}' ${fault}`,
            );
          }
          events = [];
          sink.result(origin, incarnation, sequence, outcome);
        },
      });
    };
  }

  #checkUsage(who: string, machine: StateMachine): void {
    const index = machine.appliedIndex;
    const lines = tenantsOf(machine)
      .all()
      .map((tenant) => {
        const { bytes, leases, limitBytes, isCounting } = usageOf(machine, tenant)!;
        if (isCounting) return `${tenant.name} is being counted`;
        const line = `${tenant.name} uses ${bytes} of ${limitBytes} bytes and ${leases} leases`;
        const counted = runWhole(recount(machine, tenant));
        if (counted.bytes !== bytes || counted.leases !== leases) {
          const found = `a recount finds ${counted.bytes} and ${counted.leases}`;
          this.#world.fail('UsageIsRecount', `${who} at index ${index}: ${line}; ${found}`);
        }
        return line;
      });
    const usage = lines.join(', ');
    const known = this.#usages.get(index) ?? usage;
    this.#usages.set(index, known);
    if (known !== usage)
      this.#world.fail('SameUsage', `${who} at ${index}: ${usage}; was ${known}`);
  }
}

function commandOf(entry: LogEntry, origin: number, incarnation: number, sequence: number) {
  return entry.runs
    .filter((run) => run.origin === origin && run.incarnation === incarnation)
    .map(({ commands, first }) => commands[sequence - first])
    .find((command) => command !== undefined);
}

function faultOf(machine: StateMachine, tenant: Tenant, events: readonly StateEvent[]) {
  const ended = events.filter((event) => event.kind === 'lease-ended');
  const foreign = ended.find(({ lease }) => lease.tenant !== tenant.id);
  if (foreign !== undefined)
    return `ends lease ${foreign.lease.id} of tenant ${foreign.lease.tenant}`;
  // The end of its own lease deletes whatever was attached, as an expiry would.
  if (ended.length > 0) return undefined;
  for (const event of events) {
    if (event.kind === 'clear' && ![-1, tenant.record.database].includes(databaseOf(event))) {
      return `clears ${event.keyspace.name}`;
    }
    if (event.kind !== 'change') continue;
    const { key, record, previous } = event;
    if (!mayChange(machine, tenant, event)) return `changes ${event.keyspace.name} ${key}`;
    // A waiter that the command served brings its own lease.
    if (events.some(({ kind }) => kind === 'waiter')) continue;
    const lease = record && record.lease !== previous?.lease && machine.lease(record.lease);
    if (lease && lease.tenant !== tenant.id) return `attaches ${key} to lease ${lease.id}`;
  }
  return undefined;
}

/** -1 for a keyspace that is no Redis database. */
const databaseOf = ({ keyspace }: Pick<ChangeEvent, 'keyspace'>): number =>
  redisKeyspaces.findIndex(({ id }) => id === keyspace.id);

/** Decides from the stored records alone, for the keyspaces that tenants' clients write here. */
function mayChange(machine: StateMachine, { record }: Tenant, change: ChangeEvent): boolean {
  const owns = (wanted: string, name: string): boolean =>
    record.prefixes.some(({ space, prefix }) => space === wanted && name.startsWith(prefix));
  const { keyspace, key } = change;
  if (keyspace === ETCD) return owns('etcd', key);
  const db = databaseOf(change);
  if (db >= 0) {
    const tenants = tenantsOf(machine);
    const isGiven =
      tenants.settings.abandoned?.includes(db) ||
      tenants.all().some((one) => one.record.database === db);
    return isGiven ? record.database === db : owns('redis', key.replace(LOCK_PREFIX, ''));
  }
  if (keyspace !== ZOOKEEPER_KEYSPACE) return true;
  return owns('zookeeper', `${key.slice(1)}/`) || countsChildren(change);
}

/** Creating or deleting a node also changes its parent's record, but not the parent's data. */
function countsChildren({ record, previous }: ChangeEvent): boolean {
  const [after, before] = [record?.value, previous?.value] as (TreeValue | undefined)[];
  return after?.kind === 'node' && after.mzxid === (before?.kind === 'node' ? before.mzxid : 0);
}
