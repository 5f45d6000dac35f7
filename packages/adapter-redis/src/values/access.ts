import { type ByteString, invariant, NO_LEASE } from '@lockstep/model';
import { mayTake, type PutOptions, type Transaction } from '@lockstep/state-machine';
import { dropElements, spendOnName } from '../state/collections.ts';
import type { Execution } from '../state/command.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { notifyKeyspace, notifyKeyspaceEvents } from '../state/notification.ts';
import type { RedisRecord } from '../state/value.ts';
import {
  type Collection,
  type CollectionKind,
  claimedValue,
  type RedisValue,
  stringValue,
  writtenBytes,
} from '../state/value.ts';
import { CommandError, WRONG_TYPE } from '../wire/errors.ts';
import type { Expiry } from './expiry.ts';

/** The transaction of a command that writes; the door never runs those behind a barrier. */
export function writing(execution: Execution): Transaction {
  invariant(execution.tx !== undefined, 'a command that writes ran on a read-only view');
  return execution.tx;
}

/** Puts a record at `key` of any database, and tells when nothing was there. */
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
  if (tx.option(notifyKeyspaceEvents).includes('n') && tx.get(keyspace, key) === undefined) {
    notifyKeyspace(tx, db, 'n', 'new', key);
  }
  return tx.put(keyspace, key, value, options);
}

/** NX: nobody has the key, nor a right to have it before us (option lock-barging). */
export function isFree(execution: Execution, key: ByteString): boolean {
  const { reader, db } = execution;
  if (execution.get(key) !== undefined) return false;
  spendOnQueue(execution, key, 1);
  return mayTake(reader, keyspaceOf(db), key);
}

/** Members of the first release count no waiters. */
const QUEUE_LEVEL = 2;

/** One look through a queue is bounded by its length; a script or EXEC may take thousands. */
export function spendOnQueue(execution: Execution, key: ByteString, stepsEach: number): void {
  const { reader, db, nested } = execution;
  if (!nested || reader.featureLevel < QUEUE_LEVEL) return;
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

/** SET: a whole new value, the former deadline, lease and hold gone. */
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

/** APPEND, INCR …: other text, same deadline, lease and hold. */
export function updateText(execution: Execution, key: ByteString, text: ByteString): RedisRecord {
  execution.spendBytes(text.length);
  const value = execution.get(key)?.value;
  const absolute = value?.kind === 'string' ? value.absolute : undefined;
  const next: RedisValue = absolute ? { ...stringValue(text), absolute } : stringValue(text);
  return putRecord(execution, execution.db, key, next);
}

/** Moves a record's deadline and nothing else. */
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
}

/** The same value as a rule: a lock that is extended seldom has an absolute time. */
function expiresAt(value: RedisValue, absolute: RedisValue['absolute']): RedisValue {
  if (value.absolute === absolute) return value;
  const { absolute: _, ...rest } = value;
  return absolute === undefined ? rest : { ...rest, absolute };
}

/** Deletes with its notification; false when there was nothing. */
export function deleteKey(execution: Execution, key: ByteString): boolean {
  dropFormer(execution, key);
  const gone = writing(execution).delete(keyspaceOf(execution.db), key) !== undefined;
  if (gone) execution.notify('g', 'del', key);
  return gone;
}

/** What stands at `key` is about to be deleted or replaced by something else. */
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

/** Writes the record of a collection: same deadline, same token while it exists. */
export function putCollection(execution: Execution, key: ByteString, value: Collection): void {
  // A small one is copied and encoded whole.
  execution.spend(COPIED_STEPS * (value.elements?.length ?? 0));
  execution.spendBytes(writtenBytes(value));
  putRecord(execution, execution.db, key, value);
}
