import { setAuth } from '@lockstep/tenants/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { followLogin, openAdmin } from './open-admin.ts';

it('shows no data to a local user who asks before the member has learned of logins', async () => {
  const { admin, close, replica } = await openAdmin({});
  onTestFinished(close);
  onTestFinished(followLogin(replica));
  Object.defineProperty(replica, 'joined', { value: false });
  const barrier = replica.readIndex.bind(replica);
  vi.spyOn(replica, 'readIndex').mockImplementationOnce((waiter) => {
    void setAuth(replica, true).then(() => barrier(waiter));
  });
  expect((await fetch(`http://127.0.0.1:${admin.port}/locks`)).status).toBe(403);
});
