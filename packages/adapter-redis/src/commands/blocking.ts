import { BinaryReader, BinaryWriter, type ByteString, invariant, SINCE } from '@lockstep/model';
import type { Transaction, Waiter, WaiterKind } from '@lockstep/state-machine';
import type { SessionCommand } from '../local/client-session.ts';
import type { Category, DataCommand, Execution } from '../state/command.ts';
import { databaseOf, keyspaceOf } from '../state/keyspaces.ts';
import type { Collection, CollectionKind } from '../state/value.ts';
import { lockOfVirtualKey } from '../state/virtual-token.ts';
import { getCollection, writing } from '../values/access.ts';
import { CommandError } from '../wire/errors.ts';
import { parseFloatStrict } from '../wire/float.ts';
import { NULL_ARRAY, type Reply } from '../wire/reply.ts';
import { type Effects, family, GROW, type Keys } from './row.ts';

/**
 * A command that pops from the first non-empty key, or else waits in the queues of all its keys.
 * The waiter stores the arguments. When a key changes, waiters retry the pop, oldest first.
 */
export interface BlockingPop {
  readonly kind: 'list' | 'zset';
  readonly timeout: (argv: readonly ByteString[]) => ByteString;
  /** The keys in the order in which they are tried. Throws if other arguments are invalid. */
  readonly keys: (argv: readonly ByteString[]) => readonly ByteString[];
  readonly take: (
    execution: Execution,
    argv: readonly ByteString[],
    key: ByteString,
    value: Collection,
  ) => Reply;
  /** The reply in MULTI and scripts, where nothing blocks. A timeout always gives a null array. */
  readonly none?: Reply;
}

const NO_TIMEOUT = 'ERR timeout is not a float or out of range';

/** Converts fractional seconds to milliseconds. 0 means wait forever. */
function timeoutMs(text: ByteString): number {
  const seconds = parseFloatStrict(text);
  if (seconds === undefined) throw new CommandError(NO_TIMEOUT);
  const ms = Math.ceil(seconds * 1000);
  if (ms > Number.MAX_SAFE_INTEGER / 2) throw new CommandError('ERR timeout is out of range');
  if (ms < 0) throw new CommandError('ERR timeout is negative');
  return ms;
}

function blockingCommand(pop: BlockingPop): DataCommand {
  return (execution, argv) => {
    const keys = pop.keys(argv);
    const waitMs = timeoutMs(pop.timeout(argv));
    for (const key of keys) {
      const value = getCollection(execution, key, pop.kind);
      if (value !== undefined) return pop.take(execution, argv, key, value);
    }
    if (execution.nested) return pop.none === undefined ? NULL_ARRAY : pop.none;
    const deadline = waitMs === 0 ? 0 : execution.time + waitMs;
    const writer = new BinaryWriter(64).varint(argv.length);
    for (const word of argv) writer.byteString(word);
    const waiter = writing(execution).enqueueWaiter(
      waiterKind(pop.kind),
      keyspaceOf(execution.db),
      keys,
      deadline,
      writer.take(),
    );
    return { kind: 'queued', waiter: waiter.id };
  };
}

const waiterKind = (kind: CollectionKind) => `redis.pop-${kind}`;

/** `pops` is keyed by lower-case command name. */
export function popWaiterKinds(
  pops: ReadonlyMap<string, BlockingPop>,
  executionOf: (tx: Transaction, db: number) => Execution,
): readonly WaiterKind[] {
  return (['list', 'zset'] as const).map((kind) => ({
    name: waiterKind(kind),
    // If one waiter finds the key empty, so will all later ones.
    strict: true,
    serve(tx: Transaction, waiter: Waiter): Reply | undefined {
      const found = waiter.keys.find((key) => isKind(tx, waiter, key, kind));
      if (found === undefined) return undefined;
      const argv = readWords(waiter.args);
      const pop = pops.get(argv[0]!.toLowerCase());
      invariant(pop !== undefined, () => `nothing known waits by the name of ${argv[0]}`);
      const execution = executionOf(tx, databaseOf.get(waiter.keyspace)!);
      try {
        return pop.take(execution, argv, found, getCollection(execution, found, kind)!);
      } catch (failure) {
        // BLMOVE's target now has another type. The client gets the error, and the item stays.
        if (failure instanceof CommandError) return failure.reply;
        throw failure;
      }
    },
  }));
}

function isKind(tx: Transaction, waiter: Waiter, key: ByteString, kind: CollectionKind): boolean {
  const record = tx.get(keyspaceOf(databaseOf.get(waiter.keyspace)!), key);
  // A virtual token key hides any value that was stored under its name before.
  return record?.value.kind === kind && lockOfVirtualKey(tx, key) === undefined;
}

function readWords(args: Uint8Array): ByteString[] {
  const reader = new BinaryReader(args);
  return Array.from({ length: reader.varint() }, () => reader.byteString());
}

export function blockingSpec(
  name: string,
  arity: number,
  category: Category,
  keys: Keys,
  summary: string,
  pop: BlockingPop,
  effects: Effects,
): SessionCommand {
  const { write } = family([category], SINCE.redisCollections);
  return {
    ...write(name, arity, [...GROW, 'blocking'], keys, summary, blockingCommand(pop), effects),
    blocks: () => true,
    waitsForJobs: true,
    waitMs: (argv) => timeoutMs(pop.timeout(argv)),
    served: (_session, _argv, result) => result as Reply,
    unserved: NULL_ARRAY,
  };
}
