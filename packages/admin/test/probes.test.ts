import { get } from 'node:http';
import { expect, it } from 'vitest';
import { openAdmin } from './open-admin.ts';

it('answers probes for any Host header, and is live but not ready while it shuts down', async () => {
  const { admin, close } = await openAdmin({ guarded: () => true });
  const probe = (path: string) =>
    new Promise((resolve) => {
      const request = { host: '127.0.0.1', port: admin.port, path, agent: false };
      get({ ...request, headers: { host: 'pod.example' } }, (response) =>
        resolve(response.resume().statusCode),
      );
    });
  expect([await probe('/livez'), await probe('/readyz')]).toEqual([200, 200]);
  admin.markStopping?.();
  expect([await probe('/livez'), await probe('/readyz')]).toEqual([200, 503]);
  await close();
});
