// Frozen: attempts on bridged locks below SINCE.strictBridges.

import type { ByteString } from '@lockstep/model';
import { BRIDGED_OWNER_BYTES_MAX, lockPlaceAt, type Transaction } from '@lockstep/state-machine';
import { resolveInLog } from '../commands/command-table.ts';
import { keysOf } from '../state/command-keys.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { bridgedOwner } from '../state/locks/bridge.ts';
import { isError, isQueued, type Reply } from '../wire/reply.ts';
import { claimantIn, isNumber, ownerWords, SCRIPTS } from './bridge-attempts.ts';
import type { QueuedCommand } from './queued-commands.ts';

interface Attempt {
  /** The command's bridged keys. */
  readonly keys: readonly ByteString[];
  /** A script without a TTL. Redlock's libraries send their release after each failed attempt. */
  readonly mayBeRelease: boolean;
}

/** Reports a command to the bridge before it runs, if it may be an attempt. */
function announce(tx: Transaction, { db, argv }: QueuedCommand): Attempt | undefined {
  const resolve = (words: readonly ByteString[]) => resolveInLog(words, tx.featureLevel);
  const spec = resolve(argv);
  if ('kind' in spec) return undefined;
  const words = ownerWords(spec.name, argv)?.map((word) => word.slice(0, BRIDGED_OWNER_BYTES_MAX));
  if (words === undefined) return undefined;
  const keyspace = keyspaceOf(db);
  const bridged = keysOf(spec, argv, resolve)?.filter((key) => lockPlaceAt(tx, keyspace, key));
  if (!bridged?.length) return undefined;
  const claimant = claimantIn(words);
  const isScript = SCRIPTS.has(spec.name);
  // The holder's own script is not an attempt, even if it writes nothing.
  const isHolder = (key: ByteString): boolean => {
    const value = tx.get(keyspace, key)?.value;
    return value !== undefined && claimant !== '' && bridgedOwner(value) === claimant;
  };
  const keys = isScript ? bridged.filter((key) => !isHolder(key)) : bridged;
  for (const key of keys) tx.bridge.attempts(keyspace, key, claimant);
  return { keys, mayBeRelease: isScript && !words.some(isNumber) };
}

/** Runs a transaction at level 3: if its commands write nothing, their attempts were refused. */
export function runAttempts(
  tx: Transaction,
  commands: readonly QueuedCommand[],
  run: () => Reply[],
): Reply[] {
  const attempts = commands.map((command) => announce(tx, command));
  const { revision } = tx;
  const replies = run();
  if (tx.revision !== revision) return replies;
  for (const [at, attempt] of attempts.entries()) {
    if (attempt === undefined || isError(replies[at]!) || isQueued(replies[at]!)) continue;
    const keyspace = keyspaceOf(commands[at]!.db);
    for (const key of attempt.keys) tx.bridge.refused(keyspace, key, attempt.mayBeRelease);
  }
  return replies;
}
