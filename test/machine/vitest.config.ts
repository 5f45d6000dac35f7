// Only `.ci/long machine` runs these files. They are not named *.test.ts, so no other project does.
import { defineConfig } from 'vitest/config';

const MINUTE = 60_000;

export default defineConfig({
  test: {
    include: ['test/machine/*.machine.ts'],
    fileParallelism: false,
    reporters: ['verbose'],
    disableConsoleIntercept: true,
    // An emulated processor is 10 to 30 times slower, and the host may be busy too.
    testTimeout: 40 * MINUTE,
    hookTimeout: 40 * MINUTE,
  },
});
