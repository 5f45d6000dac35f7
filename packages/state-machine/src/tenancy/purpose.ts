// A known library's release is paid for by `depositBytes`. Others are recognized by their effect.
import type { TenantRights } from '../contract.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { namedRecordsOf, recordCharge } from './charges.ts';

/** A counter that gains a digit, or a renewal from a second connection, is not new data. */
export const SLACK_BYTES = 64;
/** No lock's record is larger, and no release adds more. */
const LOCK_BYTES_MAX = 2048;
const LOCK_RECORDS_MAX = 16;

/**
 * `release`: it adds only markers, which expire and are named after a key that it deletes.
 * `upkeep`: it adds a few bytes to a small key that expires, or moves something between small keys.
 */
export type Purpose = 'release' | 'upkeep' | 'other';

interface Effect {
  readonly name: string;
  readonly before: number;
  readonly after: number;
  readonly expires: boolean;
}

/** `dataBytes` is what the transaction adds in all. */
export function purposeOf(
  tx: MachineTransaction,
  tenant: TenantRights,
  dataBytes: number,
): Purpose {
  if (dataBytes > LOCK_BYTES_MAX) return 'other';
  const effects = effectsOf(tx, tenant);
  if (effects.length > LOCK_RECORDS_MAX) return 'other';
  const grown = effects.filter(({ before, after }) => after > before);
  const kept = effects.filter(({ before, after }) => before > 0 && after <= before);
  const grownBytes = grown.reduce((sum, { before, after }) => sum + after - before, 0);
  const isMarker = ({ name, before, expires }: Effect): boolean =>
    before === 0 && expires && kept.some((lock) => lock.after === 0 && name.includes(lock.name));
  if (dataBytes <= grownBytes && grown.every(isMarker)) return 'release';
  if (grown.some(({ after }) => after > LOCK_BYTES_MAX)) return 'other';
  const renews = dataBytes <= SLACK_BYTES && grown.every(({ expires }) => expires);
  return renews || kept.some(({ before, after }) => after < before) ? 'upkeep' : 'other';
}

/** The net change of each of the tenant's keys. */
function effectsOf(tx: MachineTransaction, tenant: TenantRights): Effect[] {
  const effects = new Map<string, Effect>();
  for (const { keyspace, key, record, previous } of tx.changes()) {
    if (!tenant.mayRecord('write', keyspace, key)) continue;
    const id = `${keyspace.id} ${key}`;
    effects.set(id, {
      name: namedRecordsOf(keyspace)!.space.stemOf?.(key) ?? key,
      before: effects.get(id)?.before ?? recordCharge(keyspace, key, previous),
      after: recordCharge(keyspace, key, record),
      expires: record !== undefined && (record.deadline !== 0 || record.lease !== 0),
    });
    if (effects.size > LOCK_RECORDS_MAX) break;
  }
  return [...effects.values()];
}
