// @module-tag release

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type Operator, operatorAt, paste } from '../support/bridge-operator.ts';
import { TestAuthority } from '../support/certificates.ts';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { freePort } from '../support/ports.ts';
import { previousBuild, RELEASES } from '../support/previous-build.ts';
import { Redis } from '../support/redis.ts';
import { until } from '../support/until.ts';
import { BodyReader, body, Op, ZooKeeper } from '../support/zookeeper.ts';

const PATIENT = { timeout: 30_000 };
const LONG = 600_000;
const EPHEMERAL_SEQUENTIAL = 3;
const CROSSING = 'bridge-authentication';

const atLevel = (member: Member, level: number) =>
  until(async () => ((await member.status())?.self.featureLevel ?? 0) >= level, 60_000);

const reasons = (alarms: readonly { reason: string }[]) => alarms.map(({ reason }) => reason);

/** A create whose node only a digest user may use. */
function createPrivate(path: string, flags = 0): Buffer {
  const int = (value: number) => Buffer.from([0, 0, 0, value]);
  const text = (value: string) => Buffer.concat([int(value.length), Buffer.from(value)]);
  const acl = [int(1), int(31), text('digest'), text('ada:hash')];
  return Buffer.concat([text(path), text('secret'), ...acl, int(flags)]);
}

describe('an operator of bridges', () => {
  let cluster: Cluster;
  let operator: Operator;
  let etcd: Etcd;
  let redis: Redis;
  let zookeeper: ZooKeeper;
  let consulAddress: string;
  const releases: (() => Promise<unknown>)[] = [];

  beforeAll(async () => {
    consulAddress = `127.0.0.1:${await freePort()}`;
    cluster = await Cluster.start(1, ['--listen-consul', consulAddress, '--bcrypt-cost', '4']);
    const [member] = cluster.members as [Member];
    await atLevel(member, 3);
    operator = operatorAt(member);
    etcd = new Etcd(member.ports.etcd);
    redis = await Redis.open(member.ports.redis);
    zookeeper = await ZooKeeper.open(member.ports.zookeeper, 40_000);
  });
  afterEach(async () => {
    for (const release of releases.splice(0)) await release();
    for (const name of await operator.names()) await operator.remove(name);
  });
  afterAll(async () => {
    for (const client of [etcd, redis, zookeeper]) client?.close();
    await cluster?.stop();
  });

  const put = async (url: string, value = '{"LockDelay":"0s"}') =>
    (await fetch(url, { method: 'PUT', body: value })).json();
  async function consulLock(key: string): Promise<boolean> {
    const { ID } = await put(`http://${consulAddress}/v1/session/create`);
    releases.push(() => put(`http://${consulAddress}/v1/session/destroy/${ID}`));
    return put(`http://${consulAddress}/v1/kv/${key}?acquire=${ID}`);
  }
  async function redisLock(key: string) {
    releases.push(() => redis.call('DELIFEQ', key, 'owner'));
    expect(await redis.call('SET', key, 'owner', 'NX', 'PX', LONG)).toBe('OK');
  }
  async function etcdLock(name: string) {
    const lease = await etcd.grant(600);
    releases.push(() => etcd.revoke(lease));
    await etcd.put(`${name}/${lease.toString(16)}`, '', undefined, lease);
  }
  async function zookeeperLock(parent: string, create = body.create) {
    await zookeeper.call(Op.create, body.create(parent, ''));
    const request = create(`${parent}/a__lock__`, '', EPHEMERAL_SEQUENTIAL);
    const path = new BodyReader((await zookeeper.call(Op.create, request)).body).text();
    releases.push(() => zookeeper.call(Op.delete, body.delete(path)));
  }

  it.each<[string, Record<string, string>, string]>([
    ['orders/*', { redis: 'order:*:lock' }, 'only a final * is a wildcard'],
    ['orders/*/lock', {}, 'only a final * is a wildcard'],
    ['jobs/**', {}, "write 'jobs/*'"],
    ['jobs/*/', { zookeeper: '/jobs' }, "write 'jobs/*'"],
    ['jobs/*', { etcd: 'jobs/*/' }, "write --etcd 'jobs/*'"],
    ['jobs/*', { 'consul/key': 'jobs/*.lock' }, 'only a final * is a wildcard'],
    ['job-?', {}, 'only a final * is a wildcard'],
    ['job-[0-9]', {}, 'only a final * is a wildcard'],
    ['job-{a,b}', {}, 'only a final * is a wildcard'],
    ['job', { redis: ['lock:$', '{NAME}'].join('') }, 'only a final * is a wildcard'],
    ['tasks/*', { etcd: '/tasks' }, "write --etcd '/tasks/*'"],
    ['tasks/*', { zookeeper: '/tasks*' }, "write --zookeeper '/tasks/*'"],
    ['tasks:*', { redis: 'lock:tasks' }, "write --redis 'lock:tasks:*'"],
    ['tasks/*', { consul: 'tasks' }, "write --consul 'tasks/*/.lock'"],
    ['tasks*', { etcd: '/tasks/*' }, "write --zookeeper '/tasks/*'"],
    ['job/', { zookeeper: '/job' }, "write 'job'"],
    ['a//b', { zookeeper: '/a/b' }, "write --consul 'a/b/.lock'"],
    ['./job', { zookeeper: '/job' }, "write --consul 'job/.lock'"],
    ['job', { 'consul/key': 'a/../b' }, 'name another place with --consul'],
    ['job', { consul: 'job/' }, "write --consul 'job/.lock'"],
    ['job', { 'consul/key': 'job/' }, "write --consul 'job'"],
    ['job/.lock', {}, "write --consul 'job/.lock'"],
    ['job', { zookeeper: 'locks/job' }, "write --zookeeper '/locks/job'"],
    ['job', { zookeeper: '/locks//./job' }, "write --zookeeper '/locks/job'"],
    ['🔒', {}, 'or pass --without zookeeper'],
    ['3:job', {}, "--redis-db 3 selects a database; write --redis 'job'"],
    ['job', { 'redis/3': '3:job' }, "write --redis 'job'"],
    [' job', {}, "write 'job'"],
    ['job', { redis: 'job\r' }, "redis 'job\\x0d': it has an invisible"],
    ['\ufeffjob', {}, "write 'job'"],
    ['my\u00a0job', {}, "write 'my job'"],
    ['job', { etcd: 'caf\ufffd' }, 'damaged character'],
    ['cafe\u0301', {}, "write 'caf\u00e9'"],
  ])('is refused the name %j with the places %j', async (name, places, advice) => {
    const { status, error, hint } = await operator.add(name, places);
    expect(status).toBe(400);
    expect(`${error}; ${hint}`).toContain(advice);
    expect(await operator.names()).toEqual([]);
  });

  it.each<[string, Record<string, string>, string[]]>([
    ['/locks/a', {}, ['/locks/a', '/locks/a', '/locks/a', 'locks/a/.lock']],
    ['/b/*', {}, ['/b/*', '/b/*', '/b/*', 'b/*/.lock']],
    ['c', { etcd: '/c/', zookeeper: '/c/', 'consul/key': '/c' }, ['/c', '/c', 'c', 'c']],
    ['d', { etcd: '/d//' }, ['/d/', '/d', 'd', 'd/.lock']],
    ['e/*', { redis: 'lock:e:' }, ['e/*', '/e/*', 'lock:e:*', 'e/*/.lock']],
    ['my café', {}, ['my café', '/my café', 'my café', 'my café/.lock']],
    ['g', { redis: '{g}:lock' }, ['g', '/g', '{g}:lock', 'g/.lock']],
    ['2026:h', {}, ['2026:h', '/2026:h', '2026:h', '2026:h/.lock']],
  ])('gets the keys of %j with %j', async (name, places, keys) => {
    const reply = await operator.add(name, places);
    expect(reply.keys.map(({ key }) => key)).toEqual(keys);
    expect(await operator.add(name, places)).toMatchObject({ changed: false, warnings: [] });
  });

  it('binds the key that Consul clients take for a name with a first slash', async () => {
    const { stdout } = await operator.lockstep('bridge', 'add', '/locks/report');
    await redisLock('/locks/report');
    expect(await consulLock('locks/report/.lock')).toBe(false);
    expect(stdout.split('\n').slice(1)).toEqual([
      'Clients must use exactly these names:',
      '  etcd lock name            /locks/report',
      '  zookeeper lock path       /locks/report',
      '  redis key in database 0   /locks/report',
      '  consul key                locks/report/.lock',
      '',
    ]);
    await redis.call('DEL', '/locks/report');
    expect(await consulLock('locks/report/.lock')).toBe(true);
  });

  it('is refused a place above or below another', async () => {
    await operator.add('up/down');
    const twice = ['/in', '/in/side'].map((location) => ({ protocol: 'zookeeper', location }));
    const errors = [
      await operator.add('up'),
      await operator.add('up/down/deep'),
      await operator.add('up/down/*'),
      await operator.add('in', {}, { places: twice }),
    ].map(({ error }) => error?.replace(/ of the bridge .*/, ''));
    expect(errors).toEqual([
      "etcd 'up/down' lies below 'up'",
      "etcd 'up/down/deep' lies below 'up/down'",
      "etcd 'up/down/*' lies below 'up/down'",
      "zookeeper '/in/side' lies below '/in'",
    ]);
    expect(await operator.add('up/downtown')).toMatchObject({ changed: true });
  });

  it('can insist on a spelling that clients can use, and on no other', async () => {
    const literal = { literal: true };
    expect((await operator.add('user[1]', {}, literal)).bridge).toMatchObject(literal);
    expect(await operator.add('user[1]')).toMatchObject({ changed: false, warnings: [] });
    expect((await operator.ask('/api/bridges/findings?search=1')).findings).toEqual([]);
    expect((await operator.add('x', { consul: 'a//b' }, literal)).status).toBe(400);
    expect((await operator.add('x', {}, { literal: 'false' })).status).toBe(400);
    await operator.remove('user[1]');
    expect((await operator.add('user[1]')).status).toBe(400);
  });

  it('leaves protocols out, and is told so', async () => {
    const words = ['bridge', 'add', 'few', '--without', 'consul,zookeeper', '--etcd', 'few/'];
    const { stdout, stderr } = await operator.lockstep(...words);
    expect(stdout).toContain('few is bridged: etcd few, redis few\n');
    expect(stdout).toContain('Left out: consul. Its clients do not share this lock.');
    expect(stderr).toContain("If clients pass few/ as the lock's name, bridge few// instead.");
    expect((await operator.add('few')).error).toBe(
      "'few' is already bridged with other places: etcd 'few', redis 'few'",
    );
    expect((await operator.add('x', { redis: null, 'redis/1': 'x' })).error).toBe(
      'redis cannot both have a place and be left out',
    );
  });

  it('learns from doctor which locks miss a bridge', async () => {
    await operator.add('nightly');
    await operator.add('orders/*');
    await Promise.all(
      ['lock:Nightly', 'orders:7', 'twice', 'nightly-2', 'ordersheet'].map(redisLock),
    );
    await etcdLock('orders/8/');
    await etcdLock('orders/9');
    await etcdLock('alone');
    await zookeeperLock('/twice');
    expect(await consulLock('nightly')).toBe(true);
    const found = await operator.doctor();
    expect(reasons(found('bridge-near-miss')).sort()).toEqual([
      "The bridged lock 'orders/8/' does not exclude 'orders/8'.",
      expect.stringContaining("consul lock 'nightly' is held outside the bridge 'nightly'"),
      expect.stringContaining("redis lock 'lock:Nightly' is held outside the bridge 'nightly'"),
      expect.stringContaining("redis lock 'orders:7' is held outside the bridge 'orders/*'"),
    ]);
    const doubles = found('unbridged-lock');
    expect(reasons(doubles)).toEqual([
      expect.stringContaining("The zookeeper lock '/twice' and the redis lock 'twice' are both"),
    ]);
    expect((await paste(doubles[0]!.command)).stdout).toContain('/twice');
  });

  it('gets a bounded list, in which names stay text', async () => {
    const names = Array.from({ length: 25 }, (_, at) => `\u001b[2J\n${at}'${'x'.repeat(900)}`);
    await Promise.all(names.flatMap((name) => [redisLock(name), etcdLock(name)]));
    const { stdout, code } = await operator.lockstep('doctor');
    expect(code).toBe(4);
    expect(
      stdout.match(/etcd lock '\\x1b\[2J\\x0a\d+\\x27x{150,200}'….*unbridged-lock/g),
    ).toHaveLength(20);
    expect(stdout).toContain('There may be more findings');
  });

  it('learns from doctor and an alarm why a client was refused', async () => {
    await operator.add('vote');
    await zookeeper.call(Op.create, body.create('/vote', ''));
    const claim = () =>
      zookeeper.call(Op.create, body.create('/vote/n_', '', EPHEMERAL_SEQUENTIAL));
    await claim();
    await claim();
    const reason = /zookeeper '\/vote\/n_\d*' of the bridged lock 'vote' 2 times, .* ago: .*recipe/;
    expect(reasons((await operator.doctor())('bridge-refused'))).toEqual([
      expect.stringMatching(reason),
    ]);
    expect((await operator.alarm('bridge-refused'))?.reason).toMatch(reason);
    await operator.remove('vote');
    expect(await operator.alarm('bridge-refused')).toBeUndefined();
    await operator.add('vote', { zookeeper: null });
    expect(await operator.alarm('bridge-refused')).toBeUndefined();
  });

  it('is refused a bridge past the ACL of a ZooKeeper node', async () => {
    await zookeeper.call(Op.create, createPrivate('/private'));
    await zookeeper.call(Op.create, body.create('/mixed', ''));
    await zookeeper.call(Op.create, createPrivate('/mixed/b'));
    for (const path of ['/private', '/mixed/b'])
      releases.push(() => zookeeper.call(Op.delete, body.delete(path)));
    await zookeeperLock('/held', (path, _, flags) => createPrivate(path, flags));
    for (const name of ['private', 'private/missing/job', 'private/*', 'mixed/*', 'held']) {
      expect((await operator.add(name)).error, name).toBe(
        'this bridge would cross authentication: etcd admits any client, zookeeper has an ACL ' +
          'on this lock, redis admits any client, consul admits any client',
      );
    }
    expect(await operator.add('mixed/a*')).toMatchObject({ changed: true });
    expect(await operator.add('private', { zookeeper: null })).toMatchObject({ changed: true });
  });

  it('is refused a bridge past Redis ACL rules', async () => {
    await redis.call('ACL', 'SETUSER', 'ops', 'on', '>secret', '+@all', 'allkeys');
    await redis.call('AUTH', 'ops', 'secret');
    await redis.call('ACL', 'SETUSER', 'default', 'resetkeys', '~public:*');
    releases.push(() => redis.call('ACL', 'SETUSER', 'default', 'allkeys'));
    expect((await operator.add('job')).error).toContain('redis has its own password or users');
    expect(await operator.add('job', { redis: null })).toMatchObject({ changed: true });
  });

  it('gets an alarm when authentication is turned on later, and a command that ends it', async () => {
    const name = "-it's $(odd) --admin x\n";
    const places = { zookeeper: null, consul: null };
    expect(await operator.add(name, places, { literal: true })).toMatchObject({ changed: true });
    const auth = (path: string, json: object, headers = {}) =>
      fetch(`http://127.0.0.1:${cluster.members[0]!.ports.etcd}/v3/auth/${path}`, {
        ...{ method: 'POST', body: JSON.stringify(json), headers },
      }).then((response) => response.json());
    const root = { name: 'root', password: 'secret' };
    await auth('user/add', root);
    await auth('role/add', { name: 'root' });
    await auth('user/grant', { user: 'root', role: 'root' });
    await auth('enable', {});
    const { token } = await auth('authenticate', root);
    releases.push(() => auth('disable', {}, { authorization: token }));

    expect(await operator.add('job')).toMatchObject({
      status: 409,
      error: expect.stringContaining('etcd has its own password or users, zookeeper admits any'),
      hint: expect.stringContaining('--cross-authentication'),
    });
    await operator.lockstep('bridge', 'add', 'meant', '--cross-authentication');
    expect(await operator.names()).toEqual([name, 'meant']);
    await expect.poll(() => operator.alarm(CROSSING), PATIENT).toBeDefined();
    const findings = (await operator.doctor())(CROSSING);
    expect(findings).toHaveLength(1);
    expect(await paste(findings[0]!.command)).toMatchObject({ code: 0, stderr: '' });
    await expect.poll(() => operator.alarm(CROSSING), PATIENT).toBeUndefined();
    expect(cluster.members[0]!.output).toContain('Audit: allow crossing authentication of bridge');
  });
});

describe('a member with certificates', () => {
  it('bridges without a flag only while every open port requires one', async () => {
    const authority = new TestAuthority();
    onTestFinished(() => authority.remove());
    const { cert, key } = await authority.issueLocal('member');
    const address = async () => `127.0.0.1:${await freePort()}`;
    const token = 'a-token-for-this-test';
    const tokenFile = join(authority.directory, 'token');
    writeFileSync(tokenFile, token, { mode: 0o600 });
    const cluster = await Cluster.start(1, [
      ...['--admin-token-file', tokenFile],
      ...['--cert-file', cert, '--key-file', key, '--trusted-ca-file', authority.ca],
      ...['--listen-zookeeper', 'none', '--listen-zookeeper-tls', await address()],
      ...['--listen-consul', await address(), '--listen-redis-tls', await address()],
    ]);
    onTestFinished(() => cluster.stop());
    await atLevel(cluster.members[0]!, 3);
    const operator = operatorAt(cluster.members[0]!, token);
    // The plain Redis port is open beside the one with TLS.
    expect((await operator.add('job')).error).toBe(
      'this bridge would cross authentication: etcd requires a client certificate, zookeeper ' +
        'requires a client certificate, redis admits any client, consul requires a client certificate',
    );
    expect(await operator.add('job', { redis: null })).toMatchObject({ changed: true });
    const path = '/api/bridges/findings?search=1';
    expect(await operator.ask(path)).toMatchObject({ findings: [] });
    expect((await operatorAt(cluster.members[0]!).ask(path)).status).toBe(401);
  });
});

const previous = previousBuild(RELEASES.find(({ featureLevel }) => featureLevel === 3));

describe.skipIf(previous.main === undefined)('bridges of release 0.3.0', () => {
  let cluster: Cluster;
  let operator: Operator;
  let members: [Member, Member];
  const passwords = new Map<string, NodeJS.ProcessEnv>([
    ['n1', {}],
    ['n2', { LOCKSTEP_REDIS_PASSWORD: 'secret' }],
  ]);
  const STORED: [string, Record<string, string>][] = [
    ['/locks/report', {}],
    ['nest', {}],
    ['nest/ed', {}],
    ['orders/*', { redis: 'order:*:lock' }],
    ['tasks/*', { etcd: '/tasks' }],
  ];
  let before: unknown;

  beforeAll(async () => {
    cluster = await Cluster.start(2, [], {
      main: previous.main!,
      env: (name) => passwords.get(name)!,
    });
    members = cluster.members as [Member, Member];
    await atLevel(members[0], 3);
    operator = operatorAt(members[0]);
    for (const [name, places] of STORED)
      expect((await operator.add(name, places)).status).toBe(200);
    before = await operator.ask('/api/bridges');
    const zookeeper = await ZooKeeper.open(members[1].ports.zookeeper, 40_000);
    await zookeeper.call(Op.create, body.create('/nest', ''));
    await zookeeper.call(Op.create, body.create('/nest/n_', '', EPHEMERAL_SEQUENTIAL));
    for (const member of members) await member.stop('SIGTERM');
    zookeeper.close();
    for (const member of members) {
      member.main = MAIN;
      member.start();
    }
    await cluster.allHealthy();
  });
  afterAll(() => cluster?.stop());

  it('are examined by doctor', async () => {
    await operator.names();
    const found = await operator.doctor();
    expect(reasons(found('bridge-unserved'))).toEqual([
      expect.stringContaining(
        "zookeeper '/nest/n_0000000000' of the bridged lock 'nest' will be refused at its next claim",
      ),
    ]);
    expect(reasons(found('bridge-spelling'))).toEqual([
      expect.stringContaining(
        "consul '/locks/report/.lock': Consul's clients drop the first slash",
      ),
      expect.stringContaining("etcd 'nest/ed' lies below 'nest'"),
      expect.stringContaining("redis 'order:*:lock*': only a final * is a wildcard"),
      expect.stringContaining("etcd '/tasks*': other places have a separator"),
    ]);
    expect(found('bridges-unchecked')).toEqual([]);
  });

  it('keep their places when the command that made them is repeated', async () => {
    for (const [name, places] of STORED) {
      const warning = expect.stringContaining('may not bind the keys that its clients use');
      const warnings = [warning, expect.stringContaining('crosses authentication')];
      await expect
        .poll(() => operator.add(name, places), PATIENT)
        .toMatchObject({ changed: false, warnings });
    }
    expect(await operator.ask('/api/bridges')).toEqual(before);
  });

  it("raise an alarm, and new ones are refused, for another member's password", async () => {
    const differs = 'redis admits any client on n1, redis has its own password or users on n2';
    // Consul's port is closed, so it lets nobody in.
    expect((await operator.add('newer')).error).toBe(
      `this bridge would cross authentication: etcd admits any client, zookeeper admits any client, ${differs}`,
    );
    await operator.add('new', {}, { crossAuthentication: true });
    await expect
      .poll(async () => (await operator.alarm(CROSSING))?.reason, PATIENT)
      .toMatch(new RegExp(`${differs}.* 5 bridges`));
    const redis = await Redis.open(members[0].ports.redis);
    const etcd = new Etcd(members[1].ports.etcd);
    onTestFinished(() => void [redis.close(), etcd.close()]);
    expect(await redis.call('SET', 'new', 'me', 'NX')).toBe('OK');
    expect((await etcd.prefix('new/')).kvs).toHaveLength(1);
    await operator.lockstep('bridge', 'allow', 'new', '--cross-authentication');
    expect((await operatorAt(members[1]).lockstep('bridge', 'list')).stdout).toMatch(
      / new .* --cross-authentication /,
    );
    const spelling = async () => (await operator.doctor())('bridge-spelling');
    const { command } = (await spelling()).find(({ reason }) => reason.includes('tasks'))!;
    expect(await paste(command)).toMatchObject({ code: 0, stdout: 'tasks/* has --literal\n' });
    expect(await spelling()).toHaveLength(3);
    expect(new Set(await cluster.stateHashes()).size).toBe(1);
  });
});
