import { type BinaryReader, BinaryWriter, SINCE, whole, writeCommandHead } from '@lockstep/model';
import type { Extension, Procedure, Transaction } from '@lockstep/state-machine';
import {
  BEING_COUNTED,
  isInUse,
  planChange,
  Refusal,
  type TenantChange,
  unknownTenant,
} from '../state/change.ts';
import { TENANTS, tenantsOf } from '../state/directory.ts';
import {
  type Credential,
  LIMIT_NAMES,
  readChoice,
  readCredential,
  readList,
  readPrefixes,
  SETTINGS_KEY,
  writeCredential,
  writePrefixes,
} from '../state/record.ts';
import type { Tenant } from '../state/tenant.ts';
import { restoreRecord, restoreWithDatabase } from './restore.ts';

const FAMILY = 0x0600;
const COMMON = { version: 1, since: SINCE.tenants, readOnly: false } as const;

const headOf = ({ id, version }: Pick<Procedure, 'id' | 'version'>): BinaryWriter =>
  writeCommandHead(new BinaryWriter(256), id, version);

/** Its result is the `Tenant` as changed, or a `Refusal`. */
export function encodeChange(change: TenantChange): Uint8Array {
  const { removeCredentials = [], addCredentials = [], database } = change;
  const writer = database
    ? headOf(addWithDatabase).varint(database.number).u8(Number(database.adoptsKeys))
    : headOf(changeTenant);
  writer.byteString(change.name).u8(Number(change.isNew));
  // 0 leaves a limit as it is.
  for (const name of LIMIT_NAMES) writer.varint((change.limits?.[name] ?? -1) + 1);
  writePrefixes(writer, change.removePrefixes ?? []);
  writePrefixes(writer, change.addPrefixes ?? []);
  writer.varint(removeCredentials.length);
  for (const number of removeCredentials) writer.varint(number);
  writer.varint(addCredentials.length);
  for (const credential of addCredentials) writeCredential(writer, credential);
  return writer.take();
}

function decodeChange(reader: BinaryReader): TenantChange {
  const name = reader.byteString();
  const isNew = readChoice(reader, [false, true], 'kind of tenant change');
  const limits = LIMIT_NAMES.map((limit) => [limit, reader.varint() - 1] as const);
  return {
    name,
    isNew,
    limits: Object.fromEntries(limits.filter(([, value]) => value >= 0)),
    removePrefixes: readPrefixes(reader),
    addPrefixes: readPrefixes(reader),
    removeCredentials: readList(reader, () => reader.varint()),
    addCredentials: readList(reader, readCredential),
  };
}

const changeTenant: Procedure<TenantChange, Tenant | Refusal> = {
  ...COMMON,
  id: FAMILY,
  name: 'tenants.change',
  decode: whole(decodeChange),
  run(tx, change) {
    const tenant = planChange(tx, change);
    if (tenant instanceof Refusal) return tenant;
    const tenants = tenantsOf(tx);
    const needsCount = tenant.prefixVersion !== tenants.named(change.name)?.prefixVersion;
    if (needsCount && tx.tenants!.isCounting) return BEING_COUNTED;
    const { settings } = tenants;
    tx.put(TENANTS, SETTINGS_KEY, {
      ...settings,
      ...(settings.abandoned && {
        abandoned: settings.abandoned.filter((one) => one !== tenant.database),
      }),
      lastTenant: Math.max(settings.lastTenant, tenant.id),
      lastCredential: settings.lastCredential + (change.addCredentials?.length ?? 0),
      count: needsCount ? { tenant: tenant.id, endsAt: endOfCount(tx) } : settings.count,
    });
    const had = tenants.named(change.name)?.record.credentials ?? [];
    retire(
      tx,
      had.filter(({ number }) => change.removeCredentials?.includes(number)),
    );
    tx.put(TENANTS, change.name, tenant.record);
    for (const { space, prefix, isReadOnly } of change.addPrefixes ?? []) {
      if (!isReadOnly) tx.tenants!.prefixAdded(tx, space, prefix);
    }
    return tenant;
  },
};

const addWithDatabase: Procedure<TenantChange, Tenant | Refusal> = {
  ...changeTenant,
  version: 2,
  since: SINCE.tenantDatabases,
  decode: whole((reader) => {
    const number = reader.varint();
    const adoptsKeys = readChoice(reader, [false, true], 'way to take a database');
    return { ...decodeChange(reader), database: { number, adoptsKeys } };
  }),
};

/** A removed certificate stays valid, and would otherwise pass for a metrics collector's. */
function retire(tx: Transaction, removed: readonly Credential[]): void {
  const names = removed.filter(({ kind }) => kind === 'certificate').map(({ value }) => value);
  if (names.length === 0 || tx.featureLevel < SINCE.tenantDatabases) return;
  const { settings } = tenantsOf(tx);
  const retired = [...new Set([...(settings.retired ?? []), ...names])];
  tx.put(TENANTS, SETTINGS_KEY, { ...settings, retired });
}

function endOfCount(tx: Transaction): number {
  const entries = tx.tenants!.countEntries;
  return entries === 0 ? 0 : tx.entryIndex + entries - 1;
}

/** Its result is the former `Tenant`, or a `Refusal`. The tenant's data and leases stay. */
export const encodeRemove = (name: string): Uint8Array =>
  headOf(removeTenant).byteString(name).take();

const removeTenant: Procedure<string, Tenant | Refusal> = {
  ...COMMON,
  id: FAMILY + 1,
  name: 'tenants.remove',
  decode: whole((reader) => reader.byteString()),
  run(tx, name) {
    const tenant = tenantsOf(tx).named(name);
    if (tenant === undefined) return unknownTenant(name);
    tx.delete(TENANTS, name);
    retire(tx, tenant.record.credentials);
    // Otherwise its keys would pass to the tenants whose prefixes they happen to have.
    if (tenant.database !== undefined && isInUse(tx, tenant.database)) {
      const { settings } = tenantsOf(tx);
      const abandoned = [...(settings.abandoned ?? []), tenant.database];
      tx.put(TENANTS, SETTINGS_KEY, { ...settings, abandoned });
    }
    return tenant;
  },
};

/** `seed` enables authentication, unless it was ever enabled or disabled. */
const AUTH_ACTIONS = ['disable', 'enable', 'seed'] as const;
export type AuthAction = (typeof AUTH_ACTIONS)[number];

/** Its result is whether `requiresLogin` changed. */
export const encodeAuth = (action: AuthAction): Uint8Array =>
  headOf(setAuth).u8(AUTH_ACTIONS.indexOf(action)).take();

const setAuth: Procedure<AuthAction, boolean> = {
  ...COMMON,
  id: FAMILY + 2,
  name: 'tenants.set-auth',
  decode: whole((reader) => readChoice(reader, AUTH_ACTIONS, 'change of authentication')),
  run(tx, action) {
    const { settings, requiresLogin } = tenantsOf(tx);
    if (action === 'seed' && settings.auth !== 'unset') return false;
    const auth = action === 'disable' ? 'disabled' : 'enabled';
    if (auth !== settings.auth) tx.put(TENANTS, SETTINGS_KEY, { ...settings, auth });
    return requiresLogin !== (auth === 'enabled');
  },
};

/** An adapter names it in its extension's `uses`. */
export const tenantsExtension: Extension = {
  name: 'tenants',
  keyspaces: [TENANTS],
  procedures: [
    changeTenant,
    removeTenant,
    setAuth,
    restoreRecord,
    addWithDatabase,
    restoreWithDatabase,
  ],
  tenancy: TENANTS,
};
