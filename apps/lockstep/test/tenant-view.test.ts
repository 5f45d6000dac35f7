// @module-tag change

// What the admin port lets a tenant see and change. The data is older than the tenants.
import { once } from 'node:events';
import { gateOf, tenantsOf } from '@lockstep/tenants';
import {
  addSecret,
  addTenant,
  changeTenant,
  revokeSecrets,
  setAuth,
} from '@lockstep/tenants/testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import WebSocket from 'ws';
import { sign } from '../../../packages/admin/src/admin-token.ts';
import { Flow } from '../../../packages/replica/src/scheduler/flow.ts';
import { body, Op, requestFrame, ZooKeeper } from '../../../test/support/zookeeper.ts';
import { operatedMember } from './operated-member.ts';

const EPHEMERAL_SEQUENTIAL = 3;
const SET_ACL = 7;
const PROTOCOLS = ['etcd', 'zookeeper', 'redis', 'consul'];
const keyIn = (protocol: string, name: string): string =>
  `${protocol === 'zookeeper' ? '/' : ''}${name}/key`;

/** `pay` and `other` each have a key and a lock in every protocol, and a bridged lock. */
async function twoTenants(more = {}) {
  const member = await operatedMember([], more);
  const { etcd, redis, consul, replica } = member;
  const zookeeper = await ZooKeeper.open(member.ports.zookeeper, 3_600_000);
  onTestFinished(() => zookeeper.close());
  for (const name of ['pay', 'other']) {
    const lease = await etcd.grant(3600);
    await etcd.put(`${name}/key`, name);
    await etcd.put(`${name}/lock/${lease.toString(16)}`, '', undefined, lease);
    for (const path of ['', '/key', '/lock'])
      await zookeeper.call(Op.create, body.create(`/${name}${path}`, name));
    await zookeeper.call(
      Op.create,
      body.create(`/${name}/lock/x__lock__`, name, EPHEMERAL_SEQUENTIAL),
    );
    await redis('SET', `${name}/key`, name);
    await redis('SET', `lock:${name}:x`, name, 'NX', 'EX', 3600);
    await consul(`PUT kv/${name}/key`, name);
    await consul(`PUT kv/${name}/lock/.lock?acquire=${await member.session()}`);
    const headers = { 'content-type': 'application/json', authorization: 'Bearer admin-token' };
    const bridge = JSON.stringify({ action: 'add', name: `${name}/both` });
    await fetch(`http://${member.address}/api/bridges`, { method: 'POST', headers, body: bridge });
    await redis('LOCK', 'ACQUIRE', `${name}/both`, name, 'EX', 3600);
  }
  const pay = await addTenant(replica, 'pay');
  const other = await addTenant(replica, 'other', { quotaBytes: 1 << 20 });
  const ask = async (
    path: string,
    init = {},
    headers: object = { authorization: `Bearer ${pay.secret}` },
  ) => {
    const all = { 'content-type': 'application/json', ...headers };
    const response = await fetch(`http://${member.address}${path}`, { ...init, headers: all });
    const cookie = response.headers.get('set-cookie')?.split(';')[0];
    return { status: response.status, text: await response.text(), cookie };
  };
  const read = async (path: string) => JSON.parse((await ask(`/api/${path}`)).text);
  function stream(headers: object = { authorization: `Bearer ${pay.secret}` }) {
    const socket = new WebSocket(`ws://${member.address}/api/stream?all=1`, { headers });
    const opened = { socket, text: '' };
    socket.on('message', (data) => (opened.text += data)).on('error', () => {});
    onTestFinished(() => socket.terminate());
    return opened;
  }
  return { ...member, pay, other, ask, read, stream, zookeeper };
}

it('serves only probes and metrics to anonymous callers once a login is required', async () => {
  // As with --open-admin.
  const { ask, replica } = await twoTenants({ token: 'admin-token', guarded: () => false });
  const statuses = (paths: string[], headers = {}) =>
    Promise.all(paths.map(async (path) => (await ask(path, {}, headers)).status));
  const closed = ['/options', '/status', '/members', '/locks', '/api/tenants'];
  expect(await statuses(closed)).toEqual(closed.map(() => 200));
  await setAuth(replica, true);
  expect(await statuses(closed)).toEqual(closed.map(() => 401));
  const admin = { authorization: 'Bearer admin-token' };
  expect(await statuses(closed, admin)).toEqual(closed.map(() => 200));
  expect(await statuses(['/livez', '/health', '/metrics'])).toEqual([200, 200, 200]);
});

describe('a tenant at the admin port', () => {
  it('may use only the routes that filter for it, even on loopback', async () => {
    const { routes, ask } = await twoTenants();
    const fixed = [
      '/status',
      '/members',
      '/options',
      '/snapshot',
      '/locks',
      '/metrics',
      '/livez',
      '/unknown',
    ];
    const all = [
      ...routes,
      ...fixed.flatMap((path) => ['GET', 'POST'].map((method) => ({ method, path }))),
    ];
    const open: string[] = [];
    for (const { method, path } of all) {
      // This watch would never end.
      const url = path === '/api/watch' ? `${path}?since=x` : path;
      const { status, text } = await ask(url, method === 'POST' ? { method, body: '{}' } : {});
      if (status !== 403) open.push(`${method} ${path}`);
      expect(text, path).not.toMatch(/\bother\b[/:"]/);
    }
    const reads =
      'bridges changes clients cluster history job key key/history keys leases lock locks protocols rollback stream tenants watch work';
    const paths = [
      ...reads.split(' ').map((name) => `/api/${name}`),
      '/livez',
      '/locks',
      '/metrics',
    ];
    expect(open.sort()).toEqual([
      ...paths.map((path) => `GET ${path}`),
      'POST /api/drains',
      'POST /api/job',
      'POST /api/key',
      'POST /api/rollback',
      'POST /api/unlock',
    ]);
  });

  it("sees its own locks, and another's as free", async () => {
    const { read, ask, get } = await twoTenants();
    const own = ['/pay/lock', 'lock:pay:x', 'pay/both', 'pay/lock', 'pay/lock/.lock'];
    const names = ({ locks }) => locks.map(({ name }) => name);
    const { locks } = await read('locks?all=1&clients=1');
    expect(names({ locks })).toEqual(own);
    expect(locks.filter(({ client }) => client)).toEqual([]);
    expect(names(JSON.parse((await ask('/locks')).text))).toEqual(own);
    const all = (await get('locks')).locks;
    expect(all).toHaveLength(10);
    for (const { protocol, name } of all) {
      const { holders, history } = await read(`lock?${new URLSearchParams({ protocol, name })}`);
      expect([holders.length, history.length], name).toEqual(own.includes(name) ? [1, 1] : [0, 0]);
    }
    expect((await read('bridges')).bridges).toMatchObject([{ name: 'pay/both' }]);
    expect(await read('leases')).toMatchObject({ total: 0, leases: [] });
    expect((await read('clients')).clients.filter(({ tenant }) => tenant !== 'pay')).toEqual([]);
    expect((await read('tenants')).tenants).toMatchObject([{ name: 'pay' }]);
  });

  it('sees its own client behind its lock, with the secret as a flag', async () => {
    const { connect, pay, json } = await twoTenants();
    const redis = await connect();
    await redis.call('AUTH', pay.secret);
    await redis.call('LOCK', 'ACQUIRE', 'pay:own', 'me', 'EX', 3600);
    const { locks } = await json('locks', '--secret', pay.secret);
    expect(locks).toHaveLength(6);
    expect(locks.filter(({ client }) => client)).toMatchObject([
      { name: 'pay:own', client: { tenant: 'pay' } },
    ]);
  });

  it('lists, reads and watches only its own keys', async () => {
    const { read, ask, get, address, pay, etcd, replica } = await twoTenants();
    for (const protocol of PROTOCOLS) {
      for (const flat of ['0', '1']) {
        const query = `keys?protocol=${protocol}&flat=${flat}`;
        expect(JSON.stringify(await get(query))).toContain('other');
        const keys = (await read(query)).entries.map(({ key }) => key);
        expect(keys.join(), query).toContain('pay/');
        expect(keys.join(), query).not.toMatch(/other|zookeeper/);
        expect(
          (await read(`${query}&prefix=${keyIn(protocol, 'other').slice(0, -3)}`)).entries,
        ).toEqual([]);
      }
      expect(
        (await read(`key?protocol=${protocol}&key=${keyIn(protocol, 'pay')}`)).value.text,
      ).toContain('pay');
      for (const route of ['key', 'key/history', 'watch']) {
        expect(
          (await ask(`/api/${route}?protocol=${protocol}&key=${keyIn(protocol, 'other')}`)).status,
        ).toBe(403);
      }
    }

    const shared = ['shared/a/', 'shared/c/'].map((prefix) => ({
      space: 'etcd',
      prefix,
      isReadOnly: true,
    }));
    await changeTenant(replica, { name: 'pay', addPrefixes: shared });
    for (const key of ['/pay/1', 'shared/a/1', 'shared/b/1', 'shared/c/1']) await etcd.put(key, '');
    const paged = async (query: string): Promise<string[]> => {
      const keys = [];
      for (let after = ''; after !== undefined;) {
        const { entries, next } = await read(`keys?protocol=etcd&limit=1&after=${after}&${query}`);
        keys.push(...entries.map(({ key }) => key));
        after = next;
      }
      return keys;
    };
    expect(await paged('')).toEqual(['/pay/', 'pay/', 'shared/']);
    expect(await paged('prefix=shared/')).toEqual(['shared/a/', 'shared/c/']);
    expect(await paged('prefix=s&flat=1')).toEqual(['shared/a/1', 'shared/c/1']);

    const headers = { authorization: `Bearer ${pay.secret}` };
    const watch = await fetch(`http://${address}/api/watch?protocol=etcd&since=1`, { headers });
    await etcd.put('other/late', '');
    await etcd.put('pay/late', '');
    let seen = '';
    for await (const chunk of watch.body!) {
      seen += Buffer.from(chunk);
      if (seen.includes('pay/late')) break;
    }
    expect(seen).toContain('pay/key');
    expect(seen).not.toMatch(/other|shared\/b/);
  });

  it('is streamed only its own locks, until its secret is revoked', async () => {
    const { stream, redis, replica, cluster } = await twoTenants();
    cluster.record('audit', 'info', 'about other');
    const [own, admin] = [stream(), stream({})];
    await expect.poll(() => own.text).toContain('pay/both');
    await expect.poll(() => admin.text).toContain('other/both');
    const locks = ['other', 'pay'].map((name) => ({ protocol: 'redis', name: `lock:${name}:x` }));
    own.socket.send(JSON.stringify({ type: 'visible', locks }));
    for (const name of ['other:new', 'pay:new'])
      await redis('LOCK', 'ACQUIRE', name, 'me', 'EX', 3600);
    await expect
      .poll(() => own.text, { timeout: 60_000 })
      .toMatch(/(?=.*pay:new)(?=.*"countdown")/);
    await expect.poll(() => admin.text).toContain('other:new');
    expect(own.text).not.toContain('other');
    const closed = once(own.socket, 'close');
    await revokeSecrets(replica, 'pay');
    await closed;
    expect(admin.socket.readyState).toBe(WebSocket.OPEN);
  });

  it('cannot be impersonated with what a snapshot contains', async () => {
    const { ask, pay, replica } = await twoTenants({ token: 'admin-token' });
    const [stored] = tenantsOf(replica.state).named('pay')!.record.credentials;
    const claim = `tenant-${pay.principal}-${Number.MAX_SAFE_INTEGER}.00`;
    for (const key of Object.values(stored).filter((one) => typeof one === 'string')) {
      const cookie = `lockstep-login=${claim}.${sign(key, claim)}`;
      expect((await ask('/api/locks', {}, { cookie })).status).toBe(401);
    }
  });

  it('is told that only an administrator can change the cluster', async () => {
    const { run, pay } = await twoTenants();
    for (const line of ['auth disable', 'upgrade finalize']) {
      await expect(run(...line.split(' '), '--secret', pay.secret), line).rejects.toThrow(
        /tenant pay may not use POST .*needs an administrator/,
      );
    }
  });

  it('logs in with a cookie that ends with its secret, and cannot be changed to another', async () => {
    const { ask, pay, other, replica, stream } = await twoTenants({ token: 'admin-token' });
    const logIn = (token: string) =>
      ask('/api/login', { method: 'POST', body: JSON.stringify({ token }) }, {});
    const session = async (cookie: string) =>
      JSON.parse((await ask('/api/session', {}, { cookie })).text);
    const { cookie } = await logIn(pay.secret);
    expect(cookie).not.toContain(pay.secret);
    expect(await session(cookie!)).toMatchObject({
      tenant: 'pay',
      mayRead: true,
      mayChange: false,
      loggedIn: true,
    });
    expect(await session(cookie!.replace(`${pay.principal}`, `${other.principal}`))).toMatchObject({
      mayRead: false,
    });
    expect(await session((await logIn('admin-token')).cookie!)).toMatchObject({ mayChange: true });

    const watching = stream({ cookie });
    await once(watching.socket, 'message');
    const closed = once(watching.socket, 'close');
    await ask('/api/logout', { method: 'POST' }, { cookie });
    await closed;
    expect(await session(cookie!)).toMatchObject({ mayRead: false });

    const again = (await logIn(pay.secret)).cookie!;
    await revokeSecrets(replica, 'pay');
    await addSecret(replica, 'pay');
    await expect.poll(() => session(again)).toMatchObject({ mayRead: false });
  });
});

describe("a tenant's put, del and unlock", () => {
  async function writing(level = 5) {
    const member = await twoTenants();
    await member.raise(level);
    /** The command's output or its error. */
    const typed = (line: string, { secret } = member.pay): Promise<string> =>
      member.run(...line.split(' '), '--secret', secret).then(
        ({ out }) => out,
        ({ message }) => message,
      );
    const held = async () => (await member.get('locks')).locks.map(({ name }) => name);
    return { ...member, typed, held };
  }
  const locksOf = (name: string): string[] => [
    `/${name}/lock`,
    `lock:${name}:x`,
    `${name}/both`,
    `${name}/lock`,
    `${name}/lock/.lock`,
  ];
  const prefixesOf = (name: string, isReadOnly: boolean) =>
    PROTOCOLS.map((space) => ({ space, prefix: keyIn(space, name).slice(0, -3), isReadOnly }));

  it('change its own keys and locks, and push no record out of the audit log', async () => {
    const { typed, held, read, cluster } = await writing();
    for (const protocol of PROTOCOLS) {
      const key = `--protocol ${protocol} ${keyIn(protocol, 'pay/new')}`;
      expect(await typed(`put ${key} value`)).toMatch(/^stored/);
      expect(await typed(`get ${key} --json`)).toMatch(/"text": ?"value"/);
      expect(await typed(`del ${key}`)).toMatch(/^deleted/);
      expect(await typed(`get ${key}`)).toContain('has no key');
    }
    for (const name of locksOf('pay'))
      expect(await typed(`unlock ${name} --force --reason stuck`)).toMatch(/^released/);
    expect(await held()).toEqual(locksOf('other'));
    expect((await read('lock?protocol=bridge&name=pay/both')).history).toContainEqual(
      expect.objectContaining({ cause: 'unlock', by: 'its tenant', reason: 'stuck' }),
    );
    const events = JSON.stringify(cluster.eventsAfter(0));
    expect(events).toContain('other/both');
    expect(events).not.toMatch(/pay\/new|stuck/);
  });

  it("neither change nor reveal another's, and do not change what it may only read", async () => {
    const { typed, held, replica } = await writing();
    for (const name of locksOf('other'))
      expect(await typed(`unlock ${name} --token 1`)).toContain('is not held');
    await changeTenant(replica, { name: 'pay', addPrefixes: prefixesOf('other', true) });
    const { revision } = replica.state;
    for (const protocol of PROTOCOLS) {
      for (const owner of ['other', 'nobody']) {
        const key = `--protocol ${protocol} ${keyIn(protocol, owner)}`;
        for (const line of [`put ${key} x`, `del ${key} --if-revision 1`])
          expect(await typed(line)).toContain('tenant pay may not change');
      }
    }
    expect(await typed('del --protocol consul/services pay/web')).toContain('may not change');
    for (const name of ['/other/lock', 'other/both', 'other/lock', 'other/lock/.lock'])
      expect(await typed(`unlock ${name} --force`)).toContain('tenant pay may not change');
    expect([replica.state.revision, (await held()).length]).toEqual([revision, 10]);
  });

  it('stay within its quota and its Redis database', async () => {
    const { typed, replica, connect } = await writing();
    const database = { number: 3, adoptsKeys: false };
    const shop = await addTenant(replica, 'shop', { quotaBytes: 65_536, database });
    for (const protocol of ['etcd', 'zookeeper', 'redis/3', 'consul']) {
      const put = `put --protocol ${protocol} ${keyIn(protocol, 'shop')}`;
      expect(await typed(`${put} ${'x'.repeat(70_000)}`, shop)).toContain('reached its quota');
    }
    expect(await typed(`put pay/a ${'x'.repeat(3 << 20)}`)).toMatch(/more than \d+ bytes/);
    expect(await typed(`put --protocol zookeeper /pay${'/a'.repeat(2000)} x`)).toContain(
      'too deep',
    );
    expect(await typed('put --protocol redis/2 any 1', shop)).toContain('--protocol redis/3');
    expect(await typed('put --protocol redis/3 pay:a 1')).toContain('may not change');
    await typed('put --protocol redis/3 any 1', shop);
    const redis = await connect();
    await redis.call('AUTH', shop.secret);
    expect(await redis.call('GET', 'any')).toBe('1');
    await redis.call('LOCK', 'ACQUIRE', 'pay:a', 'me', 'EX', 3600);
    expect(await typed('unlock 3:pay:a --force')).toContain('is not held');
    expect(await typed('unlock 3:pay:a --force', shop)).toMatch(/^released/);
  });

  it("resolve names as the tenant's clients spell them", async () => {
    const { typed, replica, connect, redis, address, zookeeper, pay, etcd } = await writing();
    const shop = await addTenant(replica, 'shop', { database: { number: 3, adoptsKeys: false } });
    const own = await connect();
    await own.call('AUTH', shop.secret);
    await redis('LOCK', 'ACQUIRE', 'nightly', 'stranger', 'EX', 3600);
    for (const name of ['nightly', '5:x'])
      await own.call('LOCK', 'ACQUIRE', name, 'me', 'EX', 3600);
    for (const [tenant, name, listed] of [
      [shop, 'nightly', '3:nightly'],
      [shop, '5:x', '3:5:x'],
      [pay, '/lock', '/pay/lock'],
    ] as const) {
      for (const spelled of [name, listed]) {
        expect(await typed(`inspect ${spelled}`, tenant)).toContain(`'${spelled}' is held`);
        for (const format of ['', ' -o json'])
          expect(await typed(`locks ${spelled}${format}`, tenant)).toMatch(
            new RegExp(`[ "]${listed}[ "]`),
          );
      }
      expect(await typed(`unlock ${name} --force`, tenant)).toContain(`lock '${listed}' from`);
    }
    expect(await redis('GET', 'nightly')).toBe('stranger');
    await etcd.put('pay', '', undefined, await etcd.grant(3600));
    expect(await typed('inspect pay')).toContain('is not held');

    for (const [{ secret }, query, write] of [
      [shop, 'redis&key=news', () => own.call('SET', 'news', 'fresh')],
      [
        pay,
        'zookeeper&prefix=/ne',
        () => zookeeper.call(Op.create, body.create('/pay/news', 'fresh')),
      ],
    ] as const) {
      const headers = { authorization: `Bearer ${secret}` };
      const watch = await fetch(`http://${address}/api/watch?protocol=${query}`, { headers });
      const lines = watch.body!.pipeThrough(new TextDecoderStream()).getReader();
      expect((await lines.read()).value).toContain('start');
      await write();
      expect((await lines.read()).value).toContain('fresh');
      await lines.cancel();
    }
    expect(await typed('get --protocol zookeeper /news -o json')).toContain('fresh');
  });

  it('wait for the scheduler, and are checked again when they are applied', async () => {
    const { typed, replica, held } = await writing();
    const { write } = Flow.prototype;
    // The secret is revoked in the log just before the command.
    const spy = vi.spyOn(Flow.prototype, 'write').mockImplementation(function (...args) {
      void revokeSecrets(replica, 'pay');
      write.apply(this, args);
    });
    onTestFinished(() => spy.mockRestore());
    for (const line of ['del --protocol redis lock:pay:x', 'unlock pay/both --force'])
      await typed(line, await addSecret(replica, 'pay'));
    expect(spy).toHaveBeenCalledTimes(2);
    expect(await held()).toHaveLength(10);
  });

  it("release a bridged lock in its holder's protocol, and end no session or delay", async () => {
    const { typed, held, etcd, zookeeper, consul, session } = await writing();
    const [lease, id] = [await etcd.grant(3600), await session({ LockDelay: '15s' })];
    await etcd.put('other/second/1', '', undefined, lease);
    await consul(`PUT kv/pay/delayed?acquire=${id}`);
    await etcd.put(`pay/both/${lease.toString(16)}`, '', undefined, lease);
    await zookeeper.call(Op.create, body.create('/pay/both/x__lock__', '', EPHEMERAL_SEQUENTIAL));
    for (const protocol of ['redis', 'etcd', 'zookeeper'])
      expect(await typed('unlock pay/both --force')).toContain(`from ${protocol}`);
    await consul(`PUT kv/pay/both/.lock?acquire=${id}`);
    expect(await typed('unlock pay/both --force')).toContain('from consul');
    expect(await held()).toEqual(expect.arrayContaining([...locksOf('other'), 'pay/delayed']));
    expect((await etcd.prefix('other/second/')).kvs).toHaveLength(1);
    await consul(`PUT session/destroy/${id}`);
    expect(await typed('unlock pay/delayed --force')).toContain('lock-delay');
  });

  it("obey ZooKeeper's ACLs, with the identity sasl:NAME", async () => {
    const { typed, zookeeper, pay } = await writing();
    await zookeeper.call(Op.create, body.create('/pay/both/x__lock__', '', EPHEMERAL_SEQUENTIAL));
    await typed('unlock pay/both --force');
    const lines = [
      'put --protocol zookeeper /pay/key x',
      'put --protocol zookeeper /pay/a/b x',
      'del --protocol zookeeper /pay/key',
      'unlock /pay/lock --force',
      'unlock pay/both --force',
    ];
    zookeeper.write(requestFrame(-4, Op.auth, body.auth('digest', `pay:${pay.secret}`)));
    for (const [id, expected] of [
      ['ops', /ACL/],
      ['pay', /^(stored|deleted|released)/],
    ] as const) {
      const acl = [
        { perms: 31, scheme: 'sasl', id },
        { perms: 16, scheme: 'world', id: 'anyone' },
      ];
      for (const path of ['/pay', '/pay/key', '/pay/lock', '/pay/both'])
        expect((await zookeeper.call(SET_ACL, body.setAcl(path, acl))).error).toBe(0);
      for (const line of lines) expect(await typed(line), line).toMatch(expected);
    }
  });
});

describe('the administrator', () => {
  it('is warned near a quota, and only that tenant is told too', async () => {
    const { redis, pass, run, read, ask, other } = await twoTenants({ guarded: () => true });
    await redis('SET', 'other:big', 'x'.repeat(980_000));
    pass(2000);
    const { out } = await run('doctor');
    expect(out).toMatch(/other uses 9\d\d(\.\d)? KiB of 1 MiB\. \[tenant-quota\]/);
    expect(out).toContain('lockstep tenant set');
    expect((await read('cluster')).alarms).toEqual([]);
    const asOther = await ask('/api/cluster', {}, { authorization: `Bearer ${other.secret}` });
    expect(JSON.parse(asOther.text).alarms).toMatchObject([{ id: 'tenant-quota' }]);
  });

  it('gets metrics for each tenant, which an anonymous caller of a protected member does not', async () => {
    const { ask } = await twoTenants({ token: 'admin-token' });
    const { text } = await ask('/metrics', {}, { authorization: 'Bearer admin-token' });
    expect(text).toContain('\nlockstep_tenant_quota_bytes{tenant="other"} 1048576\n');
    expect(text).toMatch(/^lockstep_tenant_used_bytes\{tenant="pay"\} [1-9]/m);
    expect(await ask('/metrics', {}, {})).toMatchObject({
      status: 200,
      text: expect.not.stringContaining('tenant='),
    });
  });

  it('learns from doctor which prefix a tenant was refused', async () => {
    const { replica, clock, run } = await twoTenants();
    const space = replica.state.tenants!.spaces.find(({ name }) => name === 'redis')!;
    gateOf(replica, clock).noteRefusal(
      tenantsOf(replica.state).named('pay')!,
      space,
      'bull:\x1b[2J',
    );
    const { out } = await run('doctor');
    expect(out).toContain("refused tenant pay the redis name 'bull:\\x1b[2J'");
    expect(out).toMatch(/lockstep tenant set .*pay --add-prefix redis=bull: /);
  });

  it("is not advised by doctor to add another tenant's prefix", async () => {
    const { replica, clock, run } = await twoTenants();
    const space = replica.state.tenants!.spaces.find(({ name }) => name === 'redis')!;
    gateOf(replica, clock).noteRefusal(tenantsOf(replica.state).named('pay')!, space, 'other:x');
    const { out } = await run('doctor');
    expect(out).toContain("The prefix 'other:' is in use by tenant other.");
    expect(out).not.toContain('--add-prefix');
  });

  it('acts as the tenant whose secret is typed, also in `tenant` commands', async () => {
    const { replica, pay, run, json } = await twoTenants();
    const removal = run('tenant', 'remove', 'other', '--secret', pay.secret);
    await expect(removal).rejects.toThrow('tenant pay may not');
    expect(tenantsOf(replica.state).named('other')).toBeDefined();
    const { tenants } = await json('tenant', 'list', '--secret', pay.secret);
    expect(tenants.map(({ name }) => name)).toEqual(['pay']);
    expect((await run('doctor', '--secret', pay.secret)).out).toContain('unset LOCKSTEP_SECRET');
  });
});
