import files from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import { setAuth } from '@lockstep/tenants/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { openAdmin } from './open-admin.ts';

/** The caller is not known as the member's own user, and finding that out takes a while. */
function hideSockets(): void {
  const { readFile } = files;
  const spy = vi
    .spyOn(files, 'readFile')
    .mockImplementation((path, options) =>
      String(path).startsWith('/proc/net/') ? sleep(30, '') : readFile(path, options),
    );
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
}

it('shows no data to a local user who asks before the member has learned of logins', async () => {
  const { admin, close, replica } = await openAdmin({});
  onTestFinished(close);
  hideSockets();
  Object.defineProperty(replica, 'joined', { value: false });
  const barrier = replica.readIndex.bind(replica);
  vi.spyOn(replica, 'readIndex').mockImplementationOnce((waiter) => {
    void setAuth(replica, true).then(() => barrier(waiter));
  });
  expect((await fetch(`http://127.0.0.1:${admin.port}/locks`)).status).toBe(403);
});
