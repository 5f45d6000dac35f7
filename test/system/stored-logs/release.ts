// A release's own build, and its files in golden/.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { brotliCompressSync, constants } from 'node:zlib';
import { previousBuild, type Release } from '../../support/previous-build.ts';
import type { Build } from './replay.ts';

export function mainOf(which: Release): string {
  const { main, missing } = previousBuild(which);
  if (main === undefined) throw new Error(missing);
  return main;
}

export async function buildOf(which: Release): Promise<Build> {
  const load = (name: string) =>
    import(pathToFileURL(join(mainOf(which), `../../../../packages/${name}/dist/index.js`)).href);
  const protocols = ['etcd', 'zookeeper', 'redis', ...(which.featureLevel >= 3 ? ['consul'] : [])];
  const extensionOf = async (name: string) => (await load(`adapter-${name}`))[`${name}Extension`];
  const { createStateMachine } = await load('state-machine');
  const withWholeKeys = ({ image, ...options }) =>
    createStateMachine({ ...options, image: { set: (key, value) => image.set('', key, value) } });
  return {
    decodeEntry: (await load('model')).decodeEntry,
    createStateMachine: which.featureLevel === 1 ? withWholeKeys : createStateMachine,
    extensions: await Promise.all(protocols.map(extensionOf)),
  };
}

export function store({ version }: Release, ending: string, bytes: Buffer): void {
  const params = { [constants.BROTLI_PARAM_LGWIN]: 24, [constants.BROTLI_PARAM_QUALITY]: 9 };
  const file = new URL(`golden/${version}.${ending}.br`, import.meta.url);
  writeFileSync(file, brotliCompressSync(bytes, { params }));
}
