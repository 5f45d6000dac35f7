import { expect, it } from 'vitest';
import { openDoor } from './open-door.ts';
import { RawClient } from './raw-client.ts';

const READ_B = "return(redis.call('get','b')) 1 a";

it.each([
  [2, '', `EVAL ${READ_B}`, ['b']],
  [1, '', `EVAL ${READ_B}`, ['a']],
  [2, '', `EVAL_RO ${READ_B}`, ['b']],
  [2, '', `SET c 1, EVAL_RO ${READ_B}`, ['b']],
  [2, '', `MULTI, EVAL ${READ_B}, EXEC`, ['b']],
  [2, '', 'EVAL return(1) 1 a, WATCH a, ZUNIONSTORE c 1 b', []],
  [2, '', 'MULTI, GET c, SET c 1, EXEC', ['c']],
  [2, '', 'MULTI, SET c 1, GET c, EXEC', []],
  [2, '', 'FLUSHALL', ['_']],
  [2, 'OPTIN', `EVAL ${READ_B}`, []],
  [2, 'OPTIN', 'CLIENT CACHING YES, MULTI, PTTL a, GET a, EXEC, GET b', ['a']],
  [2, 'OPTOUT', 'CLIENT CACHING NO, MULTI, GET a, EXEC, GET b', ['b']],
])('at level %i tracking %s of %s invalidates %j', async (level, mode, commands, keys) => {
  const door = await openDoor({}, undefined, level);
  const client = await RawClient.open(door.port);
  const lines = `HELLO 3, CLIENT TRACKING ON ${mode}, ${commands}, MSET a 1 b 1, QUIT, `;
  client.write(lines.replaceAll(', ', '\r\n').replace(/return\S+/, '"$&"'));
  await client.whenClosed();
  expect(client.unread).not.toMatch(/^-/m);
  const told = client.unread.matchAll(/invalidate\r\n(?:\*1\r\n\$1\r\n)?(.)/g);
  expect(Array.from(told, ([, key]) => key)).toEqual(keys);
  await door.close();
});
