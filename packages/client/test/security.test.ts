// @module-tag change

import { readFileSync } from 'node:fs';
import { Credentials } from '@lockstep/listener';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { TestAuthority } from '../../../test/support/certificates.ts';
import { issue, Scratch } from '../../../test/support/pki.ts';
import { AUTH } from '../../adapter-etcd/src/wire/api.ts';
import { RefusedError, UnreachableError } from '../src/index.ts';
import { aborted, b, LONG, useMember } from './harness.ts';

describe('TLS', () => {
  const authority = new TestAuthority();
  let credentials: Credentials;
  let tls: { ca: Buffer; cert: Buffer; key: string };
  beforeAll(async () => {
    const { cert: certFile, key: keyFile } = await authority.issue('m', ['127.0.0.1', 'm.test']);
    credentials = new Credentials({ certFile, keyFile, trustedCaFile: authority.ca, log() {} });
    const { cert, key } = await authority.issue('ann');
    const ca = readFileSync(authority.ca);
    tls = { ca, cert: readFileSync(cert), key: readFileSync(key, 'utf8') };
  });
  afterAll(() => authority.remove());
  const member = useMember(() => ({ credentials }));

  it('verifies the member by address or by name, and presents a certificate', async () => {
    for (const options of [tls, { ...tls, servername: 'm.test' }]) {
      const client = await member.connect({ endpoints: `https://${member.address}`, tls: options });
      expect(await client.withLock('secure', () => 'held')).toBe('held');
    }
  });

  it('names the cause when the member cannot be trusted', async () => {
    const attempt = (options: object) =>
      member.connect({ timeout: 4000, ...options }).catch((error) => error);
    const errors = await Promise.all([
      attempt({ tls: { ...tls, ca: undefined } }),
      attempt({ tls: { ...tls, servername: 'other.test' } }),
      attempt({ tls, endpoints: member.address.replace('127.0.0.1', 'localhost') }),
    ]);
    for (const error of errors) expect(error).toBeInstanceOf(UnreachableError);
    expect(errors[0].message).toMatch(/certificate/);
    expect(errors[1].message).toMatch(/does not match/);
  });

  it('names the client certificate when it is missing or not accepted', async () => {
    const { cert, key } = await issue('self-signed', {});
    const attempt = (own: object) =>
      member.connect({ timeout: 4000, tls: { ca: tls.ca, ...own } }).catch((error) => error);
    const [missing, foreign] = await Promise.all([attempt({}), attempt({ cert, key })]);
    expect(missing.message).toMatch(/certificate required.*client certificate/);
    expect(foreign.message).toMatch(/client certificate/);
  });
});

describe('TLS with a CA that is no root', async () => {
  const scratch = new Scratch();
  const issuer = await issue('issuing', {
    isCa: true,
    issuer: await issue('root', { isCa: true }),
  });
  const { cert, key } = await issue('m', { issuer, hosts: ['127.0.0.1'] });
  const files = { certFile: scratch.file(cert), keyFile: scratch.file(key) };
  const credentials = new Credentials({ ...files, log() {} });
  afterAll(() => scratch.remove());
  const member = useMember(() => ({ credentials }));

  it('trusts the member', async () => {
    const client = await member.connect({ tls: { ca: issuer.pem } });
    expect(await client.withLock('secure', () => 'held')).toBe('held');
  });

  it('refuses a key of another type', async () => {
    const tls = { cert, key: (await issue('other', { keyType: 'Ed25519' })).key };
    await expect(async () => member.connect({ tls })).rejects.toThrow('tls.key is invalid');
  });
});

describe('an etcd user', () => {
  const member = useMember(() => ({ settings: { bcryptCost: 4 } }));
  const ann = { user: 'ann', password: 'pässword' };

  it('logs in when that becomes necessary, and again when its token has expired', async () => {
    const { server } = member;
    const early = await member.connect(ann);
    const hold = await early.lock('jobs/early', { ttl: 60_000, margin: 50_000 });
    await server.call(AUTH.userAdd, { name: 'root', password: 'r' });
    await server.call(AUTH.userGrantRole, { user: 'root', role: 'root' });
    await server.call(AUTH.userAdd, { name: 'ann', password: ann.password });
    await server.call(AUTH.roleAdd, { name: 'worker' });
    const perm = { permType: 2, key: b('jobs/'), rangeEnd: b('jobs0') } as const;
    await server.call(AUTH.roleGrantPermission, { name: 'worker', perm });
    await server.call(AUTH.userGrantRole, { user: 'ann', role: 'worker' });
    await server.call(AUTH.enable);
    const expiry = () => performance.now() + hold.expiresIn;
    const before = expiry();
    await expect.poll(expiry).toBeGreaterThan(before + 1000);
    await hold.release();

    const client = await member.connect(ann);
    server.clock.aheadMs += 3_600_000;
    const leadership = await client.campaign('jobs/leader', 'ann', LONG);
    await client.requestStepDown('jobs/leader');
    expect(await aborted(leadership.signal)).toMatchObject({ reason: 'step-down' });

    await expect(client.lock('other')).rejects.toThrow(/permission denied/);
    await expect(member.connect({ ...ann, password: 'x' })).rejects.toThrow(RefusedError);
    await expect(member.connect()).rejects.toThrow(/requires a user and a password/);
  });
});
