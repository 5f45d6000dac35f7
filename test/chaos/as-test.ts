import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { IN_GO_LONG } from '../interop/drivers/runners.ts';
import { PLANS } from './plans.ts';
import { missingFor, Supervisor } from './supervisor.ts';

const SEED = 1;

/** Declares a test that runs the plan at its fixed size. A failure keeps the run's files. */
export function testPlan(name: string): void {
  const plan = { ...PLANS[name]!, ...PLANS[name]!.asTest };
  it(`${name}: no violation`, { timeout: 1_200_000 }, async ({ skip }) => {
    const missing = missingFor(plan);
    skip(missing !== undefined, missing);
    const isInstalled = existsSync(IN_GO_LONG.file) || process.env.CI !== undefined;
    skip(plan.workers !== undefined && !isInstalled, 'run .ci/install-clients all');
    const directory = mkdtempSync(join(tmpdir(), `lockstep-${name}-`));
    expect(await Supervisor.run(name, plan, SEED, directory), `see ${directory}`).toEqual([]);
    rmSync(directory, { recursive: true });
  });
}
