// The failover matrix. README.md describes the options and the cells.
import { parseArgs } from 'node:util';
import { Drivers } from '../drivers/driver.ts';
import { chosen, refuse, releasedMain } from '../holders/options.ts';
import { type Deployment, deployLockstep, deployRedis } from './deployments.ts';
import { LIBRARIES } from './libraries.ts';
import { type Outcome, playRound } from './round.ts';
import { STATES } from './states.ts';

const { values } = parseArgs({
  options: {
    server: { type: 'string', default: 'lockstep' },
    states: { type: 'string', default: Object.keys(STATES).join() },
    libraries: { type: 'string', default: LIBRARIES.map(({ name }) => name).join() },
  },
});

function deploy(server: string): Promise<Deployment> {
  if (server === 'redis') return deployRedis();
  return deployLockstep(server === 'lockstep' ? undefined : releasedMain(server, ['redis']));
}

function cellOf({ verdict, stallMs, errors, startsInFault }: Outcome): string {
  if (verdict === 'never works') return verdict;
  const stall = `${(stallMs / 1000).toFixed(1)}${errors.length > 0 ? ` (${errors.length})` : ''}`;
  return `${verdict === 'recovers' ? stall : verdict}${startsInFault ? '' : ' !'}`;
}

const names = values.states.split(',');
if (!names.every((name) => name in STATES)) refuse(`--states takes ${Object.keys(STATES)}.`);
const libraries = chosen(values.libraries, LIBRARIES);
const rows = new Map<string, string[]>();
const ending = new AbortController();
const drivers = new Drivers(ending.signal);
const failures: string[] = [];
for (const name of names) {
  for (const outcome of await playRound(
    await deploy(values.server),
    STATES[name]!,
    libraries,
    drivers,
  )) {
    const { program, errors, verdict } = outcome;
    console.log(`${name}: ${program}: ${cellOf(outcome)}\t${errors.at(-1)?.slice(0, 150) ?? ''}`);
    rows.set(program, [...(rows.get(program) ?? []), cellOf(outcome)]);
    const expected = STATES[name]!.staying?.includes(program) ? 'stays' : 'recovers';
    if (verdict !== expected) failures.push(`${name}: ${program}: ${verdict}`);
  }
}
const head = [values.server, ...names];
for (const row of [head, head.map(() => '---'), ...[...rows].map((row) => row.flat())])
  console.log(`| ${row.join(' | ')} |`);
for (const failure of failures) console.log(`FAILED ${failure}`);
ending.abort();
process.exit(failures.length > 0 ? 1 : 0);
