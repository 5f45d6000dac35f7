import { expect, it } from 'vitest';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

const READ_B = "return(redis.call('get','b')) 1 a";

it.each([
  ['', `EVAL ${READ_B}`, ['b']],
  ['', `EVAL_RO ${READ_B}`, ['b']],
  ['', `SET c 1, EVAL_RO ${READ_B}`, ['b']],
  ['', `MULTI, EVAL ${READ_B}, EXEC`, ['b']],
  ['', 'EVAL return(1) 1 a, WATCH a, ZUNIONSTORE c 1 b', []],
  ['', 'MULTI, GET c, SET c 1, EXEC', ['c']],
  ['', 'MULTI, SET c 1, GET c, EXEC', []],
  ['', 'FLUSHALL', ['_']],
  ['OPTIN', `EVAL ${READ_B}`, []],
  ['OPTIN', 'CLIENT CACHING YES, MULTI, PTTL a, GET a, EXEC, GET b', ['a']],
  ['OPTOUT', 'CLIENT CACHING NO, MULTI, GET a, EXEC, GET b', ['b']],
  ['OPTOUT', 'CLIENT CACHING NO, PING, GET a', ['a']],
  ['OPTIN', 'CLIENT CACHING YES, CLIENT TRACKING ON OPTIN, GET a, GET b', ['a']],
  ['', 'CLIENT TRACKING OFF, MULTI, GET a, CLIENT TRACKING ON, GET b, EXEC', ['b']],
  ['', 'CLIENT TRACKING OFF, MULTI, CLIENT TRACKING ON, GET c, SET c 1, EXEC', ['c']],
  ['', 'MULTI, GET c, SET c 1, GET a, CLIENT TRACKING OFF, EXEC', ['c']],
  ['OPTIN', 'MULTI, GET a, CLIENT CACHING YES, GET b, EXEC', ['b']],
  ['OPTIN', `MULTI, CLIENT CACHING YES, EVAL ${READ_B}, EXEC, GET a`, ['b']],
  ['OPTOUT', 'MULTI, GET a, CLIENT CACHING NO, GET b, EXEC', ['a']],
  ['OPTOUT', 'MULTI, GET c, CLIENT CACHING NO, EXEC, GET b', ['b']],
  ['BCAST PREFIX c', 'MULTI, SET d 1, CLIENT TRACKING ON BCAST PREFIX d, SET c 1, EXEC', ['c']],
])('tracking %s of %s invalidates %j', async (mode, commands, keys) => {
  const server = await openServer();
  const client = await RawClient.open(server.port);
  const lines = `HELLO 3, CLIENT TRACKING ON ${mode}, ${commands}, MSET a 1 b 1, QUIT, `;
  client.write(lines.replaceAll(', ', '\r\n').replace(/return\S+/, '"$&"'));
  await client.whenClosed();
  expect(client.unread).not.toMatch(/^-/m);
  const told = client.unread.matchAll(/invalidate\r\n(?:\*1\r\n\$1\r\n)?(.)/g);
  expect(Array.from(told, ([, key]) => key)).toEqual(keys);
  await server.close();
});
