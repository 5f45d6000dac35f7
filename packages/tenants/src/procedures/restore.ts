// Carries tenants through a backup format that is not Lockstep's own.
import {
  BinaryReader,
  BinaryWriter,
  type ByteString,
  type LeaseKind,
  SINCE,
  whole,
  writeCommandHead,
} from '@lockstep/model';
import {
  encodeRaiseFeatureLevel,
  type Lease,
  type Procedure,
  type StateReader,
} from '@lockstep/state-machine';
import { TENANTS } from '../state/directory.ts';
import {
  INITIAL_SETTINGS,
  needsLevel5,
  readList,
  SETTINGS_KEY,
  type StoredValue,
  storedValueCodec,
} from '../state/record.ts';

interface LeaseName {
  readonly kind: LeaseKind;
  readonly id: bigint;
}

interface SavedRecord {
  readonly key: ByteString;
  readonly leases: readonly LeaseName[];
  readonly value: StoredValue;
}

/** One row for the settings and for each tenant. Empty if the cluster has never had either. */
export function savedTenants(
  state: StateReader,
  leases: Iterable<Lease>,
): [name: ByteString, row: Uint8Array][] {
  const owned = new Map<number, LeaseName[]>();
  const rows: [ByteString, Uint8Array][] = [];
  if (state.get(TENANTS, SETTINGS_KEY) === undefined) return rows;
  for (const lease of leases) {
    const { tenant = 0 } = lease;
    if (!owned.has(tenant)) owned.set(tenant, []);
    owned.get(tenant)!.push(lease);
  }
  state.scan(TENANTS, (key, { value }) => {
    const own = (value.kind === 'tenant' && owned.get(value.id)) || [];
    const writer = new BinaryWriter(256).byteString(key).varint(own.length);
    for (const { kind, id } of own) writer.u8(kind).i64(id);
    storedValueCodec.encode(writer, value);
    rows.push([key, writer.take()]);
    return true;
  });
  return rows;
}

/** The commands that restore those rows into a state that has their leases, and no tenant. */
export function* restoreCommands(rows: Iterable<Uint8Array>): Generator<Uint8Array> {
  let level = 0;
  for (const row of rows) {
    const { value } = restoreRecord.decode(new BinaryReader(row));
    const { id, version, since = 0 } = needsLevel5(value) ? restoreWithDatabase : restoreRecord;
    if (since > level) yield encodeRaiseFeatureLevel(since);
    level = Math.max(level, since);
    yield writeCommandHead(new BinaryWriter(256), id, version).raw(row).take();
  }
}

export const restoreRecord: Procedure<SavedRecord, void> = {
  id: 0x0603,
  version: 1,
  since: SINCE.tenants,
  name: 'tenants.restore',
  readOnly: false,
  decode: whole((reader) => ({
    key: reader.byteString(),
    leases: readList(reader, () => ({ kind: reader.u8() as LeaseKind, id: reader.i64() })),
    value: storedValueCodec.decode(reader),
  })),
  run(tx, { key, leases, value }) {
    if (value.kind === 'settings') {
      // The count names an entry of the old log.
      tx.put(TENANTS, key, { ...value, count: INITIAL_SETTINGS.count });
      return;
    }
    tx.put(TENANTS, key, value);
    for (const { kind, id } of leases) {
      const lease = tx.leaseById(kind, id);
      if (lease !== undefined) tx.tenants!.giveLease(tx, lease.handle, value.id);
    }
    for (const { space, prefix, isReadOnly } of value.prefixes) {
      if (!isReadOnly) tx.tenants!.prefixAdded(tx, space, prefix);
    }
  },
};

export const restoreWithDatabase: Procedure<SavedRecord, void> = {
  ...restoreRecord,
  version: 2,
  since: SINCE.tenantDatabases,
};
