// @module-tag change

import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { isLong } from '../../../test/support/rounds.ts';
import { bundle, bundleDirectory, bundleSwitched } from '../src/bundle.ts';
import { MUTANTS } from '../src/catalogue.ts';

it.runIf(isLong)(
  "the replica's README lists exactly the mutants of Raft that pass the engine contract",
  async () => {
    const directory = bundleDirectory();
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const file = join(directory, 'contract.mjs');
    const mutants = MUTANTS.filter(({ edits }) =>
      edits.every((edit) => edit.file.startsWith('packages/raft/')),
    );
    const entry = new URL('./engine-entry.ts', import.meta.url);
    const switched = await bundleSwitched(file, mutants, entry);
    expect((await import(file)).passes()).toBe(true);
    const unseen: string[] = [];
    for (const mutant of mutants) {
      const own = switched.includes(mutant) ? file : join(directory, `${mutant.name}.mjs`);
      if (own !== file) await bundle(own, mutant, entry);
      Object.assign(globalThis, { mutant: mutant.name });
      if ((await import(own)).passes()) unseen.push(mutant.name);
    }
    const names = mutants.map(({ name }) => name);
    const readme = new URL('../../../packages/replica/README.md', import.meta.url);
    const text = readFileSync(readme, 'utf8');
    expect(unseen).toEqual(names.filter((name) => text.includes(`\`${name}\``)));
  },
  900_000,
);
