// Which files Vitest runs in each `--mode`. A new file runs in `.ci/run`, unless it is listed here.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { TARGETS } from '../../tools/bench/src/target-table.ts';
import {
  COMMAND,
  isQuick,
  NOT_QUICK_UNIT,
  projectOf,
  QUICK_SIMULATION,
  QUICK_SYSTEM,
  testFiles,
} from './quick.js';
import { ALONE, COSTLY, LONG_ONLY, LONGEST, ON_NEWEST_NODE } from './suite-lists.ts';

const ROOT = join(import.meta.dirname, '../..');
const FILES = testFiles();
const TIMED = Object.keys(TARGETS);

const isAt = (file: string, path: string): boolean =>
  path.endsWith('/') ? file.startsWith(path) : file === path;

const LISTS = {
  'test/support/quick.js': [COMMAND, NOT_QUICK_UNIT, QUICK_SIMULATION, QUICK_SYSTEM],
  'test/support/suite-lists.ts': [ALONE, COSTLY, LONG_ONLY, LONGEST, ON_NEWEST_NODE],
  'tools/bench/src/target-table.ts': [TIMED],
};
for (const [place, lists] of Object.entries(LISTS)) {
  const missing = lists.flat().find((path) => !FILES.some((file) => isAt(file, path)));
  if (missing !== undefined) throw new Error(`${missing} does not exist; update ${place}`);
}

const LONG_SWITCH = /\b(isLong|LOCKSTEP_LONG|RUN_RELEASES|testsWithMinio)\b/;
const RELATIVE_IMPORT = /(?<=from ')\.[^']*\.ts(?=')/g;

/** Whether a file or one of its own helpers has cases that only LOCKSTEP_LONG=1 runs. */
function hasLongCases(file: string): boolean {
  const reached = new Set([join(ROOT, file)]);
  for (const path of reached) {
    if (
      path.startsWith(join(ROOT, 'test/support')) ||
      /[\\/]src[\\/]/.test(path.slice(ROOT.length))
    )
      continue;
    const source = existsSync(path) ? readFileSync(path, 'utf8') : '';
    if (LONG_SWITCH.test(source)) return true;
    for (const each of source.match(RELATIVE_IMPORT) ?? []) reached.add(join(path, '..', each));
  }
  return false;
}

const MODES: Readonly<Record<string, (file: string) => boolean>> = {
  // `npm test`
  quick: isQuick,
  // What `.ci/run` adds to it
  rest: (file) => !isQuick(file) && !COSTLY.includes(file) && !LONG_ONLY.includes(file),
  // It runs the other unit tests on the newest Node.js anyway.
  newest: (file) =>
    ON_NEWEST_NODE.some((path) => isAt(file, path)) && !NOT_QUICK_UNIT.includes(file),
  // `.ci/long costly`
  costly: (file) => COSTLY.includes(file),
  // `.ci/long --short`, in which only the part `targets` runs the timed files
  long: (file) => (LONG_ONLY.includes(file) || hasLongCases(file)) && !TIMED.includes(file),
  // Vitest's own default
  test: () => true,
};

export function filesOf(project: string, mode: string): string[] {
  const isInMode = MODES[mode];
  if (isInMode === undefined) throw new Error(`--mode takes ${Object.keys(MODES).join(', ')}`);
  const placeOf = (file: string): string =>
    mode === 'long' && ALONE.includes(file) ? 'load' : projectOf(file);
  return FILES.filter((file) => placeOf(file) === project && isInMode(file));
}
