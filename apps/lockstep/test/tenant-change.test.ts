import { tenantRoutes } from '@lockstep/admin';
import { addTenant } from '@lockstep/tenants/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { openAdmin } from '../../../packages/admin/test/open-admin.ts';
import { ADAPTER_PORTS } from '../src/adapters/registration.ts';
import { changeTenant } from '../src/commands/tenant/change.ts';

it("warns that a removed certificate is an administrator's, while none are named", async () => {
  const routes: ReturnType<typeof tenantRoutes> = [];
  const { admin, replica, close } = await openAdmin({ routes });
  routes.push(...tenantRoutes({ replica, ports: ADAPTER_PORTS, unconfined: () => [] }));
  const warned = vi.spyOn(console, 'error').mockImplementation(() => {});
  vi.spyOn(console, 'log').mockImplementation(() => {});
  onTestFinished(() => {
    vi.restoreAllMocks();
    return close();
  });
  await addTenant(replica, 'pay', { certificates: ['one', 'two'] });
  const flags = { admin: [`127.0.0.1:${admin.port}`], json: true };
  await changeTenant({ action: 'add-secret', name: 'pay' }, flags);
  expect(warned).not.toHaveBeenCalled();
  await changeTenant({ action: 'set', name: 'pay', removeCertificates: ['one'] }, flags);
  await changeTenant({ action: 'remove', name: 'pay' }, flags);
  const warning = [expect.stringContaining('can administer')];
  expect(warned.mock.calls).toEqual([warning, warning]);
});
