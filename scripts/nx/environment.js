// Prints a digest of what decides a task's result besides the repository's files.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';

const READ_BY_TESTS = /^(CI$|TZ$|LANG$|(LC|NODE|VITEST|LOCKSTEP|RAFT|REPLICA|SIMULATOR|REWRITE)_)/;
const variables = Object.entries(process.env).filter(([name]) => READ_BY_TESTS.test(name));
const facts = JSON.stringify([process.version, process.platform, process.arch, variables.sort()]);
const installed = readFileSync(new URL('../../node_modules/.package-lock.json', import.meta.url));
console.log(createHash('sha256').update(facts).update(installed).digest('hex'));
