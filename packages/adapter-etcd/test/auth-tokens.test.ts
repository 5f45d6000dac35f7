import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Metadata } from '@grpc/grpc-js';
import { SignJWT } from 'jose';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { nodeClock, nodeScheduler } from '../../../apps/lockstep/src/member/node-ports.ts';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { WatchCreateRequest } from '../src/gen/rpc.ts';
import { parseTokenOption } from '../src/local/auth/token-option.ts';
import { WatchHub } from '../src/local/hub.ts';
import { DEFAULT_SETTINGS, EtcdServer } from '../src/local/server.ts';
import { routes } from '../src/services/routes.ts';
import { AUTH, KV, LEASE, WATCH } from '../src/wire/api.ts';
import type { Call, RpcError } from '../src/wire/call.ts';
import { b, countingRandom, EtcdFixture } from './etcd-fixture.ts';

const directory = temporaryDirectory(afterAll, 'auth-keys-');

const file = (name: string, content: string | Buffer): string => {
  const path = join(directory, name);
  writeFileSync(path, content);
  return path;
};
const pem = { type: 'pkcs8', format: 'pem' } as const;
const publicPem = { type: 'spki', format: 'pem' } as const;
const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 });
const ec = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const ed = generateKeyPairSync('ed25519');
const files = {
  rsa: file('rsa', rsa.privateKey.export(pem)),
  rsaOld: file('rsa-old', rsa.privateKey.export({ type: 'pkcs1', format: 'pem' })),
  rsaPublic: file('rsa-public', rsa.publicKey.export(publicPem)),
  ec: file('ec', ec.privateKey.export({ type: 'sec1', format: 'pem' })),
  ecPublic: file('ec-public', ec.publicKey.export(publicPem)),
  ed: file('ed', ed.privateKey.export(pem)),
  secret: file('secret', 'not much of a secret, but long enough for a test'),
};

/** Root and `ann`, who may write `a`; authentication is on. */
async function open(option: string): Promise<EtcdFixture> {
  const jwt = parseTokenOption(option);
  const server = await EtcdFixture.open({ settings: { bcryptCost: 4 }, ...(jwt && { jwt }) });
  await server.call(AUTH.userAdd, { name: 'root', password: 'r' });
  await server.call(AUTH.userGrantRole, { user: 'root', role: 'root' });
  await server.call(AUTH.userAdd, { name: 'ann', password: 'a' });
  await server.call(AUTH.roleAdd, { name: 'clerk' });
  const perm = { permType: 1, key: b('a'), rangeEnd: b('') } as const;
  await server.call(AUTH.roleGrantPermission, { name: 'clerk', perm });
  await server.call(AUTH.userGrantRole, { user: 'ann', role: 'clerk' });
  await server.call(AUTH.enable);
  return server;
}

const bearing = (token: string): Metadata => {
  const metadata = new Metadata();
  metadata.set('token', token);
  return metadata;
};

describe('signed tokens', () => {
  it.each([
    `jwt,sign-method=RS256,priv-key=${files.rsa},pub-key=${files.rsaPublic}`,
    `jwt,sign-method=PS512,priv-key=${files.rsaOld},ttl=1h30m`,
    `jwt,sign-method=ES256,priv-key=${files.ec}`,
    `jwt,sign-method=EdDSA,priv-key=${files.ed}`,
    `jwt,sign-method=HS256,priv-key=${files.secret}`,
  ])('%s: are good until users or roles change', async (option) => {
    const server = await open(option);
    const { token } = await server.call(AUTH.authenticate, { name: 'ann', password: 'a' });
    const ann = bearing(token);
    expect(await server.refusal(KV.put, { key: b('a') }, ann)).toBe('no error');
    expect(await server.refusal(KV.put, { key: b('b') }, ann)).toBe(
      '7 etcdserver: permission denied',
    );
    expect(await server.refusal(KV.put, { key: b('a') }, bearing(`${token}x`))).toBe(
      '16 etcdserver: invalid auth token',
    );
    const root = await server.call(AUTH.authenticate, { name: 'root', password: 'r' });
    await server.call(AUTH.roleAdd, { name: 'unrelated' }, bearing(root.token));
    expect(await server.refusal(KV.put, { key: b('a') }, ann)).toBe(
      '3 etcdserver: revision of auth store is old',
    );
    await server.close();
  });

  it("renew root's leases and those without keys when they are outdated, as in etcd", async () => {
    const server = await open(`jwt,sign-method=HS256,priv-key=${files.secret}`);
    const logIn = async (name: string) =>
      bearing((await server.call(AUTH.authenticate, { name, password: name[0]! })).token);
    const [root, ann] = [await logIn('root'), await logIn('ann')];
    for (const ID of [1n, 2n]) await server.call(LEASE.grant, { ID, TTL: 600 }, ann);
    await server.call(KV.put, { key: b('a'), lease: 1n }, ann);
    await server.call(AUTH.userAdd, { name: 'unrelated', password: 'u' }, root);
    const renew = (ID: bigint, token: Metadata) => {
      const stream = server.stream(LEASE.keepAlive, token);
      stream.send({ ID });
      return stream.next();
    };
    expect(await renew(1n, root)).toMatchObject({ TTL: 600 });
    expect(await renew(2n, ann)).toMatchObject({ TTL: 600 });
    await expect(renew(1n, ann)).rejects.toThrow('revision of auth store is old');
    expect(await server.refusal(KV.put, { key: b('a') }, root)).toMatch('auth store is old');
    await server.close();
  });

  it('lose no request of a stream that is the first to use them', async () => {
    const server = await open(`jwt,sign-method=ES256,priv-key=${files.ec}`);
    const { token } = await server.call(AUTH.authenticate, { name: 'root', password: 'r' });
    const stream = server.stream(WATCH.watch, bearing(token));
    const empty = WatchCreateRequest.decode(new Uint8Array());
    for (const key of ['a', 'b']) stream.send({ createRequest: { ...empty, key: b(key) } });
    for (const watchId of [0n, 1n]) {
      expect(await stream.next()).toMatchObject({ watchId, created: true, canceled: false });
    }
    await server.close();
  });

  it('are believed when somebody else has issued them, and only while they last', async () => {
    const server = await open(`jwt,sign-method=ES256,pub-key=${files.ecPublic}`);
    expect(await server.refusal(AUTH.authenticate, { name: 'ann', password: 'a' })).toBe(
      '2 auth: token signing attempted with verify-only key',
    );
    const { authRevision: revision } = await server.call(AUTH.status);
    const issue = (seconds: number, claims = {}): Promise<string> =>
      new SignJWT({ username: 'ann', revision, ...claims })
        .setProtectedHeader({ alg: 'ES256' })
        .setExpirationTime(Math.floor(Date.now() / 1000) + seconds)
        .sign(ec.privateKey);
    const put = async (token: string) => server.refusal(KV.put, { key: b('a') }, bearing(token));
    expect(await put(await issue(60))).toBe('no error');
    expect(await put(await issue(-1))).toBe('16 etcdserver: invalid auth token');
    expect(await put(await issue(60, { username: 7 }))).toBe('16 etcdserver: invalid auth token');
    expect(await put(await issue(60, { username: 'joe' }))).toBe('7 etcdserver: permission denied');
    await server.close();
  });

  it.each([
    ['', 'nothing'],
    ['simple,ttl=5m', 'options of simple tokens'],
    ['jwt', 'no method'],
    [`jwt,sign-method=none,priv-key=${files.rsa}`, 'a method that signs nothing'],
    ['jwt,sign-method=RS256', 'no key'],
    ['jwt,sign-method=RS256,priv-key=/nowhere', 'a key that is not there'],
    [`jwt,sign-method=HS256,pub-key=${files.secret}`, 'no secret'],
    [`jwt,sign-method=RS256,priv-key=${files.rsa},pub-key=${files.ecPublic}`, 'keys of two pairs'],
    [`jwt,sign-method=RS256,priv-key=${files.rsa},ttl=soon`, 'no duration'],
  ])('%s is refused: %s', (option) => {
    expect(() => parseTokenOption(option)).toThrow('--auth-token');
  });
});

describe('a client certificate', () => {
  let fixture: EtcdFixture;
  beforeAll(async () => {
    fixture = await open('simple');
  });
  afterAll(() => fixture.close());

  /** A put as the transport would hand it over. */
  const put = (
    key: string,
    certificateName?: string,
    token?: string,
    certificatesNameUsers = true,
  ): Promise<string> => {
    const { replica } = fixture;
    const ports = { clock: nodeClock, random: countingRandom(), scheduler: nodeScheduler };
    const settings = { ...DEFAULT_SETTINGS, certificatesNameUsers };
    const server = new EtcdServer(replica, ports, settings, new WatchHub(replica));
    const route = routes(server).find(({ rpc }) => rpc === KV.put)!;
    const call: Call = {
      ...{ cancelled: false, onCancelled: () => undefined, certificateName },
      metadata: (name) => (name === 'token' ? token : undefined),
    };
    const request = { ...KV.put.request.decode(new Uint8Array(0)), key: b(key) };
    return new Promise((resolve) => {
      const done = (error?: RpcError): void =>
        resolve(error === undefined ? 'no error' : `${error.code} ${error.message}`);
      if (route.kind === 'unary') route.handler(request, call, done);
    });
  };

  it('stands for the user it names, unless there is a token', async () => {
    expect(await put('a', 'ann')).toBe('no error');
    expect(await put('b', 'ann')).toBe('7 etcdserver: permission denied');
    expect(await put('b', 'root')).toBe('no error');
    expect(await put('a', 'joe')).toBe('7 etcdserver: permission denied');
    expect(await put('a')).toBe('3 etcdserver: user name is empty');
    expect(await put('a', 'root', 'nonsense.1')).toBe('16 etcdserver: invalid auth token');
  });

  it('stands for nobody unless that is wanted', async () => {
    expect(await put('b', 'root', undefined, false)).toBe('3 etcdserver: user name is empty');
  });
});
