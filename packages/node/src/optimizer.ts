// The optimizer of V8 11, in Node.js 20, can turn a decoded term into 0. This turns the faulty pass
// off for the process, as @lockstep/replica does.
import { setFlagsFromString } from 'node:v8';

if (process.versions.v8.startsWith('11.')) setFlagsFromString('--no-turbo-move-optimization');
