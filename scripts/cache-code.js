// node cache-code.js SCRIPT CACHE: loads a bundle, and stores the bytecode that V8 made for that.
// To store every function would cost a start more than it saves.
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import v8 from 'node:v8';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

const [source = '', cache = ''] = process.argv.slice(2);
// V8 accepts a cache only under the flags with which it was written.
v8.setFlagsFromString = () => {};
const bytes = readFileSync(source);
// The cache keeps this name, which main.ts looks for in stack traces.
const script = new Script(bytes.toString('latin1'), { filename: 'lockstep-bundle' });
const main = new URL('../main.js', pathToFileURL(source));
const bundle = { exports: { preload: async () => {} } };
script.runInThisContext()(bundle, createRequire(main), createRequire, main.href);
await bundle.exports.preload();
const code = script.createCachedData();
const checksum = Buffer.alloc(4);
checksum.writeUInt32LE(crc32(code, crc32(bytes)));
writeFileSync(`${cache}.${process.pid}`, Buffer.concat([code, checksum]));
renameSync(`${cache}.${process.pid}`, cache);
