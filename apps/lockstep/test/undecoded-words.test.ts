import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';

const BIN = fileURLToPath(new URL('../bin/lockstep.js', import.meta.url));
/** A command that is not refused fails to connect. */
const NOWHERE = `127.0.0.1:${await freePort()}`;

/** Node.js cannot pass such bytes, so a shell writes them as `$word`. */
function withWord(octal: string, line: string): [code: number | null, stderr: string] {
  const script = `word=$(printf '${octal}'); exec "$0" "$1" ${line}`;
  const env = { LOCKSTEP_ADMIN: NOWHERE, LOCKSTEP_REDIS: NOWHERE, LOCKSTEP_ENDPOINTS: NOWHERE };
  const options = { encoding: 'utf8', env, timeout: 60_000 } as const;
  const { status, stderr } = spawnSync('/bin/sh', ['-c', script, process.execPath, BIN], options);
  return [status, stderr];
}

describe.runIf(process.platform === 'linux')('an argument that is not UTF-8', () => {
  it.each([
    'lock job -- rm "$word"',
    'lock "$word" true',
    'elect job -- rm "$word"',
    'put city "$word"',
  ])('is refused in `%s`, and is not printed', (line) => {
    const [code, stderr] = withWord('caf\\351', line);
    expect([code, stderr]).toEqual([2, expect.stringMatching(/argument \d .*not UTF-8/)]);
    expect(stderr).not.toContain('caf');
  });

  it('keeps the advice for a name that can be escaped', () => {
    expect(withWord('caf\\351', 'del "$word"')).toEqual([2, expect.stringContaining('--escaped')]);
  });

  it('is told from a real replacement character', () => {
    expect(withWord('\\357\\277\\275', 'fence sql postgresql --table "$word"')[1]).not.toMatch(
      /UTF-8/,
    );
  });
});
