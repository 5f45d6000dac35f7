import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { Transaction } from '@lockstep/state-machine';
import { tenantsOf } from '@lockstep/tenants';
import { dropElements, duplicateElements } from '../state/collections.ts';
import type { CommandSpec, Execution } from '../state/command.ts';
import { databaseFrom, keyspaceOf } from '../state/keyspaces.ts';
import { everyKey, type ScanIndex } from '../state/scan.ts';
import {
  elementBytes,
  type LargeCollection,
  type RedisValue,
  writtenBytes,
} from '../state/value.ts';
import { requireSpace, writing } from '../values/access.ts';
import { CommandError } from '../wire/errors.ts';
import { parseInteger } from '../wire/integer.ts';
import { OK, type Reply } from '../wire/reply.ts';
import { family, NOT_FOR_LOCKS, noKeys, WRITE_FAST } from './row.ts';

/** Counts the keys of both databases, and the elements of their large collections. */
const RECORDS_MAX = 4000;
/** Each key is deleted and written. */
const KEY_STEPS = 160;
/** A key is hashed on both delete and insert, which takes longer than copying it. */
const KEY_PASSES = 4;
/** Steps per element of a small collection. */
const SMALL_ELEMENT_STEPS = 4;
const TOO_LARGE =
  `ERR SWAPDB would hold up others while it moves more than ${RECORDS_MAX} keys and elements: ` +
  'use SCAN and MOVE';

function parseIndex(text: ByteString, which: string): number {
  const index = parseInteger(text);
  if (typeof index === 'number' && index === (index | 0)) return index;
  throw new CommandError(`ERR invalid ${which} DB index`);
}

const isLarge = (value: RedisValue): value is LargeCollection =>
  value.kind !== 'string' && value.elements === undefined;

function refuseOwned(tx: Transaction, db: number): void {
  const tenants = tenantsOf(tx);
  const owner = tenants.byId(tenants.ownerOfDatabase(db) ?? 0);
  if (owner === undefined) return;
  throw new CommandError(
    `ERR database ${db} belongs to tenant ${owner.name}, and cannot be swapped: use SCAN and MOVE`,
  );
}

function movesOf(tx: Transaction, from: number, to: number) {
  return Array.from(everyKey(tx.index<ScanIndex>(keyspaceOf(from))), (key) => {
    const { value, deadline, lease } = tx.get(keyspaceOf(from), key)!;
    return { from, to, key, value, deadline, lease };
  });
}

/** Moves the keys one by one, because each needs a new token: a name's token must not decrease. */
function swapdb(execution: Execution, argv: readonly ByteString[]): Reply {
  const [first, second] = [parseIndex(argv[1]!, 'first'), parseIndex(argv[2]!, 'second')];
  const [a, b] = [databaseFrom(execution, first), databaseFrom(execution, second)];
  if (a === b) return OK;
  const tx = writing(execution);
  if (tx.featureLevel >= SINCE.redisOwnedSwap) for (const db of [a, b]) refuseOwned(tx, db);
  const keys = tx.size(keyspaceOf(a)) + tx.size(keyspaceOf(b));
  if (keys > RECORDS_MAX) throw new CommandError(TOO_LARGE);
  tx.spend(KEY_STEPS * keys);
  const moves = [...movesOf(tx, a, b), ...movesOf(tx, b, a)];
  const records = moves.reduce((sum, { value }) => sum + (isLarge(value) ? value.size : 0), keys);
  if (records > RECORDS_MAX) throw new CommandError(TOO_LARGE);
  // Swapping needs space: elements are copied, and the old ones are freed only gradually.
  if (records > keys) requireSpace(execution);
  for (const { key, value } of moves) {
    execution.spendBytes(KEY_PASSES * key.length + writtenBytes(value));
    if (value.kind !== 'string') tx.spend(SMALL_ELEMENT_STEPS * (value.elements?.length ?? 0));
  }
  for (const { from, key } of moves) tx.delete(keyspaceOf(from), key);
  for (const { from, to, key, value, deadline, lease } of moves) {
    const moved = isLarge(value)
      ? duplicateElements(tx, from, to, value, (one) => execution.spendBytes(elementBytes(one)))
      : value;
    dropElements(tx, from, value);
    tx.put(keyspaceOf(to), key, moved, { deadline, lease, token: 'new' });
  }
  return OK;
}

const { write } = family(['keyspace', 'dangerous'], SINCE.redisCollections);

export const swapCommand: CommandSpec = write(
  'swapdb',
  3,
  WRITE_FAST,
  noKeys('closed'),
  'Exchanges the keys of two databases.',
  swapdb,
  { ...NOT_FOR_LOCKS, removal: () => 'rename' },
);
