import { expect, it } from 'vitest';
import { DIFFERENCES } from './differences.ts';
import { FILES } from './files.ts';
import { type Difference, disagreements } from './verdict.ts';

const FAILURE = { file: 'a.test.ts', test: 'counts', error: 'expected 7 to be 6' };
const LISTED: Difference = {
  ...FAILURE,
  error: 'to be 6',
  releases: [],
  reason: 'version or level',
  why: '',
};
const [UNLISTED, ABSENT] = ['Not listed', 'Listed, but did not occur'];

it.each([
  ['a listed failure', [FAILURE], [LISTED], []],
  ['an unlisted failure', [FAILURE], [], [UNLISTED]],
  ['a listed test that passes', [], [LISTED], [ABSENT]],
  [
    'another error of a listed test',
    [{ ...FAILURE, error: 'timeout' }],
    [LISTED],
    [UNLISTED, ABSENT],
  ],
])('judges %s', (_, failures, listed, expected) => {
  expect(disagreements(failures, listed).map((line) => line.split(':')[0])).toEqual(expected);
});

it('lists differences only for files that run', () => {
  expect(DIFFERENCES.filter(({ file }) => !FILES.includes(file))).toEqual([]);
});
