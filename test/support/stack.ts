import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';

const PRINT_STACK = 'console.log = () => { console.error(new Error().stack); process.exit(); };';

/** An error that is raised inside the command `lockstep` names the line of our source that ran. */
export function expectSourceInStack(lockstep: string): void {
  const preload = `--import=data:text/javascript,${encodeURIComponent(PRINT_STACK)}`;
  const line = [process.execPath, preload, lockstep, 'fence', 'sql', 'mysql'];
  const stack = execFileSync('sh', ['-c', '"$@" 2>&1', 'sh', ...line], { encoding: 'utf8' });
  const [, file = '', number] = /(apps\/lockstep\/src\/\S+\.ts):(\d+)/.exec(stack) ?? [];
  expect(file, stack).toBe('apps/lockstep/src/cli/fence.ts');
  const source = readFileSync(join(import.meta.dirname, '../..', file), 'utf8');
  expect(source.split('\n')[Number(number) - 1]).toContain('console.log(');
}
