// The replies are compared with Redis in test/interop. This has what differs from Redis.

import { expect, it } from 'vitest';
import { connected } from './connected.ts';

it.each([
  [8, 4],
  [9, 20],
])(
  'at level %i, grows a string to %i MiB, and changes nothing beyond',
  async (level, mebibytes) => {
    const { client } = await connected({}, undefined, level);
    const call = (line: string) => client.call(...line.split(' '));
    const end = mebibytes * 1024 * 1024;

    expect(await call(`BITFIELD k SET u8 0 1 SET u8 #${end} 1`)).toMatch(/^-ERR string exceeds/);
    expect(await call('EXISTS k')).toBe(':0\r\n');
    expect(await call(`BITFIELD k INCRBY u8 #${end - 1} 7 GET u8 #${end}`)).toBe(
      '*2\r\n:7\r\n:0\r\n',
    );
    expect(await call('STRLEN k')).toBe(`:${end}\r\n`);
  },
);
