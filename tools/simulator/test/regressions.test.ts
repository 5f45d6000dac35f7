// @module-tag release

import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { optionsOf, readReplay, simulate, unreached } from '../src/index.ts';

const FOLDER = fileURLToPath(new URL('../regressions', import.meta.url));

describe('a run that once broke a promise', () => {
  for (const name of readdirSync(FOLDER).sort()) {
    if (!name.endsWith('.json')) continue;
    const replay = readReplay(`${FOLDER}/${name}`);
    it(`keeps it now: ${name}, ${replay.note}`, async () => {
      const result = await simulate(optionsOf(replay));
      const { violation } = result;
      const command = `npm run simulate -- --replay tools/simulator/regressions/${name} --verbose`;
      expect(violation, command).toBe(undefined);
      expect(replay.reaches?.length, 'the file must name a probe in `reaches`').toBeGreaterThan(0);
      expect(unreached(result, replay.reaches!), `no longer reached: ${command}`).toEqual([]);
    });
  }
});
