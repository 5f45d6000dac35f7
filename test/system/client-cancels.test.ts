import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { useMember } from '../../packages/client/test/harness.ts';

const member = useMember();
const PROGRAM = join(import.meta.dirname, 'client-cancels.program.mjs');
/** With these, glibc overwrites freed memory at once, and soon aborts a program that has used it. */
const STRICT_HEAP = { GLIBC_TUNABLES: 'glibc.malloc.tcache_count=0', MALLOC_PERTURB_: '85' };

it.each(['call', 'connection'])(
  'a program survives when a refusal makes its client end a %s',
  async (ending) => {
    const args = [PROGRAM, member.address, ending];
    const env = { ...process.env, ...STRICT_HEAP };
    const { stderr } = await promisify(execFile)(process.execPath, args, { env });
    expect(stderr).toBe('');
  },
);
