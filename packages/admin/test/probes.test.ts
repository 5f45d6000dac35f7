import { get } from 'node:http';
import { LeaseKind } from '@lockstep/model';
import { expect, it, onTestFinished, vi } from 'vitest';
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

it('keeps the released names of the sizes in /status', async () => {
  const { admin, close } = await openAdmin();
  onTestFinished(close);
  const response = await fetch(`http://127.0.0.1:${admin.port}/status`);
  const { self } = (await response.json()) as { self: object };
  expect(Object.keys(self).filter((name) => name.endsWith('Bytes'))).toEqual(
    expect.arrayContaining(['logBytes', 'imageBytes', 'liveBytes', 'memoryBytes']),
  );
});

it.for([
  ['a learner', [2], 'ok', false, 503],
  ['a voter with a damaged log', [1], 'damaged log', false, 503],
  ['a ZooKeeper observer', [2], 'ok', true, 200],
] as const)('the readiness of %s', async ([, voters, health, observer, expected]) => {
  const { admin, replica, close } = await openAdmin();
  onTestFinished(close);
  const [status, [record]] = [replica.status(), replica.state.members()];
  const configuration = { ...status.configuration, voters };
  vi.spyOn(replica, 'status').mockReturnValue({ ...status, configuration, health });
  vi.spyOn(replica.state, 'members').mockReturnValue([{ ...record!, observer }]);
  const probe = async (path: string) =>
    (await fetch(`http://127.0.0.1:${admin.port}${path}`)).status;
  const paths = ['/readyz', '/readyz?exclude=non_learner', '/livez', '/health'];
  expect(await Promise.all(paths.map(probe))).toEqual([expected, 200, 200, 200]);
});

it.for([
  ['runs, and was never heard', 3, true, Infinity, 503],
  ['runs, and was cut off', 3, true, 60_000, 503],
  ['has just stopped', 3, true, 4000, 200],
  ['is down', 3, false, Infinity, 200],
  ['runs, and is one of five', 5, true, Infinity, 200],
] as const)('readiness without a voter that %s', async ([, count, runs, silentMs, expected]) => {
  const { admin, replica, close } = await openAdmin();
  onTestFinished(close);
  const [status, [lease]] = [replica.status(), replica.state.leases(LeaseKind.Member)];
  const voters = [1, 2, 3, 4, 5].slice(0, count);
  const peer = { silentMs, caughtUp: false, match: 0, state: 'unknown' } as const;
  const peers = voters.slice(1).map((id) => ({ ...peer, id, connected: id !== 2 }));
  const configuration = { ...status.configuration, voters };
  vi.spyOn(replica, 'status').mockReturnValue({ ...status, configuration, peers });
  const leases = [{ ...lease!, id: runs ? 2n : 3n, ttlMs: 3000 }];
  vi.spyOn(replica.state, 'leases').mockImplementation(() => leases.values());
  expect((await fetch(`http://127.0.0.1:${admin.port}/readyz`)).status).toBe(expected);
});
