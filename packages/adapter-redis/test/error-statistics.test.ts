import { expect, it } from 'vitest';
import { connected } from './connected.ts';

it('counts only the first 128 error codes', async () => {
  const { client } = await connected();
  for (let i = 0; i <= 200; i++) {
    await client.call('EVAL', 'return {err = ARGV[1]}', '0', `ORDER${i % 200} is taken`);
  }
  const info = await client.call('INFO', 'errorstats');
  expect(info.match(/errorstat_/g)).toHaveLength(128);
  expect(info).toContain('errorstat_ORDER0:count=2');
});
