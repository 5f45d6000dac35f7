import { beforeEach, expect, it } from 'vitest';
import { connected } from './connected.ts';
import type { OpenServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

let server: OpenServer;
let client: RawClient;

beforeEach(async () => {
  ({ server, client } = await connected());
});

const setUser = (...rules: string[]) => client.call('ACL', 'SETUSER', 'ann', ...rules);

it('takes letters whose bytes would be spaces in Latin-1', async () => {
  expect(await setUser('~voil\xc3\xa0:*')).toBe('+OK\r\n');
  expect(await client.call('ACL', 'SETUSER', 'voil\xc3\xa0')).toBe('+OK\r\n');
  expect(await setUser('~a b')).toContain('Syntax error');
});

it('keeps the beginning of what was refused', async () => {
  await setUser('on', 'nopass', '+get');
  await client.call('AUTH', 'ann', '');
  await client.call('GET', 'k'.repeat(1_000_000));
  await client.call('AUTH', 'default', '');
  expect(await client.call('ACL', 'LOG')).toContain(`${'k'.repeat(128)}... (999872 more bytes)`);
});

it('counts what a script is refused', async () => {
  await setUser('on', 'nopass', '+eval');
  await client.call('AUTH', 'ann', '');
  const script = "for i = 1, 20000 do redis.pcall('GET', 'k') end";
  expect(await client.call('EVAL', script, '0')).toContain('exceeds its budget');
});

it('runs what stands before a login as the former user', async () => {
  await setUser('on', 'nopass');
  client.send('GET', 'k');
  client.send('AUTH', 'ann', '');
  expect([await client.next(), await client.next()]).toEqual(['$-1\r\n', '+OK\r\n']);
});

it('lets no password into the log inside of a guard', async () => {
  const guarded = ['GUARD', 'l', '1', 'ACL', 'SETUSER', 'ann', '>secret'];
  expect(await client.call(...guarded)).toContain('cannot be guarded');
  expect(await client.call('GUARD', 'm', '2', ...guarded)).toContain('cannot be guarded');
});

it('takes eight guards around a command, and no more', async () => {
  const guarded = (count: number) => [
    ...Array<string[]>(count).fill(['GUARD', 'HIGH', 'mark', '1']).flat(),
    ...['SET', 'k', 'v'],
  ];
  expect(await client.call(...guarded(8))).toBe('+OK\r\n');
  expect(await client.call(...guarded(9))).toContain('cannot be guarded');
  expect(await client.call('COMMAND', 'GETKEYS', ...guarded(8))).toContain('\r\nk\r\n');
  // Each looked through all words behind it, and kept them.
  expect(await client.call('COMMAND', 'GETKEYS', ...guarded(10_000))).toMatch(/^-ERR/);
});

it('shows commands to nobody who may not see them any more', async () => {
  await setUser('on', 'nopass', '+monitor');
  const watcher = await RawClient.open(server.port);
  await watcher.call('AUTH', 'ann', '');
  expect(await watcher.call('MONITOR')).toBe('+OK\r\n');
  await setUser('-monitor');
  await watcher.whenClosed();
});

it('refuses more rules than every command could be held against', async () => {
  const rules = Array.from({ length: 600 }, (_, i) => `~${i}:*`);
  expect(await setUser(`(${rules.join(' ')})`, ...rules)).toContain('may have 1000 rules');
  expect(await setUser(...rules)).toBe('+OK\r\n');
  expect(await setUser(`(${rules.join(' ')})`)).toContain('may have 1000 rules');
});

it('keeps rules that name what only Redis has, and lets them match nothing', async () => {
  const rules =
    '+@all -@geo -@bitmap -save -xgroup|create -cluster|meet -json.set -@search +SETBIT';
  expect(await setUser('on', 'nopass', '~*', ...rules.split(' '))).toBe('+OK\r\n');
  expect(await client.call('ACL', 'LIST')).toContain(rules.toLowerCase());
  expect(await client.call('ACL', 'DRYRUN', 'ann', 'SET', 'k', 'v')).toBe('+OK\r\n');
  expect(await client.call('ACL', 'CAT', 'geo')).toBe('*0\r\n');
  expect(await setUser('-@all', '+@geo', '(~a alldbs +pfadd)', 'alldbs')).toBe('+OK\r\n');
  expect(await client.call('ACL', 'DRYRUN', 'ann', 'GET', 'a')).toContain('no permissions');
});

it.each(['-flushal', '-@dangrous', '-config|sett'])(
  'refuses the misspelled rule %s',
  async (rule) => {
    expect(await setUser(rule)).toContain('Unknown command or category name');
  },
);
