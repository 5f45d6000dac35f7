import { setTimeout as sleep } from 'node:timers/promises';
import { setAuth } from '@lockstep/tenants/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { openAdmin } from './open-admin.ts';

// The caller is another user of this machine, and finding that out takes a while.
vi.mock('../src/tenants/local-user.ts', () => ({ isOwnUser: () => sleep(100, false) }));

it('shows no data to a local user who asks before the member has learned of logins', async () => {
  const { admin, close, replica } = await openAdmin({});
  onTestFinished(close);
  Object.defineProperty(replica, 'joined', { value: false });
  const barrier = replica.barrier.bind(replica);
  vi.spyOn(replica, 'barrier').mockImplementationOnce((waiter) => {
    void setAuth(replica, true).then(() => barrier(waiter));
  });
  expect((await fetch(`http://127.0.0.1:${admin.port}/locks`)).status).toBe(403);
});
