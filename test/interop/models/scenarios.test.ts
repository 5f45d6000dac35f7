// Plays each counterexample against the real code, and against a bundle without its guard. One
// bundle serves all: every guard in it is switched by a global variable.
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { bundle, ROOT } from '../../../tools/mutants/src/bundle.ts';
import { SCENARIOS } from './scenarios/index.ts';

let directory: string;
let switched: typeof SCENARIOS;

beforeAll(async () => {
  const edits = SCENARIOS.flatMap((scenario, at) =>
    scenario.edits.map(({ file, find, replace }) => ({
      file,
      find,
      replace: `(globalThis.removedGuard === ${at} ? (${replace}) : (${find}))`,
    })),
  );
  // There the bundle finds the third-party packages.
  const cache = join(ROOT, 'node_modules/.cache');
  await mkdir(cache, { recursive: true });
  directory = await mkdtemp(join(cache, 'guards-'));
  const file = join(directory, 'scenarios.mjs');
  const entry = new URL('scenarios/index.ts', import.meta.url);
  await bundle(file, { name: 'guards', title: 'each guard has a switch', edits }, entry);
  switched = (await import(file)).SCENARIOS;
});

afterAll(() => rm(directory, { recursive: true }));

describe.each(SCENARIOS.map((scenario, at) => ({ ...scenario, at })))(
  'the counterexample of $guard',
  ({ play, violates, at }) => {
    it('is safe in the real code', () => {
      expect(play).not.toThrow();
    });

    it(`violates ${violates} without the guard`, () => {
      vi.stubGlobal('removedGuard', at);
      expect(switched[at]!.play).toThrow(`${violates} is violated`);
    });
  },
);
