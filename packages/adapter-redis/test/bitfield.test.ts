// The replies are compared with Redis in test/interop. This has what differs from Redis.

import { LIMITS } from '@lockstep/model';
import { expect, it } from 'vitest';
import { connected } from './connected.ts';

it('grows a string to the size limit, and changes nothing if one write goes beyond', async () => {
  const { client } = await connected();
  const call = (line: string) => client.call(...line.split(' '));
  const end = LIMITS.commandBytesMaxRedis;

  expect(await call(`BITFIELD k SET u8 0 1 SET u8 #${end} 1`)).toMatch(/^-ERR string exceeds/);
  expect(await call('EXISTS k')).toBe(':0\r\n');
  expect(await call(`BITFIELD k INCRBY u8 #${end - 1} 7 GET u8 #${end}`)).toBe(
    '*2\r\n:7\r\n:0\r\n',
  );
  expect(await call('STRLEN k')).toBe(`:${end}\r\n`);
});
