import { expect, it } from 'vitest';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

/** All that comes behind the last QUEUED, without the lengths of strings. */
async function heard(commands: string, level?: number): Promise<string> {
  const server = await openServer({}, undefined, level);
  const client = await RawClient.open(server.port);
  client.write(`HELLO 3, ${commands}, QUIT, `.replaceAll(', ', '\r\n'));
  await client.whenClosed();
  await server.close();
  const text = client.unread.replace(/.*QUEUED\r\n|\$\d+\r\n|\r\n\+OK\r\n$/gs, '');
  return text.replace(/(-[A-Z]+).*/g, '$1').replaceAll('\r\n', ' ');
}

const USER = 'ACL SETUSER u on >p ~a +@all';

// Messages as Redis 8.8 sends them, behind the reply; rights as Redis 7.0 checks them.
it.each([
  [
    'MULTI, PUBLISH c 1, SUBSCRIBE c, PUBLISH c 2, UNSUBSCRIBE c, PUBLISH c 3, EXEC',
    '*5 :0 >3 subscribe c :1 :1 >3 unsubscribe c :0 :0 >3 message c 2',
  ],
  ['SUBSCRIBE c, MULTI, UNSUBSCRIBE c, PUBLISH c 1, EXEC', '*2 >3 unsubscribe c :0 :0'],
  [
    'CONFIG SET notify-keyspace-events KA, MULTI, SET a 1, PSUBSCRIBE *, SET b 1, EXEC',
    '*3 +OK >3 psubscribe * :1 +OK >4 pmessage * __keyspace@0__:b set',
  ],
  [`${USER}, MULTI, SET b 1, AUTH u p, SET a 1, SET b 2, EXEC`, '*4 +OK +OK +OK -NOPERM'],
  [`${USER}, MULTI, AUTH u wrong, SET b 1, EXEC`, '*2 -WRONGPASS +OK'],
  [
    `${USER}, AUTH u p, MULTI, AUTH default x, EVAL "return redis.call('del','b')" 0, EXEC`,
    '*2 +OK :0',
  ],
  [
    'MULTI, SET a 1, CLIENT FENCE l 7, SET a 2, CLIENT FENCE OFF, INCR a, EXEC',
    '*5 +OK +OK -FENCED +OK :2',
  ],
  ['MULTI, SELECT 01, SET a 1, EXEC, GET a', '*2 -ERR +OK 1'],
  ['MULTI, MONITOR, GET a, EXEC', '*2 -ERR _'],
  ['WATCH a, SET a 1, MULTI, SUBSCRIBE c, GET a, EXEC, PUBLISH c 1', '_ :0'],
])('%s', async (commands, replies) => {
  expect(await heard(commands)).toBe(replies);
});

it('guards what stands behind CLIENT FENCE at feature level 1 too', async () => {
  expect(await heard('MULTI, CLIENT FENCE l 7, SET a 1, EXEC', 1)).toBe('*2 +OK -FENCED');
});
