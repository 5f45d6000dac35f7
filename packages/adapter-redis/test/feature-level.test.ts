import { expect, it } from 'vitest';
import { openDoor } from './open-door.ts';
import { RawClient } from './raw-client.ts';

// A script can store any reply, so that even errors must be those of the oldest member.
it.each([
  [1, 'DELEX k IFEQ', '-ERR syntax error'],
  [2, 'DELEX k IFEQ', "-ERR wrong number of arguments for 'delex' command"],
  [1, 'DELEX k IF a', '-ERR syntax error'],
  [2, 'DELEX k IF a', ':0'],
])('at feature level %i, %s is answered %s', async (level, command, reply) => {
  const door = await openDoor({}, undefined, level);
  const client = await RawClient.open(door.port);
  expect(await client.call(...command.split(' '))).toBe(`${reply}\r\n`);
  client.close();
  await door.close();
});
