// Checks commands on bridged keys from SINCE.strictBridges on. The place's `objection` checks the
// resulting value at the end of the transaction.
import type { ByteString } from '@lockstep/model';
import { type CommandSpec, type Execution, hasFlag } from '../state/command.ts';
import { findDatabase, keyspaceOf, scriptKeyspace } from '../state/keyspaces.ts';
import {
  REDISSON_COMPANIONS,
  redissonName,
  SIDE_KEYS,
  Unserved,
} from '../state/locks/unserved-claims.ts';
import { refuseIfBridged } from '../values/bridged-claims.ts';

const TYPE_CAUSES = { hash: Unserved.Hash, zset: Unserved.SortedSet } as const;

/** Refuses a write of a key that is not bridged itself, but is part of a claim on one. */
export function checkSideKey(
  execution: Execution,
  { name }: CommandSpec,
  [, key = '', text]: readonly ByteString[],
): void {
  for (const { command, locksOf, cause, isVote } of SIDE_KEYS) {
    if (command !== name) continue;
    for (const bridged of locksOf(key)) {
      const held = execution.reader.get(keyspaceOf(execution.db), bridged)?.value;
      const follows = isVote && bridged !== key && held?.kind === 'string' && held.text === text;
      if (!follows) refuseIfBridged(execution, bridged, cause, key);
    }
  }
}

/** Refuses a move onto a bridged key, which may be in another database. A move away releases. */
export function checkMove(
  execution: Execution,
  { bridged }: CommandSpec,
  argv: readonly ByteString[],
): void {
  if (!('movesTo' in bridged)) return;
  const [key, number] = bridged.movesTo(argv);
  const db = number === undefined ? execution.db : findDatabase(execution, number);
  if (db === undefined || execution.tenant?.uses(db) === false) return;
  refuseIfBridged(execution, key, Unserved.Moved, key, db);
}

/** Refuses a write of a bridged key that cannot wait for a turn. */
export function checkWrite(execution: Execution, spec: CommandSpec, key: ByteString): void {
  const { bridged } = spec;
  if (!hasFlag(spec, 'write') || 'movesTo' in bridged) return;
  const kind = execution.reader.get(keyspaceOf(execution.db), key)?.value.kind;
  if ('served' in bridged) {
    const { served } = bridged;
    if (served === 'any' || kind === undefined || kind === served) return;
    // A script could swallow WRONGTYPE, and poll for ever.
    refuseIfBridged(execution, key, TYPE_CAUSES[served]);
    return;
  }
  const takesAway = !hasFlag(spec, 'denyoom') && !hasFlag(spec, 'blocking');
  // A holder from before the strict rules can still remove itself from its collection.
  if (takesAway && kind !== undefined && kind !== 'string' && kind !== 'hash') return;
  refuseIfBridged(execution, key, Unserved[bridged.refused]);
}

/** Redisson's semaphores only read the key while they wait, so look for them in the source. */
const COUNTED_KEY = /['"](?:in|de)cr(?:by)?['"]\s{0,8},\s{0,8}KEYS\[(\d{1,4})\]/gi;

const UNPAID_BYTES_MAX = 4096;

/** Refuses a script that has `bridged` among its `keys` and is not the holder's. */
export function checkScript(
  execution: Execution,
  { name }: CommandSpec,
  [, called = '']: readonly ByteString[],
  keys: readonly ByteString[],
  bridged: readonly ByteString[],
): void {
  const declared = new Set(keys);
  for (const key of bridged) {
    for (const { prefix, cause } of REDISSON_COMPANIONS) {
      if (declared.has(redissonName(prefix, key))) refuseIfBridged(execution, key, cause);
    }
  }
  if (name === 'fcall') return;
  const kept =
    name === 'eval' ? undefined : execution.reader.get(scriptKeyspace, called.toLowerCase());
  const source = kept?.value.body ?? called;
  // Below the strict level, the search must not change what a command costs.
  if (execution.tx?.bridge.isStrict) execution.spendBytes(source.length);
  else if (source.length > UNPAID_BYTES_MAX) return;
  for (const [, number] of source.matchAll(COUNTED_KEY)) {
    const key = keys[Number(number) - 1];
    if (key !== undefined) refuseIfBridged(execution, key, Unserved.Counter);
  }
}
