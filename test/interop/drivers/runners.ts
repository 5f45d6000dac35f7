// The command that starts each language's driver. `.ci/install-clients` installs the libraries.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { JVM_FLAGS } from '../../support/java.ts';
import { PYTHON, pythonWithClient } from '../../support/python-client.ts';
import { TOOLS } from '../../support/tools.ts';

export interface Runner {
  /** Exists if the library is installed. */
  readonly file: string;
  readonly command: readonly string[];
}

const here = (path: string): string => join(import.meta.dirname, path);
const run = (file: string, ...args: string[]): Runner => ({ file, command: [file, ...args] });

export const python = (environment: string): string => join(TOOLS, environment, 'bin', 'python');
export const jars = (folder: string): string => join(TOOLS, folder, '*');

/** These programs mostly wait, so the JVM is set to start with little work. */
export const java = (classPath: readonly string[], main: string): string[] => [
  ...['java', ...JVM_FLAGS, '-Xmx128m'],
  ...['-cp', classPath.join(':'), main],
];

export const javac = (classPath: readonly string[], into: string): string[] => [
  ...['javac', ...JVM_FLAGS.map((flag) => `-J${flag}`), '-proc:none'],
  ...['-cp', classPath.join(':'), '-d', into],
];

export const IN_NODE: Runner = run(process.execPath, here('node/driver.mjs'));
export const IN_GO: Runner = run(join(TOOLS, 'go-driver'));
/** Also has the files with the tag `long`. */
export const IN_GO_LONG: Runner = run(join(TOOLS, 'go-driver-long'));
export const IN_DEBIAN_GO: Runner = run(join(TOOLS, 'go-driver-debian'));
export const IN_RUBY: Runner = {
  file: '/usr/share/rubygems-integration/all/gems/redis-4.8.0',
  command: ['ruby', here('driver.rb')],
};
export const inPhp = (file: string): Runner => ({ file, command: ['php', here('driver.php')] });

const PYTHON_DRIVER = here('python/driver.py');
export const IN_PYTHON_CLIENT: Runner = {
  file: PYTHON,
  command: [...pythonWithClient(), PYTHON_DRIVER],
};
export const inDebianPython = (module: string): Runner => ({
  file: `/usr/lib/python3/dist-packages/${module}`,
  command: ['/usr/bin/python3', PYTHON_DRIVER],
});

/** `folder` has packages beyond those of the environment. */
export function inPython(environment: string, folder?: string): Runner {
  const runner = run(python(environment), PYTHON_DRIVER);
  if (folder === undefined) return runner;
  const file = join(TOOLS, folder);
  return { file, command: ['env', `PYTHONPATH=${file}`, ...runner.command] };
}

/** Compiles these classes into the driver's working directory, and then runs the driver. */
export function inJava(
  types: readonly string[],
  classPath: readonly string[],
  compileWith = classPath,
): Runner {
  const sources = ['Driver', ...types].map((type) => here(`java/${type}.java`));
  const compile = [...javac(compileWith, '.'), '-sourcepath', here('java'), ...sources];
  const script = `${compile.map((_, i) => `"\${${i + 1}}"`).join(' ')} && shift ${compile.length}`;
  const words = [...compile, ...java(['.', ...classPath], 'Driver')];
  const command = ['sh', '-c', `${script} && exec "$@"`, 'sh', ...words];
  return { file: (classPath[0] ?? '').replace(/\*$/, ''), command };
}

/** Lets a Go program in another directory use the libraries of the tests, in the same versions. */
export function copyGoModule(directory: string, name: string): void {
  for (const file of ['go.mod', 'go.sum']) {
    const text = readFileSync(here(`../${file}`), 'utf8');
    const moved = text.replace(/\.\.\/\.\.\/clients\/go$/m, (path) => here(`../${path}`));
    writeFileSync(join(directory, file), moved.replace(/^module .*/m, `module ${name}`));
  }
}
