import { execFile } from 'node:child_process';
import { copyFile, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { testsWith } from '../../support/tools.ts';

async function verify(...defines: string[]) {
  const cwd = await mkdtemp(join(tmpdir(), 'lockstep-spin-'));
  onTestFinished(() => rm(cwd, { recursive: true }));
  const run = (program: string, ...args: string[]) => promisify(execFile)(program, args, { cwd });
  await copyFile(new URL('request.pml', import.meta.url), join(cwd, 'request.pml'));
  await run('spin', ...defines.map((name) => `-D${name}`), '-a', 'request.pml');
  await run('gcc', '-DSAFETY', '-w', '-o', 'pan', 'pan.c');
  return (await run('./pan', '-w22')).stdout;
}

const RELEASE_0_5_0 = 'NO_OVERTAKING NO_CONFIRMATION NO_BACKDATING NO_REWRITE NO_CONDITION';

describe.runIf(testsWith('spin'))("the model of a request's life", () => {
  it.each(['MUTEX', 'VALUE', 'QUEUE'])('keeps the belief of the program %s', async (program) => {
    const report = await verify(program);
    expect(report).toContain('errors: 0');
    expect(report).not.toMatch(/not completed|too small|out of memory/);
  });

  it.each([
    ['MUTEX', RELEASE_0_5_0],
    ['VALUE', RELEASE_0_5_0],
    ['MUTEX', 'NO_OVERTAKING'],
    ['MUTEX', 'NO_CONFIRMATION'],
    ['VALUE', 'NO_BACKDATING'],
    ['QUEUE', 'NO_REWRITE'],
    ['QUEUE', 'NO_CONDITION'],
  ])('misleads the program %s with %s', async (program, removed) => {
    expect(await verify(program, ...removed.split(' '))).toContain('assertion violated');
  });
});
