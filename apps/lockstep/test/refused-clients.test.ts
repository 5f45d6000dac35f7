import { expect, it } from 'vitest';
import { refusedClients } from '../src/commands/run/refused-clients.ts';
import { readServeSettings } from '../src/settings/sources.ts';

/** The settings that `lockstep config` suggests, without the refusals that have a condition. */
function suggested(flags: Record<string, string>, isLater = false): string[] {
  const read = readServeSettings({ 'listen-zookeeper': 'none', ...flags }, {});
  return refusedClients(read, 'admin-token-file' in flags)
    .filter((line) => line.startsWith('Once') === isLater)
    .map((line) => line.match(/--[a-z-]+/g)?.at(-1) ?? line);
}

const REDIS = { 'listen-redis': '0.0.0.0:6379' };
const ADMIN = { 'listen-admin': '10.0.0.1:7070' };
const NAMED = { ...REDIS, 'listen-etcd': '0.0.0.0:2379', 'listen-peer': '127.0.0.1:2380' };
const PASSWORD = { 'redis-password': 'secret' };

it.each([
  [{}, []],
  [REDIS, ['--redis-protected-mode']],
  [{ ...REDIS, 'redis-protected-mode': 'no' }, []],
  [ADMIN, ['--open-admin']],
  [{ ...ADMIN, 'open-admin': 'true' }, []],
  [PASSWORD, ['--listen-etcd', '--listen-peer', '--admin-token-file']],
  [{ ...NAMED, ...PASSWORD, 'admin-token-file': 'token' }, []],
  [
    { ...NAMED, ...PASSWORD, ...ADMIN, 'open-admin': 'true' },
    ['--admin-token-file', '--admin-token-file'],
  ],
  [{ ...NAMED, ...PASSWORD, 'trusted-ca-file': 'ca.pem' }, ['--admin-token-file', '--admin-names']],
])('with %j, it suggests %j', (flags, settings) => {
  expect(suggested(flags)).toEqual(settings);
});

it('lists what a stored login would refuse, which it cannot see', () => {
  expect(suggested({ 'listen-etcd': '0.0.0.0:2379' }, true)).toEqual([
    '--listen-redis',
    '--listen-peer',
    '--admin-token-file',
  ]);
});

it('lists the four-letter words that are not allowed', () => {
  const refused = (words: string): string | undefined =>
    refusedClients(readServeSettings({ 'zookeeper-words': words }, {}), false).find((line) =>
      line.startsWith('ZooKeeper tools'),
    );
  expect(refused('')).toMatch(/cons, .*dump, .*--zookeeper-words/);
  expect(refused('cons')).toMatch(/dump, /);
  expect(refused('cons')).not.toMatch(/cons|mntr/);
  expect(refused('*')).toBeUndefined();
  expect(() => refused('cons,stats')).toThrow(/--zookeeper-words.*'stats'/);
});
