import { expect, it } from 'vitest';
import type { Mutant } from '../src/mutant.ts';
import { Switches } from '../src/switches.ts';

const switches = new Switches(
  'a.ts',
  `const FIRST = 'a';
  function main() {
    const inner = () => { seen.push('c'); };
    seen.push(FIRST, 'b');
    inner();
  }
  main();`,
);

/** Turns the letters of its name to upper case. */
const mutantOf = (name: string): Mutant => ({
  name,
  title: '',
  edits: [...name].map((one) => ({
    file: 'a.ts',
    find: `'${one}'`,
    replace: `'${one.toUpperCase()}'`,
  })),
});

it.each([
  [undefined, 'abc'],
  ['b', 'aBc'],
  ['c', 'abC'],
  ['bc', 'aBC'],
])('runs only the edits of the selected mutant: %s', (mutant, expected) => {
  const seen: string[] = [];
  const text = switches.textWith(['b', 'c', 'bc'].map(mutantOf));
  new Function('globalThis', 'seen', text)({ mutant }, seen);
  expect(seen.join('')).toBe(expected);
});

it('holds no mutant that edits text outside a function', () => {
  expect(['ab', 'b'].map((name) => switches.canHold(mutantOf(name)))).toEqual([false, true]);
});
