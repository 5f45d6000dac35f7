// The command table has no syntax. So this finds valid forms of a command by trying it, with the
// keywords that its source mentions.
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { CommandSpec } from '../../../packages/adapter-redis/src/state/command.ts';
import type { Draw } from './draw.ts';

/** Stands for a key that no earlier request has used. */
export const KEY = '<key>';

/** Each creates a key, and when repeated takes its numbers and lengths one step further. */
export const STEPS: readonly (readonly string[])[] = [
  `INCR ${KEY}`,
  `APPEND ${KEY} a`,
  `HINCRBY ${KEY} a 1`,
  `LPUSH ${KEY} a`,
  `SADD ${KEY} a`,
  `ZINCRBY ${KEY} 1 a`,
  `XADD ${KEY} * a a`,
  `LOCK ACQUIRE ${KEY} a PX 600000 REENTRANT`,
  `EXISTS ${KEY}`,
].map((line) => line.split(' '));

export interface Form {
  readonly step: readonly string[];
  readonly args: readonly string[];
}

/** The long number is a time or stream ID in the future. */
const VALUES = ['0', '1', '9', '9000000000000', 'a', '-', '+', KEY];
const GUESSES = 100;
const BATCHES_MAX = 15;
const BASES_MAX = 4;

const SOURCE = fileURLToPath(new URL('../../../packages/adapter-redis/src', import.meta.url));
const read = (path: string): string => readFileSync(path, 'utf8');
const FILES = readdirSync(join(SOURCE, 'commands'), { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.ts'))
  .map((name) => join(SOURCE, 'commands', name));

function keywordsOf({ summary, name }: CommandSpec): string[] {
  const having = (text: string): string[] => FILES.filter((path) => read(path).includes(text));
  const own = [having(summary), having(`'${name}'`)].find((paths) => paths.length > 0) ?? [];
  const imported = own.flatMap((path) =>
    (read(path).match(/[./]+values\/[\w/-]+\.ts/g) ?? []).map((to) => join(dirname(path), to)),
  );
  const text = [...own, ...imported].map(read).join('\n');
  return [...new Set(text.match(/(?<=')[A-Z]{2,}(?=')|(?<= )[A-Z]{2,}(?=: )/g))].sort();
}

/** `accepted` tries forms, and returns those that got no error. `samples` are further values. */
export async function formsOf(
  spec: CommandSpec,
  draw: Draw,
  samples: readonly string[],
  accepted: (forms: readonly Form[]) => Promise<Form[]>,
): Promise<Form[]> {
  const keywords = keywordsOf(spec);
  const skipped = spec.name.split('|').length;
  const guess = (): Form => {
    const length = Math.abs(spec.arity) - skipped + (spec.arity < 0 ? draw.pick([0, 0, 1, 2]) : 0);
    const word = (): string =>
      draw.pick(draw.pick([VALUES, VALUES, ['1', 'a', KEY], keywords, samples])) ?? '1';
    const args = Array.from({ length }, (_, at) => (at + skipped === spec.keys[0] ? KEY : word()));
    return { step: draw.pick(STEPS), args };
  };
  const found: Form[] = [];
  for (let i = 0; i < BATCHES_MAX && found.length < BASES_MAX; i++) {
    found.push(...(await accepted(Array.from({ length: GUESSES }, guess))));
  }
  const bases = found.slice(0, BASES_MAX);
  if (spec.arity > 0 || bases.length === 0) return bases;
  const forms = [...bases];
  for (const values of [[], ['9'], ['0', '9']]) {
    for (const isLast of [true, false]) {
      const { step, args } = draw.pick(bases);
      const withOption = (word: string): Form => ({
        step,
        args: args.toSpliced(isLast ? args.length : 1, 0, word, ...values),
      });
      const takesAnyWord = (await accepted([withOption('NONSENSE')])).length > 0;
      if (!takesAnyWord) forms.push(...(await accepted(keywords.map(withOption))));
    }
  }
  return forms;
}
