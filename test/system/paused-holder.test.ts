import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { isLong } from '../support/rounds.ts';

it('a holder paused past its lease is refused by every resource that is guarded', async () => {
  const program = fileURLToPath(
    new URL('../../packages/fencing/examples/main.ts', import.meta.url),
  );
  const quick = ['file', 'HTTP', 'SQLite', 'PostgreSQL', 'Lockstep'];
  const chosen = isLong ? [...quick, 'Redis', 'MySQL', 'S3', 'Kafka'] : quick;
  const args = [program, 'paused-holder', ...chosen];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  const count = (text: string) => stdout.split(text).length - 1;
  // Databases may be missing, but not in CI.
  const resources = chosen.length - (process.env.CI === undefined ? count('not installed') : 0);
  expect(count('9 left: WRONG'), stdout).toBe(resources);
  expect(count('is refused'), stdout).toBe(resources);
  expect(count('6 left: right'), stdout).toBe(resources);
}, 600_000);
