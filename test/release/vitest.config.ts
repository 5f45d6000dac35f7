// Only `npm run release` runs this. The file is not named *.test.ts, so no other project does.
import { defineConfig } from 'vitest/config';

export default defineConfig({
  test: {
    include: ['test/release/smoke.ts'],
    reporters: ['verbose'],
    testTimeout: 1_200_000,
    hookTimeout: 1_200_000,
  },
});
