#!/usr/bin/env node
// Starts `run.ts` from the bundle that scripts/bundle.js has made. Finding and compiling a thousand
// modules would take most of a start. The bundle is a script, because Node.js keeps the code
// cache of modules only in a writable directory.
import { createRequire } from 'node:module';

interface Origins {
  readonly files: readonly string[];
  /** Two numbers for each line of the bundle: an index into `files`, or -1, and the line there. */
  readonly places: Int32Array;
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
const { fileURLToPath } = require('node:url') as typeof import('node:url');
const { Script } = require('node:vm') as typeof import('node:vm');
const { crc32, inflateSync } = require('node:zlib') as typeof import('node:zlib');

const SCRIPT_NAME = 'lockstep-bundle';
const FRAME = /^ {4}at .*/gm;
const POSITION = new RegExp(`${SCRIPT_NAME}:(\\d+):\\d+`, 'g');

/** See scripts/rewrites.js. */
const RENAMED = /(\w+)\$[0-9a-f]{9,}\b/g;

const inBundle = (name: string): URL => new URL(`bundle/${name}`, import.meta.url);

function readIfPresent(name: string): Buffer | undefined {
  return existsSync(inBundle(name)) ? readFileSync(inBundle(name)) : undefined;
}

/** A damaged table must not hide the error whose stack is being read. */
function parseOrigins(json: Buffer | undefined): Origins {
  try {
    const { files, steps } = JSON.parse(String(json)) as { files: string[]; steps: string };
    // The file has each number's difference from that of the line before.
    const bytes = inflateSync(Buffer.from(steps, 'base64'));
    const places = new Int32Array(bytes.length / 4);
    for (let i = 0; i < places.length; i++) {
      places[i] = (i < 2 ? 0 : places[i - 2]!) + bytes.readInt32LE(4 * i);
    }
    return { files: [...files], places };
  } catch {
    return { files: [], places: new Int32Array() };
  }
}

/** Node's own source maps would be parsed at every start. This table is parsed on first use. */
function nameSourcesInStacks(): void {
  // Read it now: an upgrade may replace the file under a running member.
  const json = readIfPresent('origins.json');
  let origins: Origins | undefined;
  const originOf = (position: string, inScript: string): string => {
    origins ??= parseOrigins(json);
    const index = 2 * (Number(inScript) - 1);
    const file = origins.files[origins.places[index] ?? -1];
    return file === undefined ? position : `${file}:${origins.places[index + 1]}`;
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

/**
 * V8 would run a damaged cache, or one for another source of the same length. So the file ends with
 * a checksum of the source and the code.
 */
function cachedCodeFor(source: Buffer): Buffer | undefined {
  const cache = readIfPresent(`${process.version}-${process.platform}-${process.arch}.cache`);
  if (cache === undefined || cache.length < 4) return undefined;
  const code = cache.subarray(0, -4);
  return crc32(code, crc32(source)) === cache.readUInt32LE(code.length) ? code : undefined;
}

function compileBundle(): Bundle {
  const path = inBundle('lockstep.js');
  try {
    const source = readFileSync(path);
    const options = { filename: SCRIPT_NAME, cachedData: cachedCodeFor(source) };
    const bundle: unknown = new Script(source.toString('latin1'), options).runInThisContext();
    if (typeof bundle !== 'function') throw new Error('it holds no program');
    return bundle as Bundle;
  } catch (error) {
    const cause = `cannot load ${fileURLToPath(path)}: ${(error as Error).message}`;
    console.error(`lockstep: ${cause}; install it again, or run \`npm run build\` in a clone`);
    process.exit(1);
  }
}

const bundle = { exports: {} };
const load = compileBundle();
nameSourcesInStacks();
load(bundle, require, createRequire, import.meta.url);
await (bundle.exports as typeof import('./run.ts')).run();
