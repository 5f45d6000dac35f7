import { once } from 'node:events';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { claimPort, withoutTakenPorts } from '../src/settings/default-ports.ts';
import { readServeSettings } from '../src/settings/sources.ts';

const directory = temporaryDirectory(afterAll, 'lockstep-default-ports-');
const ZOO = { 'zoo-cfg': join(directory, 'zoo.cfg') };
writeFileSync(ZOO['zoo-cfg'], 'clientPort=2182');
const ETCD = { 'advertise-client-urls': 'http://127.0.0.1:2379' };

/** The settings that change. */
async function changes(flags: Record<string, string>, isFree: boolean) {
  const read = readServeSettings(flags, {});
  const { settings, warnings } = await withoutTakenPorts(read, async () => isFree);
  const changed = Object.entries(settings).filter(([name, value]) => read.settings[name] !== value);
  expect(warnings).toHaveLength(changed.filter(([name]) => name.startsWith('listen-')).length);
  return Object.fromEntries(changed);
}

const closed = (...names: string[]) =>
  Object.fromEntries(names.map((name) => [`listen-${name}`, 'none']));

it.each<[string, Record<string, string>, object]>([
  ['a plain start leaves out none', { name: 'a' }, {}],
  ["etcd's settings keep etcd's ports", ETCD, closed('zookeeper', 'redis', 'admin')],
  [
    'a zoo.cfg keeps its client port, and the identity of a sole member',
    ZOO,
    {
      ...closed('etcd', 'redis', 'admin'),
      ...{ 'listen-peer': '127.0.0.1:0', 'advertise-peer': '127.0.0.1:2380' },
    },
  ],
  [
    'a port that any setting asks for stays',
    { ...ETCD, 'listen-zookeeper': '127.0.0.1:2181', 'redis-password': 'a' },
    closed('admin'),
  ],
])('when all default ports are taken, %s', async (_, flags, expected) => {
  expect(await changes(flags, false)).toEqual(expected);
});

it('free default ports stay open, unless another setting uses one', async () => {
  expect(await changes({ ...ZOO, ...ETCD }, true)).toEqual({});
  const metrics = { 'listen-metrics-urls': 'http://0.0.0.0:7070' };
  expect(await changes(metrics, true)).toEqual(closed('admin'));
});

it.each([
  [
    'another process had stay closed, unless they are asked for',
    false,
    closed('zookeeper', 'admin'),
  ],
  ["the member's own last run had open again", true, {}],
])('ports that %s', async (_, isFreeOnceLocked, expected) => {
  const flags = { ...ETCD, 'data-dir': mkdtempSync(join(directory, 'data-')) };
  let isFree = false;
  const { defaultPorts } = await withoutTakenPorts(
    readServeSettings(flags, {}),
    async () => isFree,
  );
  isFree = isFreeOnceLocked;
  await defaultPorts.rememberTaken(expect.unreachable);
  expect(await changes({ ...flags, 'listen-redis': '127.0.0.1:6379' }, true)).toEqual(expected);
});

it('a port can be claimed once it is free, and on Linux by only one member', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  expect(await claimPort(address)).toBe(false);
  await once(server.close(), 'close');
  expect(await claimPort(address)).toBe(true);
  expect(await claimPort(address)).toBe(process.platform !== 'linux');
});
