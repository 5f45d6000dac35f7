// The long run of the ordinary day. ../README.md describes the options.
import { join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { chosen, chosenWays, count, refuse, starter } from '../options.ts';
import { ORIGINALS, redisWithoutFailover } from '../originals.ts';
import { WAYS } from '../ways.ts';
import { ordinaryDay, type Results } from './day.ts';
import { plan } from './disturbances.ts';
import { counts, judge } from './findings.ts';
import { LIBRARIES } from './libraries.ts';
import { RunRecord } from './record.ts';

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

const EXIT_NOT_JUDGED = 3;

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

function printRestarts({ restarts }: Results): void {
  if (restarts.length === 0) return;
  const spread = (times: number[]): string => {
    times.sort((a, b) => a - b);
    return `${times[0]} to ${times.at(-1)} ms, median ${times[times.length >> 1]}`;
  };
  console.log(
    `In ${restarts.length} restarts, a node was away for ${spread(restarts.map(({ awayMs }) => awayMs))}.`,
  );
  console.log(
    `Of that, it waited for a processor for ${spread(restarts.map(({ starvedMs }) => starvedMs))}.`,
  );
}

const known = new Set(LIBRARIES.flatMap(({ recipes }) => recipes.map(({ name }) => name)));
const names = values.programs?.split(',') ?? [...known];
if (!names.every((name) => known.has(name))) refuse(`--programs takes ${[...known]}.`);

const originals = new Map(ORIGINALS)
  .set('redis', redisWithoutFailover)
  .set('sentinel', ORIGINALS.get('redis')!);
const isOriginal = originals.has(values.server);
const restMsMax = values.rest === undefined ? Infinity : count({ rest: values.rest }, 'rest');
const started = new Date().toISOString().slice(0, 19).replaceAll(':', '');
const directory = join(
  import.meta.dirname,
  '../../../../.results/ordinary-day',
  `${started}-${values.server}`,
);
console.log(`The logs and the timeline of this run are in ${relative('.', directory)}`);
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
  record: new RunRecord(directory),
});
console.log(`${values.server}, seed ${values.seed}, ${values.disturbances} disturbances`);
console.log('Each count is: findings that fail the run / findings that a restart excuses.');
print(results, ({ name }) => name);
print(results, ({ protocol, way }) => (way === undefined ? protocol : `${protocol}, ${way}`));
printRestarts(results);
const { failures, doubts } = judge(results.findings, results.restarts);
for (const failure of failures) console.log(`FAILED ${failure}`);
for (const doubt of doubts) console.log(`In doubt: ${doubt}`);
if (failures.length > 0) process.exit(1);
if (doubts.length > 0) console.log('NOT JUDGED: this machine is too slow or too busy.');
process.exit(doubts.length > 0 ? EXIT_NOT_JUDGED : 0);
