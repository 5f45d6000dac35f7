import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { guardedCommand } from '../../packages/fencing/src/index.ts';
import { REDIS_SERVER, startReference } from './redis-targets.ts';

const isThere = REDIS_SERVER !== undefined || process.env.CI !== undefined;

it.runIf(isThere)('a key in Redis takes equal and higher tokens, and no lower one', async () => {
  const server = await startReference();
  const client = new Redis(server.port, server.host);
  onTestFinished(async () => {
    client.disconnect();
    await server.close();
  });
  const add = (token: number) =>
    client.call(...guardedCommand({ mark: 'mark', command: ['INCRBY', 'n', 2], token }));
  expect([await add(9), await add(10), await add(10)]).toEqual([2, 4, 6]);
  await expect(add(9)).rejects.toThrow("FENCED Stale token 9 for 'mark', highest is 10");
  expect(await add(Number.MAX_SAFE_INTEGER)).toBe(8);
  await expect(add(Number.MAX_SAFE_INTEGER - 1)).rejects.toThrow('FENCED');
});
