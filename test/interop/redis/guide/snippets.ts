import { readManual } from '../../../support/manual.ts';

const GUIDE = readManual('docs/guides/from-redis-locks.md');

/** The code blocks of the migration guide. */
export const BLOCKS = [...GUIDE.matchAll(/^```(\w*)\n(.*?)^```$/gms)].map(([, language, text]) => ({
  language: language!,
  text: text!.trim(),
}));

export const blocksIn = (language: string): string[] =>
  BLOCKS.filter((block) => block.language === language).map(({ text }) => text);

/** Program code by its title: snippets begin with a comment and are separated by empty lines. */
export const SNIPPETS = new Map(
  BLOCKS.filter(({ language }) => !['sh', 'console'].includes(language))
    .flatMap(({ text }) => text.split('\n\n'))
    .map((code) => [code.split('\n', 1)[0]!.replace(/^(\/\/|#|--) /, ''), code]),
);

export function snippet(title: string): string {
  const code = SNIPPETS.get(title);
  if (code === undefined) throw new Error(`The guide has no snippet '${title}'`);
  return code;
}
