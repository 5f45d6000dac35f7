// Which files Vitest runs in each `--mode`. A new file runs in `.ci/run`, unless it is listed here.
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
import {
  BUSY,
  COSTLY,
  FULL_SIZE_ONLY,
  LONG_AT_SHORT_SIZE,
  LONG_ONLY,
  LONGEST,
  RUN_THE_MANUAL,
} from './suite-lists.ts';

const FILES = testFiles();
const TIMED = Object.keys(TARGETS);

const isAt = (file: string, path: string): boolean =>
  path.endsWith('/') ? file.startsWith(path) : file === path;

const LISTS = {
  'test/support/quick.js': [COMMAND, NOT_QUICK_UNIT, QUICK_SIMULATION, QUICK_SYSTEM],
  'test/support/suite-lists.ts': [
    BUSY,
    COSTLY,
    FULL_SIZE_ONLY,
    LONG_AT_SHORT_SIZE,
    LONG_ONLY,
    LONGEST,
    RUN_THE_MANUAL,
  ],
  'tools/bench/src/target-table.ts': [TIMED],
};
for (const [place, lists] of Object.entries(LISTS)) {
  const missing = lists.flat().find((path) => !FILES.some((file) => isAt(file, path)));
  if (missing !== undefined) throw new Error(`${missing} does not exist; update ${place}`);
}

/** In `.ci/all`, only the parts `targets` and `models` run these. */
const hasOwnPart = (file: string): boolean =>
  TIMED.includes(file) || isAt(file, 'test/interop/models/');

const MODES: Readonly<Record<string, (file: string) => boolean>> = {
  // `npm test`
  quick: isQuick,
  // What `.ci/run` adds to it
  rest: (file) => !isQuick(file) && !COSTLY.includes(file) && !LONG_ONLY.includes(file),
  // `.ci/long costly`
  costly: (file) => COSTLY.includes(file),
  // `.ci/long --short costly`
  'short-costly': (file) =>
    COSTLY.includes(file) && !LONG_AT_SHORT_SIZE.includes(file) && !hasOwnPart(file),
  // `.ci/long released-programs`
  manual: (file) => RUN_THE_MANUAL.includes(file),
  // `.ci/long --short released-programs`
  'short-manual': (file) => RUN_THE_MANUAL.includes(file) && !LONG_ONLY.includes(file),
  // The other parts of `.ci/long --short`
  short: (file) =>
    (LONG_ONLY.includes(file) || LONG_AT_SHORT_SIZE.includes(file)) &&
    !FULL_SIZE_ONLY.includes(file) &&
    !hasOwnPart(file),
  // Vitest's own default
  test: () => true,
};

export function filesOf(project: string, mode: string): string[] {
  const isInMode = MODES[mode];
  if (isInMode === undefined) throw new Error(`--mode takes ${Object.keys(MODES).join(', ')}`);
  const placeOf = (file: string): string => (BUSY.includes(file) ? 'load' : projectOf(file));
  return FILES.filter((file) => placeOf(file) === project && isInMode(file));
}
