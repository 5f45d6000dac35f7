import { expect, it } from 'vitest';
import { failedRoots } from '../../../scripts/nx/failures.js';

const ROOTS = ['libs/a', 'libs/ab', 'libs/c'];

it('a failed test fails only its own project', () => {
  expect(failedRoots(ROOTS, ['libs/ab/x.test.ts', 'libs/ab/y.test.ts'])).toEqual(['libs/ab']);
});

it.each([[[]], [['libs/a/x.test.ts', 'elsewhere/x.test.ts']]])(
  'a failure that the files %j do not explain fails every project',
  (files) => expect(failedRoots(ROOTS, files)).toEqual(ROOTS),
);
