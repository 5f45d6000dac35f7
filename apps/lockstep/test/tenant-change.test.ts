// @module-tag system

// Who administers a cluster with tenants, while no administrators are named.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get, request } from 'node:https';
import { TLSSocket } from 'node:tls';
import { tenantRoutes } from '@lockstep/admin';
import { Credentials } from '@lockstep/listener';
import { tenantsOf } from '@lockstep/tenants';
import { addTenant, removeTenant, setAuth } from '@lockstep/tenants/testing';
import { expect, it, onTestFinished } from 'vitest';
import { followLogin, openAdmin } from '../../../packages/admin/test/open-admin.ts';
import { TestAuthority } from '../../../test/support/certificates.ts';
import { ADAPTER_PORTS } from '../src/adapters/registration.ts';

async function open(more = {}) {
  const endless = {
    method: 'GET',
    path: '/api/endless',
    answer: async ({ response }) => void response.flushHeaders(),
  };
  const routes = [endless];
  const { admin, replica, close } = await openAdmin({ routes, ...more });
  onTestFinished(close);
  onTestFinished(followLogin(replica));
  const verifiesCertificates = () => 'credentials' in more;
  const options = { replica, ports: ADAPTER_PORTS, unconfined: () => [], verifiesCertificates };
  routes.push(...tenantRoutes(options));
  await addTenant(replica, 'pay', { certificates: ['one', 'two'] });
  return { replica, port: admin.port };
}

it("does not let a tenant's former certificate administer", async () => {
  const authority = new TestAuthority();
  onTestFinished(() => authority.remove());
  const { cert: certFile, key: keyFile } = await authority.issueLocal('member');
  const credentials = new Credentials({
    certFile,
    keyFile,
    trustedCaFile: authority.ca,
    log: () => {},
  });
  const { replica, port } = await open({ credentials });
  // The callers are on another machine.
  Object.defineProperty(TLSSocket.prototype, 'remoteAddress', {
    configurable: true,
    value: '192.0.2.1',
  });
  onTestFinished(() => void Reflect.deleteProperty(TLSSocket.prototype, 'remoteAddress'));
  const as = async (name: string) => {
    const files = await authority.issue(name);
    const [ca, cert, key] = [authority.ca, files.cert, files.key].map((file) => readFileSync(file));
    return { host: '127.0.0.1', port, ca, cert, key, agent: false };
  };
  const [ada, one] = [await as('ada'), await as('one')];
  async function post(caller: object, path: string, body: object): Promise<string> {
    const headers = { 'content-type': 'application/json' };
    const sent = request({ ...caller, path, headers, method: 'POST' }).end(JSON.stringify(body));
    const [response] = await once(sent, 'response');
    return `${response.statusCode} ${await response.toArray()}`;
  }
  const own = { action: 'add', name: 'ops', addCertificates: ['ada'] };
  expect(await post(ada, '/api/tenants', own)).toMatch(/^409 .*that you administer with/);
  const removals = [
    { action: 'set', name: 'pay', removeCertificates: ['one'] },
    { action: 'remove', name: 'pay' },
  ];
  for (const removal of removals) {
    expect(await post(ada, '/api/tenants', removal)).toMatch(/^409 .*could then administer/);
  }
  expect(tenantsOf(replica.state).named('pay')!.record.credentials).toHaveLength(3);

  const [stream] = await once(get({ ...ada, path: '/api/endless' }), 'response');
  const cut = once(stream, 'error');
  await setAuth(replica, true);
  await cut;
  await removeTenant(replica, 'pay');
  expect(await post(one, '/api/auth', { action: 'disable' })).toMatch(/^403 .*--admin-token-file/);
  await setAuth(replica, false);
  expect(await post(ada, '/api/auth', { action: 'enable' })).toMatch(/^409 .*would lock you out/);
});
