// Bounds the tombstones without raising the index of unrelated keys: neighbours in key order are
// replaced by their common prefix. The result is replicated, so any change needs a feature level.
import type { ByteString, Revision } from '@lockstep/model';
import type { KeyspaceDefinition, Transaction } from '@lockstep/state-machine';
import { MEMORY_COST } from '@lockstep/state-machine';
import { hasKeysUnder } from './indexes.ts';
import { DELETED_PREFIX_BYTES_MAX, DELETED_PREFIXES, TOMBSTONES } from './keyspaces.ts';

const GROUP_SIZE = 16;
/** One round merges this share of the groups. */
const MERGED_SHARE = 1 / 4;
/** Merging goes on until this share of the limits is used, so that it is rare. */
const TARGET_SHARE = 7 / 8;

interface Deletion {
  readonly keyspace: KeyspaceDefinition<Revision>;
  readonly key: ByteString;
  readonly revision: Revision;
}

export interface TombstoneLimits {
  readonly count: number;
  readonly bytes: number;
}

export const tombstoneBytes = (key: ByteString): number => MEMORY_COST.record + key.length;

/** Records that `keys` were just deleted, and merges tombstones until all fit the limits. */
export function mergeTombstones(
  tx: Transaction,
  keys: readonly ByteString[],
  limits: TombstoneLimits,
): void {
  const stored: Deletion[] = [];
  for (const keyspace of [TOMBSTONES, DELETED_PREFIXES]) {
    tx.range(keyspace, '', undefined, (key, { value }) => {
      return stored.push({ keyspace, key, revision: value }) > 0;
    });
  }
  let all = stored.concat(
    keys.map((key) => ({ keyspace: TOMBSTONES, key, revision: tx.revision })),
  );
  while (all.length > 1 && !fit(all, limits)) all = mergeSome(tx, all);

  const unstored = new Set(all);
  for (const one of stored) if (!unstored.delete(one)) tx.delete(one.keyspace, one.key);
  for (const { keyspace, key, revision } of unstored) {
    tx.put(keyspace, key, Math.max(revision, tx.get(keyspace, key)?.value ?? 0));
  }
}

const fit = (all: readonly Deletion[], { count, bytes }: TombstoneLimits): boolean =>
  all.length <= TARGET_SHARE * count &&
  all.reduce((sum, { key }) => sum + tombstoneBytes(key), 0) <= TARGET_SHARE * bytes;

/** Prefers prefixes without keys, which raise the index of no other key, and then long ones. */
function mergeSome(tx: Transaction, all: Deletion[]): Deletion[] {
  all.sort((a, b) => (a.key < b.key ? -1 : Number(a.key > b.key)));
  const groups: { members: Deletion[]; prefix: ByteString; hasKeys: number }[] = [];
  let at = 0;
  for (; at < all.length - 1; at += GROUP_SIZE) {
    const members = all.slice(at, at + GROUP_SIZE);
    const prefix = commonPrefix(members[0]!.key, members.at(-1)!.key);
    groups.push({ members, prefix, hasKeys: Number(hasKeysUnder(tx, prefix)) });
  }
  groups.sort((a, b) => a.hasKeys - b.hasKeys || b.prefix.length - a.prefix.length);
  const result = groups.flatMap(({ members, prefix }, rank): Deletion[] => {
    if (rank >= MERGED_SHARE * groups.length) return members;
    const revision = Math.max(...members.map((one) => one.revision));
    return [{ keyspace: DELETED_PREFIXES, key: prefix, revision }];
  });
  return result.concat(all.slice(at));
}

function commonPrefix(a: ByteString, b: ByteString): ByteString {
  const max = Math.min(a.length, DELETED_PREFIX_BYTES_MAX);
  let length = 0;
  while (length < max && a[length] === b[length]) length++;
  return a.slice(0, length);
}
