// @module-tag change

import { connect } from 'node:http2';
import { Metadata } from '@grpc/grpc-js';
import { LocalCheckpoint } from '@lockstep/replica';
import { createStateMachine } from '@lockstep/state-machine';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { etcdExtension } from '../src/index.ts';
import { Passwords } from '../src/local/auth/passwords.ts';
import { authOf, rolesOf, usersOf } from '../src/state/auth/keyspaces.ts';
import { AUTH, KV, LEASE, WATCH } from '../src/wire/api.ts';
import type { Rpc } from '../src/wire/rpc.ts';
import { b, createWatch, EtcdFixture } from './etcd-fixture.ts';
import { answer, framed, open } from './raw-call.ts';

const FAILED = '3 etcdserver: authentication failed, invalid user ID or password';
const BAD_TOKEN = '16 etcdserver: invalid auth token';

const REFUSALS = [
  ['userAdd', { name: 'ann', password: '' }, '9 etcdserver: user name already exists'],
  ['userAdd', { name: '' }, '3 etcdserver: user name is empty'],
  [
    'userAdd',
    { name: 'l', password: 'x'.repeat(73) },
    '2 bcrypt: password length exceeds 72 bytes',
  ],
  ['userDelete', { name: 'joe' }, '9 etcdserver: user name not found'],
  ['userDelete', { name: 'root' }, '3 etcdserver: invalid auth management'],
  ['userChangePassword', { name: 'joe' }, '9 etcdserver: user name not found'],
  ['userGet', { name: 'joe' }, '9 etcdserver: user name not found'],
  ['userGrantRole', { user: 'joe', role: 'clerk' }, '9 etcdserver: user name not found'],
  ['userGrantRole', { user: 'ann', role: 'no' }, '9 etcdserver: role name not found'],
  ['userRevokeRole', { name: 'ann', role: 'no' }, '9 etcdserver: role is not granted to the user'],
  ['userRevokeRole', { name: 'root', role: 'root' }, '3 etcdserver: invalid auth management'],
  ['roleAdd', { name: '' }, '3 etcdserver: role name is empty'],
  ['roleAdd', { name: 'clerk' }, '9 etcdserver: role name already exists'],
  ['roleDelete', { role: 'no' }, '9 etcdserver: role name not found'],
  ['roleDelete', { role: 'root' }, '3 etcdserver: invalid auth management'],
  ['roleGet', { role: 'no' }, '9 etcdserver: role name not found'],
  ['roleGrantPermission', { name: 'clerk' }, '3 etcdserver: permission not given'],
  [
    'roleGrantPermission',
    { name: 'clerk', perm: { permType: 0, key: b('b'), rangeEnd: b('a') } },
    '3 etcdserver: invalid auth management',
  ],
  [
    'roleGrantPermission',
    { name: 'no', perm: { permType: 0, key: b('b'), rangeEnd: b('') } },
    '9 etcdserver: role name not found',
  ],
  [
    'roleRevokePermission',
    { role: 'clerk', key: b('z') },
    '9 etcdserver: permission is not granted to the role',
  ],
] as const;

describe('users, roles and logins', () => {
  let server: EtcdFixture;
  let root: Metadata;

  beforeEach(async () => {
    // The least work that bcrypt knows.
    server = await EtcdFixture.open({ settings: { bcryptCost: 4, authTokenTtlMs: 600_000 } });
    await server.call(AUTH.userAdd, { name: 'root', password: 'r' });
    await server.call(AUTH.userGrantRole, { user: 'root', role: 'root' });
    await server.call(AUTH.roleAdd, { name: 'clerk' });
    const perm = { permType: 2, key: b('a'), rangeEnd: b('') } as const;
    await server.call(AUTH.roleGrantPermission, { name: 'clerk', perm });
    await server.call(AUTH.userAdd, { name: 'ann', password: 'a' });
    await server.call(AUTH.userGrantRole, { user: 'ann', role: 'clerk' });
    await server.call(AUTH.enable);
    root = await logIn('root', 'r');
  });
  afterEach(() => server.close());

  const logIn = async (name: string, password: string): Promise<Metadata> => {
    const { token } = await server.call(AUTH.authenticate, { name, password });
    expect(token).toMatch(/^[A-Za-z]{16}\.\d+$/);
    const metadata = new Metadata();
    metadata.set('token', token);
    return metadata;
  };
  const status = () => server.call(AUTH.status);
  const outcome = <Q, S>(rpc: Rpc<Q, S>, fields: Partial<Q>, metadata?: Metadata) =>
    server.refusal(rpc, fields, metadata);

  it('lets in who knows the password, and tells nobody which of the two was wrong', async () => {
    await logIn('ann', 'a');
    expect(await outcome(AUTH.authenticate, { name: 'ann', password: 'b' })).toBe(FAILED);
    expect(await outcome(AUTH.authenticate, { name: 'joe', password: 'b' })).toBe(FAILED);
  });

  it('looks at the keys of leases that are kept alive in turns with everybody else', async () => {
    const ann = await logIn('ann', 'a');
    await server.call(LEASE.grant, { TTL: 600, ID: 7n }, ann);
    await server.call(KV.put, { key: b('a'), lease: 7n }, ann);
    const { state } = server.replica;
    const leaseKeys = state.leaseKeys.bind(state);
    let inTurn = 0;
    let most = 0;
    vi.spyOn(state, 'leaseKeys').mockImplementation((lease) => {
      if (inTurn === 0) setImmediate(() => (inTurn = 0));
      most = Math.max(most, ++inTurn);
      server.clock.aheadMs += 10;
      return leaseKeys(lease);
    });
    const session = connect(`http://127.0.0.1:${server.handle.port}`);
    const stream = open(session, LEASE.keepAlive.path, { token: String(ann.get('token')[0]) });
    stream.end(Buffer.concat(Array(50).fill(framed(b('\x08\x07')))));
    expect((await answer(stream)).status).toBe('0');
    expect(most).toBeGreaterThan(0);
    expect(most).toBeLessThan(5);
    session.destroy();
  });

  it('has users without a password, who cannot log in with one', async () => {
    const options = { noPassword: true };
    await server.call(AUTH.userAdd, { name: 'cert', password: 'x', options }, root);
    const refused = '2 auth: authentication failed, password was given for no password user';
    expect(await outcome(AUTH.authenticate, { name: 'cert', password: 'x' })).toBe(refused);
    await server.call(AUTH.userChangePassword, { name: 'cert', password: 'y' }, root);
    expect(await outcome(AUTH.authenticate, { name: 'cert', password: 'y' })).toBe(refused);
  });

  it('counts changes of users and roles, not those that change nothing', async () => {
    const { authRevision: before, enabled } = await status();
    expect(enabled).toBe(true);
    await server.call(AUTH.userGrantRole, { user: 'ann', role: 'clerk' }, root);
    await server.call(AUTH.enable, {}, root);
    await outcome(AUTH.userDelete, { name: 'joe' }, root);
    expect((await status()).authRevision).toBe(before);
    await server.call(AUTH.userRevokeRole, { name: 'ann', role: 'clerk' }, root);
    await server.call(AUTH.disable, {}, root);
    expect(await status()).toMatchObject({ enabled: false, authRevision: before + 2 });
  });

  it('takes no revision of the store', async () => {
    const { header } = await server.call(AUTH.roleAdd, { name: 'new' }, root);
    expect(header?.revision).toBe(1);
  });

  it('ends a login with the password, the user or authentication itself', async () => {
    const get = { key: b('a') };
    const first = await logIn('ann', 'a');
    await server.call(AUTH.roleAdd, { name: 'unrelated' }, root);
    expect(await outcome(KV.range, get, first)).toBe('no error');
    await server.call(AUTH.userChangePassword, { name: 'ann', password: 'b' }, root);
    expect(await outcome(KV.range, get, first)).toBe(BAD_TOKEN);
    expect(await outcome(KV.put, get, first)).toBe(BAD_TOKEN);
    expect(await outcome(AUTH.authenticate, { name: 'ann', password: 'a' })).toBe(FAILED);
    const second = await logIn('ann', 'b');
    await server.call(AUTH.userDelete, { name: 'ann' }, root);
    await server.call(AUTH.userAdd, { name: 'ann', password: 'b' }, root);
    expect(await outcome(KV.range, get, second)).toBe(BAD_TOKEN);
    await server.call(AUTH.disable, {}, root);
    expect(await outcome(KV.range, get, second)).toBe('no error');
    await server.call(AUTH.enable);
    expect(await outcome(KV.range, get, root)).toBe(BAD_TOKEN);
  });

  it('keeps a login that is used, beyond its time', async () => {
    const [used, idle] = [await logIn('ann', 'a'), await logIn('ann', 'a')];
    for (let minutes = 0; minutes < 15; minutes += 6) {
      expect(await outcome(KV.put, { key: b('a') }, used)).toBe('no error');
      server.clock.aheadMs += 360_000;
    }
    expect(await outcome(KV.put, { key: b('a') }, used)).toBe('no error');
    expect(await outcome(KV.range, { key: b('a') }, idle)).toBe(BAD_TOKEN);
  });

  it.each([30_000, 240_000])('counts the whole TTL from a use after %i ms', async (usedAfterMs) => {
    const ann = await logIn('ann', 'a');
    const putAfter = (ms: number): Promise<string> => {
      server.clock.aheadMs += ms;
      server.replica.tick();
      return outcome(KV.put, { key: b('a') }, ann);
    };
    expect(await putAfter(usedAfterMs)).toBe('no error');
    expect(await putAfter(580_000)).toBe('no error');
    expect(await putAfter(661_000)).toBe(BAD_TOKEN);
  });

  it.each(['before', 'after'])(
    'counts the whole TTL from a use %s an earlier renewal fails',
    async (order) => {
      const { clock, replica } = server;
      const ann = await logIn('ann', 'a');
      const use = () => outcome(KV.range, { key: b('a'), serializable: true }, ann);
      clock.aheadMs += 240_000;
      replica.setContact(false);
      expect(await use()).toBe('no error');
      if (order === 'before') expect(await use()).toBe('no error');
      replica.failPending('NO_LEADER');
      replica.setContact(true);
      if (order === 'after') expect(await use()).toBe('no error');
      await new Promise((resolve) => setImmediate(resolve));
      replica.step();
      clock.aheadMs += 580_000;
      replica.tick();
      expect(await use()).toBe('no error');
    },
  );

  it('refuses a token that is none', async () => {
    for (const token of ['', 'x', 'abc.1', `${'a'.repeat(16)}.99999999`, '.', 'Bearer x']) {
      const metadata = new Metadata();
      metadata.set('token', token);
      expect(await outcome(KV.range, { key: b('a') }, metadata)).toBe(BAD_TOKEN);
    }
  });

  it('takes a role from its users when it is deleted', async () => {
    const ann = await logIn('ann', 'a');
    await server.call(AUTH.roleDelete, { role: 'clerk' }, root);
    expect(await outcome(KV.put, { key: b('a') }, ann)).toBe('7 etcdserver: permission denied');
    await server.call(AUTH.roleAdd, { name: 'clerk' }, root);
    expect(await server.call(AUTH.userGet, { name: 'ann' }, root)).toMatchObject({ roles: [] });
  });

  it('lets a watch go on that was allowed when it began', async () => {
    const stream = server.stream(WATCH.watch, await logIn('ann', 'a'));
    stream.send(createWatch({ key: b('a') }));
    expect(await stream.next()).toMatchObject({ created: true, canceled: false });
    await server.call(AUTH.roleRevokePermission, { role: 'clerk', key: b('a') }, root);
    await server.call(KV.put, { key: b('a') }, root);
    expect((await stream.next()).events).toHaveLength(1);
    stream.send(createWatch({ key: b('a') }));
    const cancelReason = 'rpc error: code = PermissionDenied desc = etcdserver: permission denied';
    expect(await stream.next()).toMatchObject({ created: true, canceled: true, cancelReason });
    stream.cancel();
  });

  // Refused is refused: they can share one store.
  it('refuses what cannot be in the words of etcd', async () => {
    for (const [name, fields, refusal] of REFUSALS) {
      const what = `${name} ${JSON.stringify(fields)}`;
      expect(await outcome(AUTH[name] as Rpc<object, object>, fields, root), what).toBe(refusal);
    }
  });

  it('shows permissions by key, each range once', async () => {
    const grant = (key: string, rangeEnd: string, permType: 0 | 1 | 2) =>
      server.call(
        AUTH.roleGrantPermission,
        { name: 'clerk', perm: { permType, key: b(key), rangeEnd: b(rangeEnd) } },
        root,
      );
    await grant('c', '', 0);
    await grant('b', 'd', 1);
    await grant('b', 'd', 0);
    const { perm } = await server.call(AUTH.roleGet, { role: 'clerk' }, root);
    const shown = perm.map(({ key, rangeEnd, permType }) => `${key}-${rangeEnd}:${permType}`);
    expect(shown).toEqual(['a-:2', 'b-d:0', 'c-:0']);
  });

  it('knows the same users, roles and logins after a reload', async () => {
    const { state } = server.replica;
    const { clusterId } = state;
    const bootstrap = { clusterId, members: [], options: {} };
    const extensions = [etcdExtension];
    const copy = createStateMachine({ extensions, image: new LocalCheckpoint(), bootstrap });
    for (const { key, value } of server.checkpoint.records())
      copy.load(Buffer.from(key, 'latin1'), value);
    copy.loaded();
    expect(copy.stateHash()).toBe(state.stateHash());
    expect(usersOf(copy)).toEqual(usersOf(state));
    expect(rolesOf(copy)).toEqual(rolesOf(state));
    expect(authOf(copy).settings).toEqual(authOf(state).settings);
    for (const [, { principal }] of usersOf(state)) {
      const [theirs, ours] = [copy, state].map((one) => authOf(one).accessOf(principal));
      for (const key of ['a', 'b']) {
        const range = { from: key, to: `${key}\0`, single: true };
        expect(theirs!.write(range)).toBe(ours!.write(range));
      }
    }
  });
});

describe('passwords', () => {
  it('are known again at once when they were right, and only then', async () => {
    const passwords = new Passwords(4);
    const compare = (password: string, hash: string) =>
      new Promise((resolve) => passwords.matches(password, hash, (_, matches) => resolve(matches)));
    const hash = await new Promise<string>((resolve) =>
      passwords.hash('right', (_, made) => resolve(made!)),
    );
    expect(await compare('wrong', hash)).toBe(false);
    expect(await compare('right', hash)).toBe(true);
    let [right, wrong] = [false, false];
    passwords.matches('right', hash, (_, matches) => {
      right = matches === true;
    });
    passwords.matches('wrong', hash, () => {
      wrong = true;
    });
    expect([right, wrong]).toEqual([true, false]);
    passwords.close();
  });
});

describe('turning authentication on', () => {
  it('wants a user root who has the role root, which need not exist', async () => {
    const server = await EtcdFixture.open({ settings: { bcryptCost: 4 } });
    const refused = () => server.refusal(AUTH.enable);
    expect(await refused()).toBe('9 etcdserver: root user does not exist');
    await server.call(AUTH.userAdd, { name: 'root', password: 'r' });
    expect(await refused()).toBe('9 etcdserver: root user does not have root role');
    expect(await server.refusal(AUTH.authenticate, { name: 'root', password: 'r' })).toBe(
      '9 etcdserver: authentication is not enabled',
    );
    await server.call(AUTH.userGrantRole, { user: 'root', role: 'root' });
    expect(await refused()).toBe('no error');
    expect(await refused()).toBe('3 etcdserver: user name is empty');
    await server.close();
  });
});
