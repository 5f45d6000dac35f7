// The long run of the holders check. docs/internals/holders.md describes the options.
import { parseArgs } from 'node:util';
import { check, plan } from './check.ts';
import { LIBRARIES } from './libraries.ts';
import { chosen, count, starter } from './options.ts';
import { ORIGINALS } from './originals.ts';

const { values } = parseArgs({
  options: {
    server: { type: 'string', default: 'lockstep' },
    faults: { type: 'string', default: '500' },
    clusters: { type: 'string', default: '3' },
    seed: { type: 'string', default: '1' },
    libraries: { type: 'string', default: LIBRARIES.map(({ name }) => name).join() },
  },
});

const results = await check({
  start: starter(values.server, ORIGINALS),
  clusters: count(values, 'clusters'),
  libraries: chosen(values.libraries, LIBRARIES),
  rounds: plan(count(values, 'seed'), count(values, 'faults')),
  patienceMs: 30_000,
  log: console.log,
});
console.log(`${values.server}, seed ${values.seed}`);
console.table(results);
process.exit(Object.values(results).some(({ overlaps, stuck }) => overlaps + stuck > 0) ? 1 : 0);
