// Records a file's processor time for the summary of `.ci/run`. On a busy machine, the duration says
// little about what a file costs. Each file that loads this module has a process of its own.
import { appendFileSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { afterAll, expect } from 'vitest';
import { TALLY } from './tally.ts';

const TICKS_PER_SECOND = 100;

// This hook is the first, so it runs last, when the file has stopped its servers.
afterAll(() => {
  if (TALLY === undefined) return;
  // User and system time, of this process and of its children that have ended: see proc(5).
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1)!.split(' ');
  const ticks = fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0);
  const name = relative(join(import.meta.dirname, '../..'), expect.getState().testPath!);
  appendFileSync(join(TALLY, 'processor-time'), `${ticks / TICKS_PER_SECOND} ${name}\n`);
});
