import { type ByteString, invariant, NO_LEASE, SINCE } from '@lockstep/model';
import {
  confirmKey,
  mayTake,
  OutOfSpace,
  type PutOptions,
  type Transaction,
} from '@lockstep/state-machine';
import { dropElements, spendOnName } from '../state/collections.ts';
import type { Execution } from '../state/command.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { hasNotifyFlag, notifyKeyspace } from '../state/notification.ts';
import type { RedisRecord } from '../state/value.ts';
import {
  type Collection,
  type CollectionKind,
  claimedValue,
  type RedisValue,
  stringValue,
  writtenBytes,
} from '../state/value.ts';
import { CommandError, OUT_OF_MEMORY, WRONG_TYPE } from '../wire/errors.ts';
import type { Expiry } from './expiry.ts';

/** The transaction of a write command. Writes never run outside the log. */
export function writing(execution: Execution): Transaction {
  invariant(execution.tx !== undefined, 'a command that writes ran on a read-only view');
  return execution.tx;
}

/** If the store is full, undoes the transaction: a script or EXEC may already have written. */
export function requireSpace(execution: Execution): void {
  const { outOfSpace, featureLevel } = writing(execution);
  if (!outOfSpace) return;
  throw featureLevel >= SINCE.redisWholeWhenFull
    ? new OutOfSpace()
    : new CommandError(OUT_OF_MEMORY);
}

/** Writes a record in any database, and emits the `new` notification if the key was absent. */
export function putRecord(
  execution: Execution,
  db: number,
  key: ByteString,
  value: RedisValue,
  options?: PutOptions,
): RedisRecord {
  const tx = writing(execution);
  const keyspace = keyspaceOf(db);
  spendOnName(tx, key);
  if (hasNotifyFlag(tx, 'n') && tx.get(keyspace, key) === undefined) {
    notifyKeyspace(tx, db, 'n', 'new', key);
  }
  return tx.put(keyspace, key, value, options);
}

/** For NX: the key is absent, and no waiter has priority (see the option lock-barging). */
export function isFree(execution: Execution, key: ByteString): boolean {
  return execution.get(key) === undefined && mayTakeAbsent(execution, key);
}

/** `isFree` for a key that is known to be absent. */
export function mayTakeAbsent(execution: Execution, key: ByteString): boolean {
  spendOnQueue(execution, key, 1);
  return mayTake(execution.reader, keyspaceOf(execution.db), key);
}

/** One scan of a queue is bounded by its length, but a script or EXEC may do thousands. */
export function spendOnQueue(execution: Execution, key: ByteString, stepsEach: number): void {
  const { reader, db, nested } = execution;
  if (!nested || reader.featureLevel < SINCE.redisCosts) return;
  execution.spend(stepsEach * reader.waiterCount(keyspaceOf(db), key));
}

/** Text of a string record; throws WRONGTYPE for other kinds. */
export function textOf(record: RedisRecord): ByteString {
  const { value } = record;
  if (value.kind !== 'string') throw new CommandError(WRONG_TYPE);
  return value.text;
}

/** The string at `key`, undefined when there is none; throws WRONGTYPE. */
export function getText(execution: Execution, key: ByteString): ByteString | undefined {
  const record = execution.get(key);
  if (record === undefined) return undefined;
  const text = textOf(record);
  execution.spendBytes(text.length);
  return text;
}

/** SET: replaces the value, and drops the former deadline, lease and hold. */
export function replaceText(
  execution: Execution,
  key: ByteString,
  text: ByteString,
  expiry?: Expiry,
  isClaimed = false,
): RedisRecord {
  const bare = isClaimed ? claimedValue(text) : stringValue(text);
  const value: RedisValue =
    expiry?.absolute === undefined ? bare : { ...bare, absolute: expiry.absolute };
  dropFormer(execution, key);
  const options: PutOptions = { deadline: expiry?.deadline ?? 0, lease: NO_LEASE };
  return putRecord(execution, execution.db, key, value, options);
}

/** APPEND, INCR and the like: changes the text, but keeps the deadline, lease and hold. */
export function updateText(
  execution: Execution,
  key: ByteString,
  text: ByteString,
  isAdded = true,
): RedisRecord {
  execution.spendBytes(text.length);
  const value = execution.get(key)?.value;
  const absolute = value?.kind === 'string' ? value.absolute : undefined;
  const next: RedisValue = absolute ? { ...stringValue(text), absolute } : stringValue(text);
  const record = putRecord(execution, execution.db, key, next);
  if (isAdded) execution.tx?.late?.merged();
  return record;
}

/** Changes only a record's deadline. */
export function setExpiry(
  execution: Execution,
  key: ByteString,
  record: RedisRecord,
  expiry: Expiry | undefined,
): void {
  execution.spendBytes(writtenBytes(record.value));
  const deadline = expiry?.deadline ?? 0;
  const value = expiresAt(record.value, expiry?.absolute);
  writing(execution).put(keyspaceOf(execution.db), key, value, { deadline });
  const isLonger = deadline === 0 || (record.deadline !== 0 && deadline >= record.deadline);
  if (isLonger) execution.tx?.late?.merged();
}

/** Usually returns `value` itself: a lock that is extended seldom has an absolute expiry. */
function expiresAt(value: RedisValue, absolute: RedisValue['absolute']): RedisValue {
  if (value.absolute === absolute) return value;
  const { absolute: _, ...rest } = value;
  return absolute === undefined ? rest : { ...rest, absolute };
}

/** Deletes a key and emits its notification. Returns false if it did not exist. */
export function deleteKey(execution: Execution, key: ByteString): boolean {
  dropFormer(execution, key);
  const gone = writing(execution).delete(keyspaceOf(execution.db), key) !== undefined;
  if (gone) execution.notify('g', 'del', key);
  else confirmKey(writing(execution), keyspaceOf(execution.db), key);
  return gone;
}

/** Frees the elements of the value at `key`. Call before deleting or replacing it. */
export function dropFormer(execution: Execution, key: ByteString, db = execution.db): void {
  const former = execution.reader.get(keyspaceOf(db), key);
  if (former !== undefined) dropElements(writing(execution), db, former.value);
}

/** The collection at `key`, undefined when there is none; throws WRONGTYPE for other kinds. */
export function getCollection(
  execution: Execution,
  key: ByteString,
  kind: CollectionKind,
): Collection | undefined {
  const value = execution.get(key)?.value;
  if (value === undefined) return undefined;
  if (value.kind === 'string' || value.kind !== kind) throw new CommandError(WRONG_TYPE);
  return value;
}

const COPIED_STEPS = 6;

/** Writes a collection's record. An existing one keeps its deadline and token. */
export function putCollection(
  execution: Execution,
  key: ByteString,
  value: Collection,
  isMerged = true,
): void {
  // A small collection is copied and encoded whole.
  execution.spend(COPIED_STEPS * (value.elements?.length ?? 0));
  execution.spendBytes(writtenBytes(value));
  putRecord(execution, execution.db, key, value);
  if (isMerged) execution.tx?.late?.merged();
}
