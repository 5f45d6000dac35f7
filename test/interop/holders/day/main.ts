// The long run of the ordinary day. docs/internals/ordinary-day.md describes the options.
import { parseArgs } from 'node:util';
import { chosen, count, starter } from '../options.ts';
import { ORIGINALS, redisWithoutFailover } from '../originals.ts';
import { ordinaryDay, type Results } from './day.ts';
import { plan } from './disturbances.ts';
import { counts } from './findings.ts';
import { LIBRARIES } from './libraries.ts';

const { values } = parseArgs({
  options: {
    server: { type: 'string', default: 'lockstep' },
    disturbances: { type: 'string', default: '300' },
    seed: { type: 'string', default: '1' },
    libraries: { type: 'string', default: LIBRARIES.map(({ name }) => name).join() },
  },
});

function print({ programs, findings }: Results, by: 'name' | 'protocol'): void {
  const rows = programs.map((program) => {
    const group = programs.filter((each) => each[by] === program[by]);
    const own = findings.filter((finding) => group.some(({ name }) => name === finding.program));
    return [
      program[by],
      { steps: group.reduce((sum, { steps }) => sum + steps, 0), ...counts(own) },
    ];
  });
  console.table(Object.fromEntries(rows));
}

const isOriginal = ORIGINALS.has(values.server);
const results = await ordinaryDay({
  disturbances: plan(count(values, 'seed'), count(values, 'disturbances')),
  libraries: chosen(values.libraries, LIBRARIES).map((library) => ({
    ...library,
    recipes: library.recipes.filter(({ needsLockstep }) => !(needsLockstep && isOriginal)),
  })),
  start: starter(values.server, new Map(ORIGINALS).set('redis', redisWithoutFailover)),
  firstBurst: 9600,
  patienceMs: 90_000,
  log: console.log,
});
console.log(`${values.server}, seed ${values.seed}, ${values.disturbances} disturbances`);
console.log('Each count is: at nodes that stayed up / at a node that was restarting.');
print(results, 'name');
print(results, 'protocol');
process.exit(results.findings.every(({ isAtRestart }) => isAtRestart) ? 0 : 1);
