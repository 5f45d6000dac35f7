import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';

const PRINT_STACK = 'console.log = () => { console.error(new Error().stack); process.exit(); };';

/** The stack of an error that is raised inside the command `lockstep`. */
export function stackInside(lockstep: string): string {
  const preload = `--import=data:text/javascript,${encodeURIComponent(PRINT_STACK)}`;
  const words = [preload, lockstep, 'config', '--json'];
  return spawnSync(process.execPath, words, { encoding: 'utf8' }).stderr;
}

/** That stack names the line of our source that ran. */
export function expectSourceInStack(lockstep: string): void {
  const stack = stackInside(lockstep);
  const [, file = '', number] = /(apps\/lockstep\/src\/\S+\.ts):(\d+)/.exec(stack) ?? [];
  expect(file, stack).toBe('apps/lockstep/src/client/output.ts');
  const source = readFileSync(join(import.meta.dirname, '../..', file), 'utf8');
  expect(source.split('\n')[Number(number) - 1]).toContain('console.log(');
}
