import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface Instructions {
  readonly all: number;
  /** The part in V8's optimizing compilers, which falls to nothing in a long run. */
  readonly compiler: number;
}

const COMPILER = /v8::internal::(compiler::|maglev::|Zone|(Macro)?Assembler|FrameTranslation)/;

/** The words before the counted command. */
export const cachegrind = (directory: string): string[] => [
  ...['valgrind', '--tool=cachegrind', '--cache-sim=no', '--smc-check=all-non-file'],
  ...[`--log-file=${directory}/valgrind.log`, `--cachegrind-out-file=${directory}/counts.%p`],
];

function read(path: string): Instructions {
  let [all, compiler, isCompiler] = [0, 0, false];
  for (const line of readFileSync(path, 'utf8').split('\n')) {
    if (line.startsWith('fn=')) isCompiler = COMPILER.test(line);
    const count = Number(/^\d+ (\d+)/.exec(line)?.[1] ?? 0);
    all += count;
    if (isCompiler) compiler += count;
  }
  return { all, compiler };
}

/** The instructions between the last two times that a process saved its counts, before it ended. */
export function instructionsIn(directory: string): Instructions {
  const [, end, begin] = readdirSync(directory)
    .filter((name) => name.startsWith('counts.'))
    .map((name) => read(join(directory, name)))
    .sort((a, b) => b.all - a.all);
  if (end === undefined || begin === undefined) throw new Error('Cachegrind left no counts');
  return { all: end.all - begin.all, compiler: end.compiler - begin.compiler };
}
