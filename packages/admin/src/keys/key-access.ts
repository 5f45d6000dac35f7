// What all routes do to find a store and to write to it.
import type { ByteString, Revision } from '@lockstep/model';
import type { KeyStore, Replica } from '@lockstep/replica';
import { CHANGED_MEANWHILE, type Condition } from '@lockstep/state-machine';
import { type ApiCall, ApiError } from '../route.ts';
import { mayUseKey, spaceOf, type TenantCaller } from '../tenants/tenant-scope.ts';
import { mayNotChange, submitAsCaller } from '../tenants/tenant-writes.ts';

/** Apply checks again, but its answer could show whether another tenant's key exists. */
export function checkWritable(tenant: TenantCaller, store: KeyStore, key: ByteString): void {
  const [rights, space] = [tenant.rights(), spaceOf(store)];
  if (store.enforcesTenants && mayUseKey(rights, 'write', store, key)) return;
  const database = space?.lastDatabase && rights.database;
  const hint = database ? `use --protocol ${space.name}/${database}` : undefined;
  throw mayNotChange(tenant, `this ${store.name} key`, hint);
}

const databaseOf = ({ keyspace: { tenants } }: KeyStore): number | undefined =>
  tenants === 'shared' ? undefined : tenants?.database;

export function storeNamed(
  stores: readonly KeyStore[],
  name: unknown,
  { tenant }: ApiCall,
): KeyStore {
  const store = name ? stores.find((one) => one.name === name) : stores[0];
  // A tenant's clients see its database as database 0.
  const own = store && databaseOf(store) === 0 && tenant?.rights().database;
  if (store !== undefined) return (own && stores.find((one) => databaseOf(one) === own)) || store;
  const names = stores.map((one) => one.name).filter((one) => !one.includes('/'));
  throw new ApiError(400, `there is no protocol '${name}'`, `use one of ${names.join(', ')}`);
}

/** Submits one of the store's commands, and throws if it is refused. */
export async function submitWrite(
  replica: Replica,
  call: ApiCall,
  store: KeyStore,
  action: unknown,
  command: Uint8Array,
  condition?: Condition,
): Promise<['changed' | 'absent' | 'conflict', Revision]> {
  const applied = await submitAsCaller(
    replica,
    call,
    `${action} ${store.name}`,
    command,
    condition,
  );
  if (applied.kind === 'void') {
    if (applied.cause === CHANGED_MEANWHILE) return ['conflict', replica.state.revision];
    if (applied.reason === 'bridged') {
      throw new ApiError(409, 'the key belongs to a bridged lock', 'use `lockstep unlock`');
    }
    if (applied.reason !== 'no-space') throw new ApiError(503, `not applied: ${applied.reason}`);
    throw new ApiError(507, 'the store is full', 'delete keys or compact');
  }
  const outcome = store.outcomeOf(applied.result);
  if (typeof outcome === 'object') throw new ApiError(422, outcome.refused);
  return [outcome, applied.revision || replica.state.revision];
}
