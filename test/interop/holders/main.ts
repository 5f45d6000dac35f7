// The long run of the holders check. docs/internals/holders.md describes the options.
import { parseArgs } from 'node:util';
import { check, plan, SHORT_AGE, totals } from './check.ts';
import { LIMIT_MS, SILENT_LIMIT_MS } from './contender.ts';
import { LIBRARIES } from './libraries.ts';
import { chosen, chosenWays, count, starter } from './options.ts';
import { ORIGINALS } from './originals.ts';
import { WAYS } from './ways.ts';

const { values } = parseArgs({
  options: {
    server: { type: 'string', default: 'lockstep' },
    faults: { type: 'string', default: '500' },
    clusters: { type: 'string', default: '3' },
    seed: { type: 'string', default: '1' },
    libraries: { type: 'string', default: LIBRARIES.map(({ name }) => name).join() },
    connect: { type: 'string', default: WAYS.join() },
    'only-pipelines': { type: 'boolean', default: false },
    'redis-limit': { type: 'string' },
    'short-limits': { type: 'boolean', default: false },
  },
});

const isShort = values['short-limits'];
const given = values['redis-limit'];
const limitMs = given === undefined ? undefined : count({ 'redis-limit': given }, 'redis-limit');
const results = await check({
  start: starter(values.server, ORIGINALS, isShort ? SHORT_AGE : {}),
  clusters: count(values, 'clusters'),
  libraries: chosen(values.libraries, LIBRARIES),
  ways: chosenWays(values.connect),
  redisLimits: {
    silentMs: limitMs ?? (isShort ? LIMIT_MS : SILENT_LIMIT_MS),
    closingMs: limitMs ?? LIMIT_MS,
  },
  rounds: plan(count(values, 'seed'), count(values, 'faults')).map((round) =>
    values['only-pipelines'] ? { ...round, fault: 'pipeline' } : round,
  ),
  patienceMs: 30_000,
  log: console.log,
});
console.log(`${values.server}, seed ${values.seed}`);
for (const by of ['library', 'way'] as const) console.table(totals(results, by));
process.exit(results.some((row) => row.overlaps + row.stuck + row.holes > 0) ? 1 : 0);
