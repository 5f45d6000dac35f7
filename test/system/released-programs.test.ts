// What the last release's manual shows for Node.js still compiles against this build, except programs
// with an upgrade step. `.ci/all` also runs the complete programs.
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { UPGRADE_STEPS } from '../support/manual.ts';
import { freePorts } from '../support/ports.ts';
import { PREVIOUS, previousBuild } from '../support/previous-build.ts';
import { ROOT, run } from '../support/tarballs.ts';

const previous = previousBuild();

/** Errors that only show that a block is a fragment. */
const OF_FRAGMENTS = [
  // A variable that the page only describes, or that alternatives declare again
  /TS(2304|2552|18004|2451)/,
  /Cannot find module '(?!@lockstep)/,
  // Express gives the request its type.
  /'params' does not exist on type 'IncomingMessage'/,
];

describe.skipIf(previous.missing !== undefined)(`the manual of ${PREVIOUS}`, () => {
  const release = join(previous.main ?? '', '../../../..');
  const read = (path: string) => readFileSync(join(release, path), 'utf8');
  const filesIn = (folder: string, pattern: RegExp) =>
    readdirSync(join(release, folder), { recursive: true, encoding: 'utf8' })
      .map((name) => join(folder, name))
      .filter((path) => pattern.test(path));

  // Inside the repository, so that @lockstep/* means this build.
  const directory = mkdtempSync(join(ROOT, 'apps/lockstep/.bundle-'));
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  function save(path: string, text: string): string {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
    return path;
  }

  function errorsOf(files: string[], strict: boolean): string[] {
    const lenient = { strict: false, exactOptionalPropertyTypes: false, checkJs: true };
    const common = { composite: false, declaration: false, declarationMap: false, noEmit: true };
    const compilerOptions = { ...common, lib: ['esnext'], ...(strict ? {} : lenient) };
    const project = { extends: join(ROOT, 'tsconfig.base.json'), compilerOptions, files };
    save('tsconfig.json', JSON.stringify(project));
    const tsc = join(ROOT, 'node_modules/.bin/tsc');
    const { stdout, stderr, status } = spawnSync(tsc, { cwd: directory, encoding: 'utf8' });
    const errors = stdout.match(/^.*error TS.*$/gm) ?? [];
    return status === 0 || errors.length > 0 ? errors : [`tsc failed: ${stderr}`];
  }

  const needsStep = (path: string, program: string) =>
    UPGRADE_STEPS.some(([file, piece]) => file === path && program.includes(piece));

  const libraries = () => readdirSync(join(release, 'packages'));
  const guides = () => filesIn('docs', /^docs\/(?!internals|decisions).*\.md$/);

  /** The pages that describe a library's exports. */
  function pagesOf(library: string): string[] {
    const others = ['client', 'fencing'].includes(library) ? guides() : [];
    return [`packages/${library}/README.md`, 'docs/write-an-adapter.md', ...others];
  }

  /** Each name in the code of a library's pages, at each entry point that could export it. */
  function candidatesOf(library: string) {
    const { name, exports } = JSON.parse(read(`packages/${library}/package.json`));
    const source = filesIn(`packages/${library}/src`, /\.ts$/).map(read).join('\n');
    const declarations = source.matchAll(/^export (?:async |abstract )?\w+\*? (\w+)/gm);
    const declared = new Set([...declarations].map(([, word]) => word));
    const code = pagesOf(library).flatMap((page) => read(page).match(/```.*?```|`[^`]*`/gs) ?? []);
    // In `replica.readIndex`, the name is a method's.
    const names = code.join().match(/(?<!\w|\w\.)\w+/g);
    const words = [...new Set(names)].filter((word) => declared.has(word));
    return Object.entries<{ default: string }>(exports)
      .filter(([path]) => !path.startsWith('./internal'))
      .flatMap(([path, files]) => {
        const old = join(release, 'packages', library, files.default);
        return words.map((word) => ({ library, word, old, entry: join(name, path) }));
      });
  }

  let shown: ReturnType<typeof candidatesOf> | undefined;
  /** The exports that the manual shows. The compiler tells which candidates were exported. */
  function shownNames() {
    if (shown !== undefined) return shown;
    const candidates = libraries().flatMap(candidatesOf);
    const lines = candidates.map(
      ({ word, old }, i) => `import type { ${word} as _${i} } from '${old}';`,
    );
    const errors = errorsOf([save('old.ts', lines.join('\n'))], true).join('\n');
    expect(errors.replace(/^.*TS(2305|2459|2724).*\n?/gm, '')).toBe('');
    shown = candidates.filter((_, i) => !errors.includes(`old.ts(${i + 1},`));
    return shown;
  }

  it('has each program that is said to need a step, and the step is documented', () => {
    const upgrade = readFileSync(join(ROOT, 'docs/operations/upgrade.md'), 'utf8');
    for (const [file, piece, step] of UPGRADE_STEPS) {
      expect(read(file), file).toContain(piece);
      expect(upgrade, file).toContain(step);
    }
  });

  it('shows only names that are still exported, and its examples compile', () => {
    const names = shownNames();
    expect(names.length).toBeGreaterThan(100);
    const lines = names.map(
      ({ word, entry }, i) => `import type { ${word} as _${i} } from '${entry}';`,
    );
    // The fencing examples are left out: they import from the repository, and run only in a clone.
    const examples = ['node', 'raft', 'replica']
      .flatMap((library) => filesIn(`packages/${library}/examples`, /\.ts$/))
      .map((path) => save(path, read(path)));
    expect(errorsOf([save('names.ts', lines.join('\n')), ...examples], true)).toEqual([]);
  });

  it('has programs and fragments that compile', () => {
    const readmes = libraries().map((library) => `packages/${library}/README.md`);
    const files = ['README.md', ...guides(), ...readmes].flatMap((page) =>
      [...read(page).matchAll(/^```([jt]s)\n(.*?)^```$/gms)].flatMap(([, language, code], i) => {
        // That block is a method from the example adapter.
        if (needsStep(page, code!) || code!.startsWith('run(tx')) return [];
        const imports = new Map(
          shownNames()
            .filter(({ library, word }) => pagesOf(library).includes(page) && uses(code!, word))
            .map(({ word, entry }) => [word, `import { ${word} } from '${entry}';`]),
        );
        const header = /^import /m.test(code!) ? '' : [...imports.values()].join('');
        return [save(`${page}-${i}.m${language}`, `${header}${code}`)];
      }),
    );
    expect(files.length).toBeGreaterThan(30);
    const isReal = (error: string) => !OF_FRAGMENTS.some((pattern) => pattern.test(error));
    expect(errorsOf(files, false).filter(isReal)).toEqual([]);
  });

  it('has an example adapter that runs on three members', async () => {
    const folder = 'packages/replica/examples/line-protocol';
    for (const path of filesIn(folder, /\.ts$/)) save(path, read(path));
    const ports = (await freePorts(6)).map(String);
    const main = join(directory, folder, 'main.ts');
    const output = await run(ROOT, process.execPath, main, ...ports);
    const [first, second] = [...output.matchAll(/ACQUIRE .* -> OK (\d+)$/gm)].map(([, n]) => +n!);
    expect(second).toBeGreaterThan(first!);
    expect(output).toContain(`n3: HOLDER job -> HELD alice ${first}\n`);
    expect(output).toContain(`n1 has restarted\nn1: HOLDER job -> HELD bob ${second}\n`);
  });
});

/** Whether code names an export, and not a property or a variable of its own. */
const uses = (code: string, word: string): boolean =>
  new RegExp(`(?<![.\\w])${word}\\b`).test(code) && !code.includes(`const ${word} `);
