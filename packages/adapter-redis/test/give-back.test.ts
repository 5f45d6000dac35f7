import { expect, it } from 'vitest';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

const turn = () => new Promise((resolve) => setImmediate(resolve));

/** The scheduler would let only two commands of a new kind into a stalled log. */
const UNSCHEDULED = { isFair: false };

const ask = (owner: string, mode = '') => `LOCK ACQUIRE l ${owner} PX 9000 ${mode}`;
const JOIN = ask('bob', 'SHARED');
const LEAVE = [ask('cid', 'SHARED'), 'LOCK RELEASE l bob'];

it.each([
  ['', [ask('bob')], 'bob'],
  ['', ['LOCK EXTEND l bob PX 9000'], 'bob'],
  ['', ['SET l bob IFEQ bob PX 9000 FENCE'], 'bob'],
  ['', ['PEXPIRE l 9000 IFEQ bob'], 'bob'],
  ['', [ask('cid')], undefined],
  ['REENTRANT', [ask('bob', 'REENTRANT')], 'bob'],
  ['SHARED', [JOIN], 'bob'],
  ['SHARED', ['LOCK EXTEND l bob PX 9000'], 'bob'],
  ['SHARED', [ask('cid')], undefined],
  // All shares have one token: it does not tell the new one from that which is given back.
  ['SHARED', [...LEAVE, JOIN], 'cid,bob'],
])('a lock %s for bob, who is gone, behind %j', async (mode, meanwhile, holder) => {
  const server = await openServer(UNSCHEDULED);
  const { replica } = server;
  const open = () => RawClient.open(server.port);
  const [ann, gone, back] = await Promise.all([open(), open(), open()]);
  await ann.call('LOCK', 'ACQUIRE', 'l', 'ann', 'PX', '9000');
  gone.write(`LOCK ACQUIRE l bob PX 9000 BLOCK 0 ${mode}\r\n`);
  while ((await ann.call('LOCK', 'QUEUE', 'l')) === '*0\r\n');

  // In this order they enter the log, all before the member sees that it has served nobody.
  replica.setContact(false);
  const steps = [
    () => ann.send('LOCK', 'RELEASE', 'l', 'ann'),
    ...meanwhile.map((line) => () => back.write(`${line}\r\n`)),
    () => gone.close(),
  ];
  for (const [i, step] of steps.entries()) {
    step();
    while (replica.status().pendingCommands === i) await turn();
  }
  replica.setContact(true);
  for (const _ of meanwhile) await back.next();
  const shown = holder === undefined ? '$-1' : `$${holder.length}\r\n${holder}`;
  expect(await back.call('GET', 'l')).toBe(`${shown}\r\n`);
  for (const client of [ann, back]) client.close();
  await server.close();
});

it('a share that comes again by the queue is not given back for the one before', async () => {
  const server = await openServer(UNSCHEDULED);
  const { replica } = server;
  const clients = await Promise.all([0, 1, 2, 3, 4].map(() => RawClient.open(server.port)));
  type Five = [RawClient, RawClient, RawClient, RawClient, RawClient];
  const [ann, gone, cid, dan, back] = clients as Five;
  await ann.call('LOCK', 'ACQUIRE', 'l', 'ann', 'PX', '9000');
  gone.write(`${JOIN} BLOCK 0\r\n`);
  cid.write(`${ask('cid', 'SHARED')} BLOCK 0\r\n`);
  while (!(await ann.call('LOCK', 'QUEUE', 'l')).startsWith('*2'));

  replica.setContact(false);
  const steps = [
    () => ann.send('LOCK', 'RELEASE', 'l', 'ann'),
    () => ann.send('LOCK', 'RELEASE', 'l', 'bob'),
    () => dan.write(`${ask('dan')} BLOCK 0\r\n`),
    () => back.write(`${JOIN} BLOCK 0\r\n`),
    () => ann.send('LOCK', 'CANCEL', 'l', 'dan'),
    () => gone.close(),
  ];
  for (const [i, step] of steps.entries()) {
    step();
    while (replica.status().pendingCommands === i) await turn();
  }
  replica.setContact(true);
  await back.next();
  expect(await back.call('GET', 'l')).toBe('$7\r\ncid,bob\r\n');
  for (const client of clients) client.close();
  await server.close();
});
