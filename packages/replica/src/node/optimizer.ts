// The optimizer of V8 11, in Node.js 20, can move a tagged integer with a 32-bit instruction, which
// makes it 0. Importing this file turns the faulty pass off for all threads of the process. Code
// that is already optimized stays as it is, so a program imports this file before its own code.
import { setFlagsFromString } from 'node:v8';

if (process.versions.v8.startsWith('11.')) setFlagsFromString('--no-turbo-move-optimization');
