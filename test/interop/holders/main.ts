// The long run of the holders check. docs/internals/holders.md describes the options.
import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { previousBuild, RELEASES } from '../../support/previous-build.ts';
import { check, plan } from './check.ts';
import { LIBRARIES, type Library } from './libraries.ts';
import { Nodes } from './nodes.ts';
import { ORIGINALS } from './originals.ts';
import { lockstep, type Service } from './service.ts';

const { values } = parseArgs({
  options: {
    server: { type: 'string', default: 'lockstep' },
    faults: { type: 'string', default: '500' },
    clusters: { type: 'string', default: '3' },
    seed: { type: 'string', default: '1' },
    libraries: { type: 'string', default: LIBRARIES.map(({ name }) => name).join() },
  },
});

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

function count(option: 'faults' | 'clusters' | 'seed'): number {
  if (!/^[1-9]\d*$/.test(values[option])) refuse(`--${option} must be a positive integer.`);
  return Number(values[option]);
}

function libraryNamed(name: string): Library {
  const library = LIBRARIES.find((each) => each.name === name);
  if (library === undefined) refuse(`--libraries takes ${LIBRARIES.map((each) => each.name)}.`);
  if (!existsSync(library.file)) refuse(`${name} is missing. Run .ci/install-clients long.`);
  return library;
}

function starter(server: string): () => Promise<Service> {
  if (server === 'lockstep') return lockstep;
  const original = ORIGINALS.get(server);
  if (original !== undefined) return async () => Nodes.start(await original());
  const release = RELEASES.find(({ version }) => version === server);
  if (release === undefined) {
    refuse(`--server takes lockstep, a release's version, or one of ${[...ORIGINALS.keys()]}.`);
  }
  const { main, missing } = previousBuild(release);
  if (missing !== undefined) refuse(missing);
  return () => lockstep(main);
}

const chosen = values.libraries.split(',').map(libraryNamed);
const results = await check({
  start: starter(values.server),
  clusters: count('clusters'),
  libraries: LIBRARIES.filter((library) => chosen.includes(library)),
  rounds: plan(count('seed'), count('faults')),
  patienceMs: 30_000,
  log: console.log,
});
console.log(`${values.server}, seed ${values.seed}`);
console.table(results);
process.exit(Object.values(results).some(({ overlaps, stuck }) => overlaps + stuck > 0) ? 1 : 0);
