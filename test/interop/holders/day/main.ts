// The long run of the ordinary day. docs/internals/ordinary-day.md describes the options.
import { parseArgs } from 'node:util';
import { chosen, chosenWays, count, refuse, starter } from '../options.ts';
import { ORIGINALS, redisWithoutFailover } from '../originals.ts';
import { WAYS } from '../ways.ts';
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
    programs: { type: 'string' },
    connect: { type: 'string', default: WAYS.join() },
    'only-restarts': { type: 'boolean', default: false },
    rest: { type: 'string' },
  },
});

type Row = Results['programs'][number];

function print({ programs, findings }: Results, label: (row: Row) => string): void {
  const rows = programs.map((program) => {
    const group = programs.filter((each) => label(each) === label(program));
    // A job belongs to no copy, so a finding about one counts in all of its program's rows.
    const own = findings.filter((finding) =>
      group.some(({ name, way }) => name === finding.program && (finding.way ?? way) === way),
    );
    return [
      label(program),
      { steps: group.reduce((sum, { steps }) => sum + steps, 0), ...counts(own) },
    ];
  });
  console.table(Object.fromEntries(rows.sort(([a], [b]) => `${a}`.localeCompare(`${b}`))));
}

const known = new Set(LIBRARIES.flatMap(({ recipes }) => recipes.map(({ name }) => name)));
const names = values.programs?.split(',') ?? [...known];
if (!names.every((name) => known.has(name))) refuse(`--programs takes ${[...known]}.`);

const originals = new Map(ORIGINALS)
  .set('redis', redisWithoutFailover)
  .set('sentinel', ORIGINALS.get('redis')!);
const isOriginal = originals.has(values.server);
const restMsMax = values.rest === undefined ? Infinity : count({ rest: values.rest }, 'rest');
const results = await ordinaryDay({
  disturbances: plan(count(values, 'seed'), count(values, 'disturbances')).map((each) =>
    values['only-restarts'] ? { ...each, kind: 'rolling restart' } : each,
  ),
  libraries: chosen(values.libraries, LIBRARIES).map((library) => ({
    ...library,
    recipes: library.recipes
      .filter(({ name, needsLockstep }) => names.includes(name) && !(needsLockstep && isOriginal))
      .map((each) => (each.isHeavy ? each : { ...each, restMs: Math.min(each.restMs, restMsMax) })),
  })),
  ways: chosenWays(values.connect),
  start: starter(values.server, originals),
  firstBurst: 9600,
  patienceMs: 90_000,
  log: console.log,
});
console.log(`${values.server}, seed ${values.seed}, ${values.disturbances} disturbances`);
console.log('Each count is: findings that fail the run / findings that a restart excuses.');
print(results, ({ name }) => name);
print(results, ({ protocol, way }) => (way === undefined ? protocol : `${protocol}, ${way}`));
process.exit(results.findings.every(({ isExcused }) => isExcused) ? 0 : 1);
