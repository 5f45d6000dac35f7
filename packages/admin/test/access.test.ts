import { readFileSync, writeFileSync } from 'node:fs';
import { type IncomingMessage, request as plainRequest } from 'node:http';
import { Agent, request as tlsRequest } from 'node:https';
import { Credentials } from '@lockstep/listener';
import { LockstepError } from '@lockstep/model';
import { submitted } from '@lockstep/replica';
import { encodeRaiseFeatureLevel } from '@lockstep/state-machine';
import { addTenant, changeTenant, removeTenant } from '@lockstep/tenants/testing';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { TestAuthority } from '../../../test/support/certificates.ts';
import { type AdministrativeAct, describeAct } from '../src/index.ts';
import { openAdmin } from './open-admin.ts';

const token = 'correct horse battery staple';
const bearer = { authorization: `Bearer ${token}` };
const OPTION = { name: 'lock-barging', value: 'yes' };

async function open(options = {}) {
  const acts: AdministrativeAct[] = [];
  const wrong: string[] = [];
  const { admin, close, replica } = await openAdmin({
    audit: (act) => acts.push(act),
    onWrongToken: (caller) => wrong.push(caller),
    ...options,
  });
  onTestFinished(close);
  const send = 'credentials' in options ? tlsRequest : plainRequest;
  const ask = async (path: string, headers = {}, body?: object, tls = {}) => {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const method = body === undefined ? 'GET' : 'POST';
      const all = { 'content-type': 'application/json', ...headers };
      const to = { host: '127.0.0.1', port: admin.port, path, agent: false };
      send({ ...to, method, headers: all, ...tls }, resolve)
        .on('error', reject)
        .end(body && JSON.stringify(body));
    });
    const isResumed = response.socket.isSessionReused?.();
    const text = Buffer.concat(await response.toArray()).toString();
    const [setCookie = ''] = response.headers['set-cookie'] ?? [];
    const cookie = setCookie.split(';')[0]!;
    return { status: response.statusCode, text, setCookie, cookie, isResumed };
  };
  return { ask, acts, wrong, replica };
}

describe('the admin port without a token', () => {
  it('trusts loopback, and has no login', async () => {
    const { ask } = await open();
    expect(JSON.parse((await ask('/api/session')).text)).toEqual({
      ...{ mayRead: true, mayChange: true, canLogIn: false, loggedIn: false },
      caller: '127.0.0.1',
    });
    expect((await ask('/options', bearer, OPTION)).status).toBe(200);
    expect((await ask('/api/login', {}, { token })).status).toBe(409);
  });
});

describe('the admin port with a token', () => {
  it('needs it for data and changes, also from loopback', async () => {
    const { ask, wrong } = await open({ token });
    for (const path of ['/locks', '/snapshot', '/api/anything']) {
      expect(await ask(path)).toMatchObject({
        status: 401,
        text: expect.stringMatching(/needs the admin token/),
      });
    }
    for (const guess of [`${token}x`, token.slice(0, -1), token.toUpperCase()]) {
      expect((await ask('/options', { authorization: `Bearer ${guess}` }, OPTION)).status).toBe(
        401,
      );
    }
    expect(wrong).toHaveLength(3);
    expect((await ask('/locks', bearer)).status).toBe(200);
    expect((await ask('/options', bearer, OPTION)).status).toBe(200);
    for (const path of ['/health', '/status', '/metrics', '/api/session']) {
      expect((await ask(path)).status).toBe(200);
    }
  });

  it('needs it for changes even if reading is open', async () => {
    const { ask } = await open({ token, guarded: () => false });
    expect((await ask('/locks')).status).toBe(200);
    expect((await ask('/options', {}, OPTION)).status).toBe(401);
  });

  it('logs a browser in, for every member with that token, and out', async () => {
    const { ask } = await open({ token });
    expect(await ask('/api/login', {}, { token: 'no' })).toMatchObject({ status: 401, cookie: '' });
    const foreign = { origin: 'http://elsewhere.test' };
    expect((await ask('/api/login', foreign, { token })).status).toBe(403);
    const { cookie, setCookie, text } = await ask('/api/login', {}, { token });
    expect(JSON.parse(text)).toMatchObject({ loggedIn: true, mayChange: true });
    expect(setCookie).toMatch(/; HttpOnly; SameSite=Strict$/);
    expect(setCookie).not.toContain(token);
    expect((await ask('/options', { cookie: `a=b; ${cookie}` }, OPTION)).status).toBe(200);
    expect((await ask('/options', { cookie, ...foreign }, OPTION)).status).toBe(403);
    expect((await ask('/locks', { cookie: cookie.replace('=1', '=9') })).status).toBe(401);
    expect((await (await open({ token })).ask('/locks', { cookie })).status).toBe(200);
    expect((await (await open({ token: 'another' })).ask('/locks', { cookie })).status).toBe(401);
    const later = { clock: { wallMs: () => Date.now() + 13 * 3_600_000 } };
    expect((await (await open({ token, ports: later })).ask('/locks', { cookie })).status).toBe(
      401,
    );
    expect((await ask('/api/logout', { cookie }, {})).setCookie).toContain('Max-Age=0');
    expect((await ask('/locks', { cookie })).status).toBe(401);
  });

  it('audits what was done, by whom and why, and nothing that was refused', async () => {
    const { ask, acts } = await open({ token });
    const reason = 'ticket 7"\nAudit: forged\u001b[2J\u2028';
    await ask('/options', bearer, { ...OPTION, reason });
    await ask('/options', bearer, { ...OPTION, value: 'perhaps' });
    await ask('/members', bearer, { action: 'add', peerAddress: 'h:1', learner: true });
    await ask('/members', bearer, { action: 'promote', member: 2 });
    await ask('/members', bearer, { action: 'remove', member: 2, reason: 'typo' });
    await ask('/members', bearer, { action: 'transfer-leader', member: 1 });
    await ask('/snapshot?reason=nightly%20backup', bearer);
    const by = 'by 127.0.0.1 (admin token);';
    expect(acts.map(describeAct)).toEqual([
      `Audit: set option "lock-barging=yes" ${by} reason: "ticket 7\\"\\nAudit: forged\\u001b[2J\\u2028"`,
      `Audit: add learner "h:1" ${by} no reason given`,
      `Audit: remove member "h:1" ${by} reason: "typo"`,
      `Audit: transfer leadership to "n1" ${by} no reason given`,
      `Audit: download snapshot ${by} reason: "nightly backup"`,
    ]);
  });
});

describe('the admin port over TLS, with a token and admin certificates', () => {
  const [clients, admins, outsiders] = [1, 2, 3].map(() => new TestAuthority());
  const as = {};
  let server: { cert: string; key: string };
  beforeAll(async () => {
    server = await clients.issueLocal('member');
    const ca = readFileSync(clients.ca);
    as.nobody = { ca };
    for (const [group, authority] of Object.entries({ clients, admins, outsiders })) {
      for (const name of ['ada', 'app']) {
        const { cert, key } = await authority.issue(name);
        as[`${group} ${name}`] = { ca, cert: readFileSync(cert), key: readFileSync(key) };
      }
    }
  });
  afterAll(() => [clients, admins, outsiders].map((authority) => authority.remove()));

  const openSecure = (more = {}, options = {}) => {
    const files = { certFile: server.cert, keyFile: server.key, trustedCaFile: clients.ca };
    const credentials = new Credentials({ ...files, log: () => {}, ...more });
    return open({ token, credentials: credentials.withOptionalCertificate(), ...options });
  };
  const administrators = async (more: object) => {
    const { ask } = await openSecure(more);
    const answers = await Promise.all(
      Object.values(as).map((tls) => ask('/options', {}, OPTION, tls)),
    );
    return Object.keys(as).filter((_, i) => answers[i].status === 200);
  };

  it('takes as administrators only the certificates that were named', async () => {
    const [adminCaFile, adminNames] = [admins.ca, ['ada']];
    expect(await administrators({})).toEqual([]);
    expect(await administrators({ adminNames })).toEqual(['clients ada']);
    expect(await administrators({ adminCaFile })).toEqual(['admins ada', 'admins app']);
    expect(await administrators({ adminCaFile, adminNames })).toEqual(['admins ada']);
  });

  it("does not take a tenant's certificate or a wrong secret for an administrator's", async () => {
    const { ask, replica } = await openSecure({}, { token: undefined });
    const { secret } = await addTenant(replica, 'pay', { certificates: ['app'] });
    const statusOf = async (who: string, headers = {}) =>
      (await ask('/options', headers, OPTION, as[who])).status;
    expect([await statusOf('clients ada'), await statusOf('clients app')]).toEqual([200, 403]);
    const session = async (who: string) =>
      JSON.parse((await ask('/api/session', {}, undefined, as[who])).text);
    expect(await session('clients app')).toMatchObject({ tenant: 'pay', mayRead: true });
    expect(await session('outsiders app')).not.toHaveProperty('tenant');
    expect(await statusOf('clients ada', { authorization: `Bearer ${secret}` })).toBe(403);
    expect(await statusOf('clients ada', { authorization: `Bearer ${secret.slice(0, -1)}` })).toBe(
      401,
    );
  });

  it.each([
    [[], [true, false]],
    [['app'], [false, true]],
  ])(
    "gives tenants' metrics to %j, or else to all but former tenants",
    async (metricsNames, get) => {
      const metrics = { text: async () => '', textWithTenants: async () => 'tenants' };
      const { ask, replica } = await openSecure({}, { metrics, metricsNames });
      const learns = async (name: string) =>
        (await ask('/metrics', {}, undefined, as[`clients ${name}`])).text === 'tenants';
      await submitted(replica, encodeRaiseFeatureLevel(5));
      await addTenant(replica, 'pay', { certificates: ['app'] });
      await changeTenant(replica, { name: 'pay', removeCredentials: [1] });
      expect([await learns('ada'), await learns('app')]).toEqual(get);
      await addTenant(replica, 'web', { certificates: ['ada'] });
      await removeTenant(replica, 'web');
      expect(await learns('ada')).toBe(false);
    },
  );

  it('learns the tenants before it trusts a certificate, if it has not joined yet', async () => {
    const { ask, replica } = await openSecure({}, { token: undefined });
    Object.defineProperty(replica, 'joined', { value: false });
    const barrier = replica.readIndex.bind(replica);
    const caughtUp = vi.spyOn(replica, 'readIndex');
    caughtUp.mockImplementationOnce((waiter) => {
      void addTenant(replica, 'pay', { certificates: ['app'] }).then(() => barrier(waiter));
    });
    expect((await ask('/options', {}, OPTION, as['clients app'])).status).toBe(403);
    expect((await ask('/options', {}, OPTION, as['clients ada'])).status).toBe(200);
    caughtUp.mockImplementation((waiter) => waiter.failed(new LockstepError('NO_LEADER')));
    expect((await ask('/options', {}, OPTION, as['clients ada'])).status).toBe(503);
    expect((await ask('/status', {}, undefined, as['clients ada'])).status).toBe(200);
  });

  it('reads one revocation list for each CA', async () => {
    const revokedFile = `${admins.directory}/both.pem`;
    const lists = [
      await clients.revoke(),
      await admins.revoke({ cert: `${admins.directory}/app.pem` }),
    ];
    writeFileSync(revokedFile, lists.map((file) => readFileSync(file, 'utf8')).join('\n'));
    expect(await administrators({ adminCaFile: admins.ca, revokedFile })).toEqual(['admins ada']);
  });

  it('lets a browser without a certificate log in, and do nothing before', async () => {
    const { ask } = await openSecure();
    const browser = { ...as.nobody, agent: new Agent() };
    const answers = [];
    for (const path of ['/status', '/metrics', '/members', '/locks']) {
      answers.push(await ask(path, {}, undefined, browser));
    }
    expect(answers.map(({ status }) => status)).toEqual([401, 401, 401, 401]);
    expect(answers.some(({ isResumed }) => isResumed)).toBe(true);
    expect((await ask('/status', {}, undefined, as['clients app'])).status).toBe(200);
    const { cookie, setCookie } = await ask('/api/login', {}, { token }, browser);
    expect(setCookie).toMatch(/^__Host-.*; Secure$/);
    expect((await ask('/locks', { cookie }, undefined, browser)).status).toBe(200);
  });
});
