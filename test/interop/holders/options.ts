// The options that the holders check and the ordinary day share.
import { existsSync } from 'node:fs';
import { previousBuild, RELEASES } from '../../support/previous-build.ts';
import { Nodes, type Product } from './nodes.ts';
import { lockstep, type Service } from './service.ts';
import { HAPROXY, WAYS, type Way } from './ways.ts';

export function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

export function count<K extends string>(values: Record<K, string>, option: K): number {
  if (!/^[1-9]\d*$/.test(values[option])) refuse(`--${option} must be a positive integer.`);
  return Number(values[option]);
}

/** The named libraries, in the order of `all`. */
export function chosen<T extends { name: string; file: string }>(
  list: string,
  all: readonly T[],
): T[] {
  const names = list.split(',');
  for (const name of names) {
    const library = all.find((each) => each.name === name);
    if (library === undefined) refuse(`--libraries takes ${all.map((each) => each.name)}.`);
    if (!existsSync(library.file)) refuse(`${name} is missing. Run .ci/install-clients long.`);
  }
  return all.filter(({ name }) => names.includes(name));
}

export function chosenWays(list: string): Way[] {
  const names = list.split(',');
  const ways = WAYS.filter((way) => names.includes(way));
  if (ways.length < names.length) refuse(`--connect takes ${WAYS}.`);
  if (ways.includes('balancer') && !existsSync(HAPROXY)) {
    refuse('HAProxy is missing. Run .ci/install-clients.');
  }
  return ways;
}

/** Only this build gets the cluster `options`. */
export function starter(
  server: string,
  originals: ReadonlyMap<string, () => Promise<Product>>,
  options: Record<string, string> = {},
): () => Promise<Service> {
  if (server === 'lockstep') return () => lockstep(undefined, {}, options);
  const original = originals.get(server);
  if (original !== undefined) return async () => Nodes.start(await original());
  const main = releasedMain(server, [...originals.keys()]);
  return () => lockstep(main);
}

export function releasedMain(server: string, others: readonly string[] = []): string {
  const release = RELEASES.find(({ version }) => version === server);
  if (release === undefined) {
    refuse(`--server takes ${['lockstep', ...others].join(', ')} or a release's version.`);
  }
  const { main, missing } = previousBuild(release);
  if (missing !== undefined) refuse(missing);
  return main;
}
