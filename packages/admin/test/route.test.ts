import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it } from 'vitest';
import { setTenant } from '../src/guard.ts';
import { type ApiRoute, callRoute } from '../src/route.ts';
import type { TenantCaller } from '../src/tenants/tenant-scope.ts';
import { workRoutes } from '../src/work/routes.ts';

const tenant = { rights: () => ({ name: 'pay' }) } as TenantCaller;
const act = { action: 'pause job', subject: 'pay/report' };

/** What the audit log gets when a tenant calls a route that records `act`. */
async function audited(route: Omit<ApiRoute, 'answer'>) {
  const acts: object[] = [];
  const answer: ApiRoute['answer'] = async ({ audit }) => {
    audit(act);
    return {};
  };
  await using server = createServer((request, response) => {
    setTenant(request, tenant);
    callRoute({ ...route, answer }, request, response, (one) => acts.push(one));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const headers = { 'content-type': 'application/json' };
  expect(await (await fetch(url, { method: 'POST', headers, body: '{}' })).json()).toEqual({});
  return acts;
}

it.each(['/api/job', '/api/drains'])("audits a tenant's acts at %s", async (path) => {
  const route = workRoutes({} as never).find((one) => one.path === path && one.method === 'POST')!;
  expect(await audited(route)).toEqual([
    { ...act, caller: '127.0.0.1 (tenant pay)', tenant: 'pay' },
  ]);
});

it("does not audit a tenant's other writes", async () => {
  expect(await audited({ method: 'POST', path: '/api/key', tenants: true })).toEqual([]);
});
