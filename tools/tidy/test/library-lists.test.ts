// The libraries are not on the registry, so a list that omits a dependency makes `npm install` fail.
import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const ROOT = new URL('../../../', import.meta.url);
const read = (path: string): string => readFileSync(new URL(path, ROOT), 'utf8');
const LIBRARIES = readdirSync(new URL('packages', ROOT)).sort();

/** A library and all that it depends on, directly or not. */
function needs(...libraries: string[]): string[] {
  const all = new Set(libraries);
  for (const library of all) {
    const { dependencies = {} } = JSON.parse(read(`packages/${library}/package.json`));
    for (const name of Object.keys(dependencies)) {
      if (name.startsWith('@lockstep/')) all.add(name.slice('@lockstep/'.length));
    }
  }
  return [...all].sort();
}

/** The libraries of each `npm install /path/lockstep-{a,b}-*.tgz` in a page. */
function installedBy(page: string): string[][] {
  const commands = read(page).matchAll(
    /npm install \S*\/lockstep-(?!server)\{?([a-z,-]+)\}?-[*\d]/g,
  );
  return [...commands].map(([, names]) => names!.split(',').sort());
}

it.each(LIBRARIES)('the README of %s installs exactly what it needs', (library) => {
  expect(installedBy(`packages/${library}/README.md`)).toEqual([needs(library)]);
});

it("the install page's commands leave out no dependency", () => {
  const lists = installedBy('docs/install.md');
  expect(lists).not.toEqual([]);
  for (const list of lists) expect(list).toEqual(needs(...list));
});
