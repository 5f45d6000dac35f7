// Programs written against the last release compile and run against this build.
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, describe, expect, it } from 'vitest';
import { exportsOf } from '../../tools/tidy/src/declarations.ts';
import { isInternalEntry } from '../../tools/tidy/src/public-names.ts';
import { freePorts } from '../support/ports.ts';
import { PREVIOUS, previousBuild } from '../support/previous-build.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const previous = previousBuild();

describe.skipIf(previous.missing !== undefined)(`a program for release ${PREVIOUS}`, () => {
  const packages = join(previous.main ?? '', '../../../../packages');
  // Inside the repository, so that @lockstep/* means this build.
  const directory = mkdtempSync(join(ROOT, 'apps/lockstep/.bundle-'));
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  const entryPoints = () =>
    readdirSync(packages).flatMap((folder) => {
      const { name, exports } = JSON.parse(
        readFileSync(join(packages, folder, 'package.json'), 'utf8'),
      );
      return Object.entries<{ default: string }>(exports)
        .filter(([path]) => !isInternalEntry(path))
        .map(([path, files]) => ({
          specifier: join(name, path),
          module: join(packages, folder, files.default),
        }));
    });

  function compile(...files: string[]): string {
    const compilerOptions = { composite: false, noEmit: true, allowImportingTsExtensions: true };
    const project = { extends: join(ROOT, 'tsconfig.base.json'), compilerOptions, files };
    writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify(project));
    const { stdout, stderr, status } = spawnSync('npx', ['tsc', '-p', directory], {
      encoding: 'utf8',
    });
    return status === 0 ? '' : `${stdout}${stderr}` || 'tsc failed';
  }

  it('finds every export with all its members, and needs no new option', () => {
    const lines = [
      'type Keys<T> = T extends unknown ? keyof T : never;',
      'type Lost<Old, New> = Exclude<Keys<Old>, Keys<New>>;',
      'type Needed<T> = { [K in keyof T]-?: object extends Pick<T, K> ? never : K }[keyof T];',
      'type None<T extends never> = T;',
    ];
    let count = 0;
    for (const [i, { specifier, module }] of entryPoints().entries()) {
      lines.push(
        `import * as old${i} from '${module}';`,
        `import * as new${i} from '${specifier}';`,
      );
      for (const { name, isValue, isType, parameters } of exportsOf(
        module.replace(/js$/, 'd.ts'),
      )) {
        const given = parameters === 0 ? '' : `<${Array(parameters).fill('any')}>`;
        const [before, after] = [`old${i}.${name}`, `new${i}.${name}`];
        const checks = [
          isValue && `Lost<typeof ${before}, typeof ${after}>`,
          isType && `Lost<${before}${given}, ${after}${given}>`,
          isType &&
            name.endsWith('Options') &&
            `Exclude<Needed<${after}${given}>, Needed<${before}${given}>>`,
        ];
        lines.push(`import type { ${name} as name${count++} } from '${specifier}';`);
        for (const check of checks.filter(Boolean))
          lines.push(`type ${name}${lines.length} = None<${check}>;`);
      }
    }
    expect(count).toBeGreaterThan(500);
    writeFileSync(join(directory, 'names.ts'), lines.join('\n'));
    const errors = compile('names.ts');
    expect(errors.replace(/\S*names\.ts\((\d+),\d+\)/g, (_, line) => lines[line - 1])).toBe('');
  });

  it('imports every value', () => {
    const program = `
      for (const { specifier, module } of ${JSON.stringify(entryPoints())}) {
        const [before, after] = [await import(module), await import(specifier)];
        for (const name of Object.keys(before)) {
          if (typeof after[name] !== typeof before[name]) console.log(specifier, name);
        }
      }
      console.log('checked');`;
    writeFileSync(join(directory, 'values.mjs'), program);
    const output = execFileSync(process.execPath, [join(directory, 'values.mjs')], {
      encoding: 'utf8',
    });
    expect(output).toBe('checked\n');
  });

  it("compiles and runs that release's example adapter", async () => {
    cpSync(join(packages, 'replica/examples/line-protocol'), join(directory, 'example'), {
      recursive: true,
    });
    expect(compile('example/main.ts')).toBe('');
    const ports = (await freePorts(6)).map(String);
    const words = ['--import=tsx', join(directory, 'example/main.ts'), ...ports];
    const output = execFileSync(process.execPath, words, { encoding: 'utf8' });
    const [first, second] = [...output.matchAll(/ACQUIRE .* -> \w+ (\d+)$/gm)].map(
      ([, token]) => +token,
    );
    expect(second).toBeGreaterThan(first);
    expect(output).toContain(`n3: HOLDER job -> HELD alice ${first}\n`);
    expect(output).toContain(`n1 has restarted\nn1: HOLDER job -> HELD bob ${second}\n`);
  });
});
