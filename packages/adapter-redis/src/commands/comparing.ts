// What the options of SET and EXPIRE say about a key's value, before the command has parsed them.
import type { ByteString } from '@lockstep/model';

const REVEALS = /^(GET|IFEQ|IFNE|IFDEQ|IFDNE)$/i;

/** Whether an option returns or compares the value, which needs permission to read. */
export const revealsValue = (argv: readonly ByteString[]): boolean =>
  argv.some((word, i) => i > 2 && REVEALS.test(word));

export const isEquality = (word: ByteString): boolean => /^IFD?EQ$/i.test(word);

/** Whether the command takes effect only if the key has a given value. */
export const requiresValue = (argv: readonly ByteString[]): boolean =>
  argv.some((word, i) => i > 2 && isEquality(word));
