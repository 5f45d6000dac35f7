// The commands whose whole effect is to replace values, whatever was there. If such a command is
// late and gives way to another one, the later commands of its connection are still applied.
import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { Transaction } from '@lockstep/state-machine';
import { markOverwrite } from '@lockstep/state-machine';
import { keyspaceOf } from '../state/keyspaces.ts';
import { isExpiryUnit } from '../values/expiry.ts';
import { keyword } from '../wire/keyword.ts';
import { isError, type Reply } from '../wire/reply.ts';
import type { CommandArguments } from './encoding.ts';

/** A longer command is not marked, so that it displaces no other recent overwrites. */
const WORDS_MAX = 34;

const namesOfPairs = (pairs: readonly ByteString[]): ByteString[] =>
  pairs.filter((_, at) => at % 2 === 0);

/** Call it after a command that is neither in a script nor in MULTI. */
export function markOverwrites(
  tx: Transaction,
  { db, argv }: CommandArguments,
  reply: Reply,
): void {
  if (argv.length > WORDS_MAX || isError(reply) || tx.featureLevel < SINCE.replacedValues) return;
  const keyspace = keyspaceOf(db);
  switch (argv[0]!.toLowerCase()) {
    case 'set':
      if (argv.length === 3 || (argv.length === 5 && isExpiryUnit(keyword(argv[3]!))))
        markOverwrite(tx, keyspace, argv[1]!);
      return;
    case 'setex':
    case 'psetex':
      markOverwrite(tx, keyspace, argv[1]!);
      return;
    case 'mset':
      for (const key of namesOfPairs(argv.slice(1))) markOverwrite(tx, keyspace, key);
      return;
    case 'del':
    case 'unlink':
      for (const key of argv.slice(1)) markOverwrite(tx, keyspace, key);
      return;
    case 'hset':
    case 'hmset':
      markOverwrite(tx, keyspace, argv[1]!, namesOfPairs(argv.slice(2)));
  }
}
