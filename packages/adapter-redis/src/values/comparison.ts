import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { Execution } from '../state/command.ts';
import { digestOf } from '../wire/digest.ts';
import { CommandError } from '../wire/errors.ts';

/** A condition of SET or DELEX on a key's value or its digest. */
export interface Comparison {
  readonly kind: 'IFEQ' | 'IFNE' | 'IFDEQ' | 'IFDNE';
  readonly text: ByteString;
}

export function isComparison(execution: Execution, word: string): word is Comparison['kind'] {
  if (word === 'IFEQ' || word === 'IFNE') return true;
  const { featureLevel } = execution.reader;
  return (word === 'IFDEQ' || word === 'IFDNE') && featureLevel >= SINCE.redisComparisons;
}

const DIGEST_LENGTH = 16;

/** Throws for a digest of the wrong length. As in Redis, that is checked only on comparison. */
export function holdsFor(
  execution: Execution,
  { kind, text }: Comparison,
  present: ByteString,
): boolean {
  if (kind === 'IFEQ') return present === text;
  if (kind === 'IFNE') return present !== text;
  if (text.length !== DIGEST_LENGTH) {
    throw new CommandError(`ERR must be exactly ${DIGEST_LENGTH} hexadecimal characters`);
  }
  return (countedDigest(execution, present) === text.toLowerCase()) === (kind === 'IFDEQ');
}

/** Hashing costs more steps than `spendBytes` charges. */
export function countedDigest(execution: Execution, text: ByteString): ByteString {
  execution.spend(text.length >> 3);
  return digestOf(text);
}
