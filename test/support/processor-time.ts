// Records a file's processor time for the summary of `.ci/run` and `.ci/all`. On a busy machine,
// the duration says little about what a file costs.
import { appendFileSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { afterAll, expect } from 'vitest';
import { TALLY } from './tally.ts';

const TICKS_PER_SECOND = 100;

/** User and system time, of this process and of its children that have ended: see proc(5). */
function ticks(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1)!.split(' ');
  return fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0);
}

if (TALLY !== undefined) {
  const record = join(TALLY, 'processor-time');
  // A worker of the unit tests runs many files, and loads this module again before each.
  const before = ticks();
  // This hook is the first, so it runs last, when the file has stopped its servers.
  afterAll(() => {
    const name = relative(join(import.meta.dirname, '../..'), expect.getState().testPath!);
    appendFileSync(record, `${(ticks() - before) / TICKS_PER_SECOND} ${name}\n`);
  });
}
