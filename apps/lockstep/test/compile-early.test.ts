// @module-tag release

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

const PROGRAM = `
  import { getHeapStatistics } from 'node:v8';
  import { compileEarly } from '${new URL('../src/member/compile-early.ts', import.meta.url)}';

  compileEarly();
  const branches = 'if (o.a > sum) sum += o.b; else sum -= o.a;'.repeat(40);
  const functions = Array.from(
    { length: 1000 },
    (_, i) => new Function('o', 'let sum = ' + i + ';' + branches + 'return sum;'),
  );
  for (let a = 0; a < 2000; a++) for (const one of functions) one({ a, b: 1 });
  console.log(String(getHeapStatistics().peak_malloced_memory / 2 ** 20));
`;

test('the compiler holds little memory when many functions become hot at once', async () => {
  const flags = ['--v8-pool-size=1', '--input-type=module'];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [...flags, '-e', PROGRAM]);

  // V8 reports an unknown flag here.
  expect(stderr).toBe('');
  // Piled-up jobs take about 1,000 MiB. Freed ones take under 50, or more if the main thread stalls.
  expect(Number.parseFloat(stdout)).toBeLessThan(400);
}, 60_000);
