import { BinaryWriter } from '@lockstep/model';
import { expect, it } from 'vitest';
import { MEMBER } from '../src/acl/user-table.ts';
import { keyspaceOf } from '../src/keyspaces.ts';
import { encodeWords } from '../src/procedures.ts';
import { openDoor } from './open-door.ts';
import { RawClient } from './raw-client.ts';

it('watches no more than fits into the entry of EXEC, which then does nothing', async () => {
  const door = await openDoor();
  const client = await RawClient.open(door.port);
  const key = 'k'.repeat(1_000_000);
  for (let i = 0; i < 4; i++) expect(await client.call('WATCH', `${key}${i}`)).toBe('+OK\r\n');
  expect(await client.call('WATCH', `${key}4`)).toMatch(/^-ERR .* exceeds the limit/);
  await client.call('MULTI');
  await client.call('SET', 'unsafe', '1');
  expect(await client.call('EXEC')).toBe('*-1\r\n');
  expect(await client.call('EXISTS', 'unsafe')).toBe(':0\r\n');
  client.close();
  await door.close();
});

it('holds nothing under the token of a closed lock, which is nobody’s', async () => {
  const door = await openDoor();
  const client = await RawClient.open(door.port);
  await client.call('LOCK', 'ACQUIRE', 'l', 'ann', 'PX', '1000');
  await client.call('LOCK', 'FORCE', 'l', 'DELAY', '5000');
  const { token } = door.replica.state.lockNote(keyspaceOf(0), 'l')!;
  expect(await client.call('LOCK', 'WATCH', 'l', `${token}`)).toBe('+OK\r\n');
  await client.call('MULTI');
  await client.call('SET', 'unsafe', '1');
  expect(await client.call('EXEC')).toBe('*-1\r\n');
  client.close();
  await door.close();
});

it.each([
  ['watched', '*-1\r\n'],
  ['other', '*1\r\n:1\r\n'],
])('catches up before EXEC: the absent key %s was set and deleted', async (key, reply) => {
  const door = await openDoor();
  const client = await RawClient.open(door.port);
  await client.call('WATCH', 'watched');
  await client.call('MULTI');
  // In the log before EXEC comes, and applied after.
  door.replica.setContact(false);
  const origin = { principal: MEMBER, db: 0, client: undefined };
  door.replica.submit(encodeWords(new BinaryWriter(64), origin, ['SET', key, '1']));
  door.replica.submit(encodeWords(new BinaryWriter(64), origin, ['DEL', key]));
  client.write('INCR n\r\nEXEC\r\n');
  expect(await client.next()).toBe('+QUEUED\r\n');
  door.replica.setContact(true);
  expect(await client.next()).toBe(reply);
  client.close();
  await door.close();
});
