#!/usr/bin/env node
// Starts `run.ts` from the bundle that scripts/bundle.js has made. Finding and compiling a thousand
// modules would take most of a start. The bundle is a script, because Node.js 20 has no code cache
// for modules.
import { createRequire } from 'node:module';

/** For each line of the bundle: an index into `files`, or -1, and the line in that file. */
interface Origins {
  readonly files: readonly string[];
  readonly file: readonly number[];
  readonly line: readonly number[];
}

type Bundle = (
  module: { exports: unknown },
  require: NodeJS.Require,
  createRequire: (url: URL) => NodeJS.Require,
  mainUrl: string,
) => void;

const require = createRequire(import.meta.url);
// An `import` of node:fs would load all of its lazy parts.
const { existsSync, readFileSync } = require('node:fs') as typeof import('node:fs');
const { Script } = require('node:vm') as typeof import('node:vm');

const SCRIPT_NAME = 'lockstep-bundle';
const FRAME = /^ {4}at .*/gm;
const POSITION = new RegExp(`${SCRIPT_NAME}:(\\d+):\\d+`, 'g');

/** See scripts/private-names.js. */
const RENAMED = /(\w+)\$[0-9a-f]{9,}\b/g;

const inBundle = (name: string): URL => new URL(`bundle/${name}`, import.meta.url);

/** Node's own source maps would be parsed at every start. This table is parsed on first use. */
function nameSourcesInStacks(): void {
  // Read it now: an upgrade may replace the file under a running member.
  const json = readFileSync(inBundle('origins.json'));
  let origins: Origins | undefined;
  const originOf = (position: string, inScript: string): string => {
    origins ??= JSON.parse(json.toString()) as Origins;
    const index = Number(inScript) - 1;
    const file = origins.files[origins.file[index] ?? -1];
    return file === undefined ? position : `${file}:${origins.line[index]}`;
  };
  const prepare = Error.prepareStackTrace;
  Error.prepareStackTrace = (error, frames) => {
    const stack: unknown = prepare(error, frames);
    if (typeof stack !== 'string') return stack;
    return stack.replace(FRAME, (frame) =>
      frame.replace(POSITION, originOf).replace(RENAMED, '#$1'),
    );
  };
}

/** V8 ignores a cache that was made under other flags, and then compiles the source. */
function loadBundle(): { run(): Promise<void> } {
  const cache = inBundle(`${process.version}-${process.platform}-${process.arch}.cache`);
  const script = new Script(readFileSync(inBundle('lockstep.js'), 'latin1'), {
    filename: SCRIPT_NAME,
    cachedData: existsSync(cache) ? readFileSync(cache) : undefined,
  });
  const module = { exports: {} };
  (script.runInThisContext() as Bundle)(module, require, createRequire, import.meta.url);
  return module.exports as { run(): Promise<void> };
}

if (existsSync(inBundle('lockstep.js'))) {
  nameSourcesInStacks();
  await loadBundle().run();
} else {
  console.error('lockstep: not built yet; run `npm run build` in the repository first');
  process.exitCode = 1;
}
