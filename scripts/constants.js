// esbuild wraps a module that is loaded on demand in a function, which assigns its constants and
// classes to outer variables. V8 treats a variable as constant only if its declaration gives it
// its value. So the whole bundle becomes a generator, and each later step declares one package.

/** A package comes after those that it imports. Loading one loads all before it. */
const PACKAGES = [
  ...['model', 'listener', 'raft', 'storage', 'state-machine', 'transport', 'replica', 'tenants'],
  ...['controller', 'journal', 'admin', 'adapter-etcd', 'adapter-consul', 'adapter-zookeeper'],
  ...['lua', 'adapter-redis'],
];
/** Tests also bundle stored releases, some of which have no `run` folder. */
const MEMBER = /^apps\/lockstep\/dist\/commands\/(run\/)?serve\.js$/;

const HEAD = `let __loaded = -1, __isLoading = false;
function __load(step) {
  if (step <= __loaded) return;
  if (__isLoading) throw new Error('the packages are out of order in scripts/constants.js');
  __isLoading = true;
  while (__loaded < step) __steps.next(++__loaded);
  __isLoading = false;
}
const __steps = (function* () {`;
const TAIL = '})(); __steps.next();';

/**
 * @typedef {{ text: string, from: number }} Line `from` is its place in esbuild's output, or -1.
 * @typedef {{ init: string, path: string, start: number, end: number }} Wrapper
 */

/** @type {(text: string) => Line[]} */
const added = (text) => text.split('\n').map((line) => ({ text: line, from: -1 }));

/**
 * The wrapped modules that a member always loads, in the order in which they run.
 * @param {readonly string[]} texts
 */
function memberModules(texts) {
  /** @type {Map<string | undefined, Wrapper>} */
  const unseen = new Map();
  for (const [start, text] of texts.entries()) {
    const init = /^var (init_\w+) = __esm\(\{$/.exec(text)?.[1];
    if (init === undefined) continue;
    const path = `${texts[start + 1]?.split('"')[1]}`;
    unseen.set(init, { init, path, start, end: texts.indexOf('});', start) });
  }
  /** @type {(module: Wrapper | undefined) => Wrapper[]} */
  const withImports = (module) => {
    if (module === undefined) return [];
    unseen.delete(module.init);
    const imports = texts
      .slice(module.start, module.end)
      .flatMap((text) => withImports(unseen.get(/^ {4}(init_\w+)\(\);$/.exec(text)?.[1])));
    return [...imports, module];
  };
  const member = [...unseen.values()].find(({ path }) => MEMBER.test(path));
  if (member === undefined) throw new Error(`esbuild's output has no wrapper for ${MEMBER}`);
  return withImports(member);
}

/**
 * Returns the lines of an equivalent script. It must load no module at its top level.
 * @param {string} script
 * @returns {Line[]}
 */
export function withConstants(script) {
  const texts = script.split('\n');
  const lines = texts.map((text, from) => [{ text, from }]);
  const steps = PACKAGES.map(() => added('yield;'));
  for (const { init, path, start, end } of memberModules(texts)) {
    const step = PACKAGES.findIndex((name) => path.startsWith(`packages/${name}/`));
    const names = new Set(/^var ([\w$, ]+);$/.exec(texts[start - 1] ?? '')?.[1]?.split(', '));
    if (step === -1 || names.size === 0) continue;
    for (const { text, from } of lines.slice(start + 2, end - 1).flat()) {
      const declares = names.delete(/^ {4}([\w$]+) = /.exec(text)?.[1] ?? '');
      steps[step]?.push({ text: declares ? `    var ${text.trimStart()}` : text, from });
    }
    lines.fill([], start - 1, end + 1);
    lines[start] = added(`var ${[...names, init].join(', ')} = __load.bind(null, ${step});`);
  }
  return [added(HEAD), ...lines, ...steps, added(TAIL)].flat();
}
