// The soak. docs/internals/ageing.md describes the options.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { SERVER } from '../../support/cluster.ts';
import { count, refuse, releasedMain } from '../holders/options.ts';
import { plot } from './plot.ts';
import type { Run } from './sample.ts';
import { soak } from './soak.ts';
import { CLIENTS } from './stage.ts';
import { verdict } from './verdict.ts';

const { values } = parseArgs({
  options: {
    server: { type: 'string', default: 'lockstep' },
    minutes: { type: 'string', default: '60' },
    out: { type: 'string', default: '.results' },
    saved: { type: 'boolean', default: false },
  },
});
const file = join(values.out, 'soak.json');

function play(): Promise<Run> {
  if (!existsSync(CLIENTS)) refuse(`${CLIENTS} is missing. Run .ci/install-clients long.`);
  const main = values.server === 'lockstep' ? SERVER : releasedMain(values.server);
  mkdirSync(values.out, { recursive: true });
  return soak(count(values, 'minutes'), main, (run) => writeFileSync(file, JSON.stringify(run)));
}

const run: Run = values.saved ? JSON.parse(readFileSync(file, 'utf8')) : await play();
writeFileSync(join(values.out, 'soak.svg'), plot(run));
const checks = verdict(run);
console.table(
  checks.map((one) => ({
    ...one,
    measured: Math.round(one.measured),
    bound: Math.round(one.bound),
  })),
);
console.log(`The restarts excuse ${run.excused} errors and disconnects.`);
for (const fault of run.faults) console.log(fault);
process.exit(checks.every(({ passed }) => passed) ? 0 : 1);
