// Copied next to a bundle as its main.js (see bundle.ts). Node 20 has no code cache for modules, so
// this compiles the bundle as a script.
import { createRequire } from 'node:module';

const require = createRequire(import.meta.url);
// An `import` of node:fs would load all of its lazy parts.
const { existsSync, readFileSync, writeFileSync } = require('node:fs');
const { Script } = require('node:vm');

const filename = `${import.meta.dirname}/bundle.cjs`;
const cache = `${filename}.cache`;
const cachedData = existsSync(cache) ? readFileSync(cache) : undefined;
const script = new Script(readFileSync(filename, 'latin1'), { filename, cachedData });
if (cachedData === undefined) {
  // V8 rejects a cache that was written after a flag had changed.
  require('node:v8').setFlagsFromString = () => {};
  process.once('exit', () => writeFileSync(cache, script.createCachedData()));
}
if (process.env.TEST_CHECK_CODE_CACHE && script.cachedDataRejected !== false) {
  throw new Error(`V8 rejects ${cache}, so every start would compile the bundle again`);
}

const bundle = { exports: {} };
script.runInThisContext()(bundle, require);
await bundle.exports.done;
