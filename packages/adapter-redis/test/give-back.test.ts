import { expect, it } from 'vitest';
import { openDoor } from './open-door.ts';
import { RawClient } from './raw-client.ts';

const turn = () => new Promise((resolve) => setImmediate(resolve));

it.each([
  ['', 'bob', '$3\r\nbob\r\n'],
  ['SHARED', 'bob', '$3\r\nbob\r\n'],
  ['REENTRANT', 'bob', '$3\r\nbob\r\n'],
  ['', 'cid', '$-1\r\n'],
])('a lock %s for bob, who is gone, when %s has asked meanwhile', async (mode, owner, holder) => {
  const door = await openDoor();
  const { replica } = door;
  const open = () => RawClient.open(door.port);
  const [ann, gone, back] = await Promise.all([open(), open(), open()]);
  await ann.call('LOCK', 'ACQUIRE', 'l', 'ann', 'PX', '9000');
  gone.write(`LOCK ACQUIRE l bob PX 9000 BLOCK 0 ${mode}\r\n`);
  while ((await ann.call('LOCK', 'QUEUE', 'l')) === '*0\r\n');

  // In this order they enter the log, all before the member sees that it has served nobody.
  replica.setContact(false);
  const steps = [
    () => ann.send('LOCK', 'RELEASE', 'l', 'ann'),
    () => back.write(`LOCK ACQUIRE l ${owner} PX 9000 ${mode}\r\n`),
    () => gone.close(),
  ];
  for (const [i, step] of steps.entries()) {
    step();
    while (replica.status().pendingCommands === i) await turn();
  }
  replica.setContact(true);
  await back.next();
  expect(await back.call('GET', 'l')).toBe(holder);
  for (const client of [ann, back]) client.close();
  await door.close();
});
