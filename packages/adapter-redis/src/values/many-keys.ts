import type { ByteString } from '@lockstep/model';
import { CommandError, SYNTAX_ERROR } from '../wire/errors.ts';
import { parseInteger } from '../wire/integer.ts';
import { countOf } from './collection-command.ts';

/** Parses `numkeys key… where [COUNT n]` of LMPOP and ZMPOP, starting at `at`. */
export function parseManyKeys(argv: readonly ByteString[], at: number) {
  const numkeys = parseInteger(argv[at]!);
  if (typeof numkeys !== 'number' || numkeys < 1) {
    throw new CommandError('ERR numkeys should be greater than 0');
  }
  const keys = argv.slice(at + 1, at + 1 + numkeys);
  const [where, word, count, ...rest] = argv.slice(at + 1 + numkeys);
  if (where === undefined || rest.length > 0) throw new CommandError(SYNTAX_ERROR);
  return { keys, where, count: parseCount(word, count) };
}

function parseCount(word: ByteString | undefined, text: ByteString | undefined): number {
  if (word === undefined) return 1;
  if (word.toUpperCase() !== 'COUNT' || text === undefined) throw new CommandError(SYNTAX_ERROR);
  const count = countOf(text, 'ERR count should be greater than 0');
  if (count < 1) throw new CommandError('ERR count should be greater than 0');
  return count;
}

/** Builds `keysOf` for a command whose key count is argument `at`. */
export function manyKeysAt(at: number) {
  return (argv: readonly ByteString[]): readonly ByteString[] | undefined => {
    const numkeys = parseInteger(argv[at] ?? '');
    if (typeof numkeys !== 'number' || numkeys < 1 || argv.length <= at + numkeys) return undefined;
    return argv.slice(at + 1, at + 1 + numkeys);
  };
}
