import { expect, it } from 'vitest';
import { openServer } from './open-server.ts';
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
  [2, 'OPTOUT', 'CLIENT CACHING NO, PING, GET a', ['a']],
  [2, 'OPTIN', 'CLIENT CACHING YES, CLIENT TRACKING ON OPTIN, GET a, GET b', ['a']],
  [2, '', 'CLIENT TRACKING OFF, MULTI, GET a, CLIENT TRACKING ON, GET b, EXEC', ['b']],
  [1, '', 'CLIENT TRACKING OFF, MULTI, GET a, CLIENT TRACKING ON, GET b, EXEC', ['b']],
  [2, '', 'CLIENT TRACKING OFF, MULTI, CLIENT TRACKING ON, GET c, SET c 1, EXEC', ['c']],
  [2, '', 'MULTI, GET c, SET c 1, GET a, CLIENT TRACKING OFF, EXEC', ['c']],
  [2, 'OPTIN', 'MULTI, GET a, CLIENT CACHING YES, GET b, EXEC', ['b']],
  [1, 'OPTIN', 'MULTI, GET a, CLIENT CACHING YES, GET b, EXEC', ['b']],
  [2, 'OPTIN', `MULTI, CLIENT CACHING YES, EVAL ${READ_B}, EXEC, GET a`, ['b']],
  [2, 'OPTOUT', 'MULTI, GET a, CLIENT CACHING NO, GET b, EXEC', ['a']],
  [2, 'OPTOUT', 'MULTI, GET c, CLIENT CACHING NO, EXEC, GET b', ['b']],
  [2, 'BCAST PREFIX c', 'MULTI, SET d 1, CLIENT TRACKING ON BCAST PREFIX d, SET c 1, EXEC', ['c']],
])('at level %i tracking %s of %s invalidates %j', async (level, mode, commands, keys) => {
  const server = await openServer({}, undefined, level);
  const client = await RawClient.open(server.port);
  const lines = `HELLO 3, CLIENT TRACKING ON ${mode}, ${commands}, MSET a 1 b 1, QUIT, `;
  client.write(lines.replaceAll(', ', '\r\n').replace(/return\S+/, '"$&"'));
  await client.whenClosed();
  expect(client.unread).not.toMatch(/^-/m);
  const told = client.unread.matchAll(/invalidate\r\n(?:\*1\r\n\$1\r\n)?(.)/g);
  expect(Array.from(told, ([, key]) => key)).toEqual(keys);
  await server.close();
});
