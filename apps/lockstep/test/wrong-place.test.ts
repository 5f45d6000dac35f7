import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { lockstep } from './run-command.ts';

const folder = temporaryDirectory(afterAll, 'lockstep-wrong-place-');

it.for([
  ['status', 'no/such/backup'],
  ['restore', 'no/such/backup', '--data-dir', join(folder, 'data')],
  ['restore', 'no/such/backup', '--data-dir', join(folder, 'data'), '--at-index', '9'],
])('snapshot %j names a path that does not exist', async (words) => {
  await expect(lockstep('snapshot', ...words)).rejects.toThrow('no/such/backup does not exist');
});

it.for([
  ['forwarding', 'warning: Redis locks are not listed, because they are still at old:6379'],
  ['switched', ''],
])('an empty list of locks in the phase %s warns %j', async ([phase, warning], context) => {
  const server = createServer(({ url }, response) => {
    const isView = url === '/api/redis/forwarding';
    response.setHeader('content-type', 'application/json');
    response.end(JSON.stringify(isView ? { phase, address: 'old:6379' } : { locks: [] }));
  });
  context.onTestFinished(() => void server.close());
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const admin = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { out, err } = await lockstep('locks', '--admin', admin);
  expect([out, err.trim()]).toEqual([expect.stringContaining('no locks are held'), warning]);
});
