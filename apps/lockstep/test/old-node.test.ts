import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';

const BIN = fileURLToPath(new URL('../bin/lockstep.js', import.meta.url));
const AS_OLDER = `data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '25.9.0' })`;

it.each(['serve', '--version'])('`lockstep %s` names an older Node.js in one line', (word) => {
  const words = ['--import', AS_OLDER, BIN, word, '--help'];
  const { status, stdout, stderr } = spawnSync(process.execPath, words, { encoding: 'utf8' });
  expect(stderr).toMatch(/^lockstep: needs Node\.js 26 or later, but .* is 25\.9\.0; .*\n$/);
  expect([status, stdout]).toEqual([2, '']);
});
