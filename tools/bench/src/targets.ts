// Runs the test scenarios that measure time at full size, and compares each figure with its target.
// A missed target is only reported. A scenario that fails, or lacks a figure, ends this with 1.
// Usage: npm run bench -- targets [PART OF A FILE NAME …]
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { printRuntime } from './runtime.ts';
import { TARGETS, WAITING } from './target-table.ts';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

interface Figure {
  readonly name: string;
  readonly value: number;
}

interface Measured {
  readonly figures: readonly Figure[];
  readonly passed: boolean;
}

/** The figures of one scenario file, and whether its tests passed. */
async function measure(file: string): Promise<Measured> {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-figures-'));
  try {
    const output = join(directory, 'figures.jsonl');
    writeFileSync(output, '');
    const env = { ...process.env, LOCKSTEP_LONG: '1', LOCKSTEP_FIGURES: output };
    const vitest = join(ROOT, 'node_modules/.bin/vitest');
    const child = spawn(vitest, ['run', file], {
      cwd: ROOT,
      env,
      stdio: 'inherit',
    });
    const [status] = await once(child, 'exit');
    const lines = readFileSync(output, 'utf8')
      .split('\n')
      .filter((line) => line !== '');
    return { figures: lines.map((line) => JSON.parse(line) as Figure), passed: status === 0 };
  } finally {
    rmSync(directory, { recursive: true });
  }
}

const parts = process.argv.slice(2);
const chosen = Object.entries(TARGETS).filter(
  ([file]) => parts.length === 0 || parts.some((part) => file.includes(part)),
);
if (chosen.length === 0) {
  console.error(`no scenario matches; there are: ${Object.keys(TARGETS).join(' ')}`);
  process.exit(2);
}
const measured = new Map<string, Measured>();
async function measureInTurn(isWaiting: boolean): Promise<void> {
  for (const [file] of chosen) {
    if (WAITING.includes(file) === isWaiting) measured.set(file, await measure(file));
  }
}
await Promise.all([measureInTurn(true), measureInTurn(false)]);
const failures: string[] = [];
const rows = chosen.flatMap(([file, targets]) => {
  const { figures, passed } = measured.get(file)!;
  return Object.entries(targets).map(([figure, below]) => {
    const values = figures.filter(({ name }) => name === figure).map(({ value }) => value);
    const worst = values.length === 0 ? Number.NaN : Math.max(...values);
    const failure = !passed ? 'test failed' : values.length === 0 ? 'not reported' : undefined;
    if (failure !== undefined) failures.push(`${figure}: ${failure}`);
    const verdict = failure ?? (worst < below ? 'met' : 'missed');
    return { figure, worst: Number(worst.toPrecision(3)), below, verdict };
  });
});
printRuntime();
console.table(rows);
for (const failure of failures) console.log(`FAILED ${failure}`);
process.exitCode = failures.length === 0 ? 0 : 1;
