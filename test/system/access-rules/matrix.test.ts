// @module-tag release

// Every way to secure a protocol, against every port, route and kind of caller.
import { createHash } from 'node:crypto';
import { readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { LISTENER_FLAGS } from '../../../apps/lockstep/src/settings/security.ts';
import { ROUTES } from '../../../apps/lockstep/test/access/routes.ts';
import { TestAuthority } from '../../support/certificates.ts';
import { BIN } from '../../support/cluster.ts';
import { body } from '../../support/zookeeper.ts';
import * as clients from './clients.ts';
import { type Action, type Client, type Dial, http, KEY, SERVED, TENANT } from './clients.ts';
import { HOSTS, hasMachines, startMachine } from './machine.ts';
import { type Caller, isRouteServed, isServed, type Layout, type Protection } from './rules.ts';

const SECRET = 'a-password-of-some-length';
const IMAGE = join(BIN, '../../../../deploy/docker.yaml');
const authority = new TestAuthority();
afterAll(() => authority.remove());
const [server, certificate] = [await authority.issueLocal('n1'), await authority.issue('app')];

interface Row {
  readonly protocol: string;
  readonly port: number;
  readonly client: Client;
  readonly isTls?: true;
  readonly hasDefault?: true;
}

const redisRow = (port: number) => ({ protocol: 'redis', port, client: clients.redis });
const zookeeperRow = (port: number) => ({ protocol: 'zookeeper', port, client: clients.zookeeper });
const sentinel = { read: clients.redisCall(() => ['SENTINEL', 'MASTERS']) };

const PORTS: Record<string, Row> = {
  peer: { protocol: 'peer', port: 2380, client: clients.peer, hasDefault: true },
  etcd: { protocol: 'etcd', port: 2379, client: clients.etcd, isTls: true, hasDefault: true },
  zookeeper: { ...zookeeperRow(2181), hasDefault: true },
  'zookeeper-tls': { ...zookeeperRow(2281), isTls: true },
  redis: { ...redisRow(6379), hasDefault: true },
  'redis-tls': { ...redisRow(6380), isTls: true },
  'redis-sentinel': { ...redisRow(26_379), client: sentinel },
  'redis-cluster': redisRow(7000),
  'redis-redlock': redisRow(6391),
  consul: { protocol: 'consul', port: 8501, client: clients.consul, isTls: true },
  metrics: { protocol: 'metrics', port: 2381, client: clients.etcd },
  admin: { protocol: 'admin', port: 7070, client: {} },
};

type Setting = Record<string, string>;
type AsRoot = (port: string) => Dial;
/** Runs `lockstep` as root on the member's machine, and throws if it fails. */
type Command = (...words: string[]) => Promise<string>;

interface Way extends Protection {
  readonly settings?: Setting;
  readonly zooCfg?: string;
  /** The command under which the member runs. */
  readonly under?: readonly string[];
  readonly enable?: (asRoot: AsRoot, lockstep: Command) => Promise<unknown>;
}

async function enableEtcdRoles(asRoot: AsRoot): Promise<void> {
  for (const [path, sent] of Object.entries({
    'user/add': { name: 'root', password: SECRET },
    'user/grant': { user: 'root', role: 'root' },
    enable: {},
  }))
    expect((await http(asRoot('etcd'), `POST /v3/auth/${path}`, sent)).status).toBe(200);
}

const digest = createHash('sha1').update(`ops:${SECRET}`).digest('base64');
const SET_ACL = 7;
const RECONFIG = 16;
const setAcl = clients.zookeeperCall(SET_ACL, () =>
  body.setAcl(`/${KEY}`, [{ perms: 31, scheme: 'digest', id: `ops:${digest}` }]),
);
const setUser = clients.redisCall(() => ['ACL', 'SETUSER', 'default', `>${SECRET}`]);

const ETCD_ROLES = { logins: ['etcd'], enable: enableEtcdRoles };
const CERTIFICATES = { certificates: true, settings: { 'trusted-ca-file': authority.ca } };
const ACL = { hasAcl: true, enable: (asRoot: AsRoot) => setAcl(asRoot('zookeeper-tls')) };

const WAYS: Record<string, Way> = {
  nothing: {},
  "etcd's roles": ETCD_ROLES,
  'a Redis password': { logins: ['redis'], settings: { 'redis-password-file': 'secret' } },
  // The kernel shows this member every user that its namespace does not map as its own.
  'a Redis password, as nobody in a user namespace': {
    logins: ['redis'],
    settings: { 'redis-password-file': 'secret' },
    under: ['unshare', '--map-user=65534', '--map-group=65534'],
  },
  'a Redis ACL': { logins: ['redis'], enable: (asRoot) => setUser(asRoot('redis')) },
  "Consul's token": { logins: ['consul'], settings: { 'consul-token-file': 'secret' } },
  'a required ZooKeeper login': {
    logins: ['zookeeper'],
    zooCfg: 'enforce.auth.enabled=true\nenforce.auth.schemes=digest',
  },
  'a znode ACL': ACL,
  certificates: CERTIFICATES,
  "certificates and etcd's roles": { ...CERTIFICATES, ...ETCD_ROLES },
  'certificates and a znode ACL': { ...CERTIFICATES, ...ACL },
  'an admin token': { adminToken: true, settings: { 'admin-token-file': 'token' } },
  'an admin token and a Redis password': {
    adminToken: true,
    logins: ['redis'],
    settings: { 'admin-token-file': 'token', 'redis-password-file': 'secret' },
  },
  '`lockstep auth enable`': {
    logins: ['admin', 'etcd', 'zookeeper', 'redis', 'consul'],
    enable: (_, lockstep) => lockstep('auth', 'enable'),
  },
};

const LAYOUTS: Record<string, Layout> = {
  "the image's ports": { namesPorts: false, protectedMode: false, openAdmin: false },
  'named ports': { namesPorts: true, protectedMode: true, openAdmin: false },
  'ports that are opened to all': { namesPorts: true, protectedMode: false, openAdmin: true },
};

const ROOT: Caller = { where: 'root', hasCertificate: true };
const NOBODY: Caller = { where: 'local' };
const REMOTE: Caller = { where: 'remote' };

function callersOf({ logins, hasAcl, certificates }: Way): Record<string, Caller> {
  const knows = hasAcl ? 'zookeeper' : logins?.length === 1 ? logins[0] : undefined;
  return {
    'a proxy that runs as root': ROOT,
    'another local user': NOBODY,
    'another machine': REMOTE,
    ...(certificates && { 'a certificate': { ...REMOTE, hasCertificate: true } }),
    ...(knows && { 'the password': { ...REMOTE, hasCertificate: true, knows } }),
  };
}

async function startMember(way: Way, layout: Layout) {
  const machine = await startMachine();
  const files = { secret: SECRET, token: `${SECRET}-admin`, 'zoo.cfg': way.zooCfg ?? '' };
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(join(machine.directory, name), text);
  }
  const isTls = (name: string): boolean =>
    PORTS[name]!.isTls ?? (name === 'admin' && layout.namesPorts);
  const listeners = Object.entries(PORTS)
    .filter(([, { hasDefault }]) => layout.namesPorts || !hasDefault)
    .map(([name, { port }]) => {
      const scheme = name === 'admin' && isTls(name) ? 'https://' : '';
      return [`listen-${name}`, `${scheme}0.0.0.0:${port}`];
    });
  const settings: Setting = {
    ...{ 'cert-file': server.cert, 'key-file': server.key, 'bcrypt-cost': '4' },
    ...Object.fromEntries(listeners),
    ...(layout.namesPorts ? { 'advertise-peer': '127.0.0.1:2380' } : { config: IMAGE }),
    ...(layout.openAdmin && { 'open-admin': 'true', 'redis-protected-mode': 'no' }),
    ...(way.zooCfg && { 'zoo-cfg': 'zoo.cfg' }),
    ...way.settings,
  };
  // An older release only warns of a variable that it does not know.
  const variables = Object.entries(settings).map(([name, value]) => [
    `LOCKSTEP_${name.toUpperCase().replaceAll('-', '_')}`,
    value,
  ]);
  const member = machine.start([BIN, 'serve'], Object.fromEntries(variables), way.under);
  await member.printed(' is ready: ');
  const dialAs = (caller: Caller, name: string) => () =>
    machine.dial({
      user: caller.where === 'root' ? 'root' : 'nobody',
      host: caller.where === 'remote' ? HOSTS[0]! : '127.0.0.1',
      port: PORTS[name]!.port,
      tls: isTls(name) ? (caller.hasCertificate ? certificate : {}) : undefined,
    });
  const asRoot = (name: string): Dial => dialAs(ROOT, name);
  const scheme = isTls('admin') ? 'https://' : '';
  const connection = {
    LOCKSTEP_ADMIN: `${scheme}127.0.0.1:7070`,
    ...{
      LOCKSTEP_CACERT: authority.ca,
      LOCKSTEP_CERT: certificate.cert,
      LOCKSTEP_KEY: certificate.key,
    },
    ...(way.adminToken && { LOCKSTEP_ADMIN_TOKEN: files.token }),
  };
  const lockstep: Command = (...words) => machine.start([BIN, ...words], connection).succeeded();
  await Promise.all([
    lockstep('put', KEY, 'a value', '--protocol=consul'),
    lockstep('put', `/${KEY}`, 'a value', '--protocol=zookeeper'),
    lockstep('put', `/${TENANT}`, 'a value', '--protocol=zookeeper'),
  ]);
  return { machine, member, isTls, dialAs, asRoot, lockstep };
}

it('has a row for each port', () => {
  expect(
    Object.keys(PORTS)
      .map((name) => `listen-${name}`)
      .sort(),
  ).toEqual([...LISTENER_FLAGS].sort());
});

describe.runIf(hasMachines).each(Object.entries(LAYOUTS))('with %s', (_, layout) => {
  it.each(Object.entries(WAYS))('%s', { timeout: 240_000 }, async (_, way) => {
    const { machine, isTls, dialAs, asRoot, lockstep } = await startMember(way, layout);
    await way.enable?.(asRoot, lockstep);
    expect(await lockstep('get', KEY, '--protocol=consul')).toContain('a value');
    const wrong: string[] = [];
    const portOf = (name: string) => ({ hasDefault: false, ...PORTS[name]!, isTls: isTls(name) });
    async function tryPort(who: string, caller: Caller, name: string): Promise<void> {
      const { protocol, client } = PORTS[name]!;
      for (const action of Object.keys(client) as Action[]) {
        const secret = caller.knows === protocol ? SECRET : undefined;
        const answer = await client[action]!(dialAs(caller, name), secret);
        const expected = name !== 'metrics' && isServed(way, layout, portOf(name), caller, action);
        if (expected !== (answer === SERVED)) wrong.push(`${who}: ${action} on ${name}: ${answer}`);
      }
    }
    async function tryRoute(who: string, caller: Caller, route: string): Promise<void> {
      const headers = caller.knows ? { authorization: `Bearer ${SECRET}` } : {};
      const sent = route.startsWith('POST') ? {} : undefined;
      const { status } = await http(dialAs(caller, 'admin'), route, sent, headers);
      const expected = isRouteServed(way, layout, portOf('admin'), caller, route);
      if (expected === [0, 401, 403].includes(status)) wrong.push(`${who}: ${route}: ${status}`);
    }
    for (const [who, caller] of Object.entries(callersOf(way))) {
      await Promise.all(Object.keys(PORTS).map((name) => tryPort(who, caller, name)));
      // Another test fails until `ROUTES` has each route.
      await Promise.all(Object.keys(ROUTES).map((route) => tryRoute(who, caller, route)));
    }
    const data = join(machine.directory, 'lockstep-data');
    for (const name of ['.', ...readdirSync(data, { recursive: true, encoding: 'utf8' })]) {
      const mode = statSync(join(data, name), { throwIfNoEntry: false })?.mode ?? 0;
      if (mode & 0o077) wrong.push(`${name} has mode ${mode.toString(8)}`);
    }
    expect(wrong).toEqual([]);
  });
});

describe.runIf(hasMachines)('a refusal', { timeout: 240_000 }, () => {
  const [image, named] = Object.values(LAYOUTS) as [Layout, Layout];

  it('names the setting that lifts it', async () => {
    const open = await startMember({}, named);
    expect(await clients.redis.read!(open.dialAs(REMOTE, 'redis'))).toMatch(
      /^-DENIED .*--redis-protected-mode no/,
    );
    expect((await http(open.dialAs(REMOTE, 'admin'), 'GET /locks')).text).toContain('--open-admin');
    const { member, dialAs } = await startMember(WAYS["Consul's token"]!, image);
    expect(await clients.etcd.read!(dialAs(REMOTE, 'etcd'))).toMatch(/^403 .*--listen-etcd/);
    expect((await http(dialAs(REMOTE, 'etcd'), 'GET /health')).status).toBe(200);
    expect(await clients.redis.read!(dialAs(REMOTE, 'redis'))).toMatch(/^-DENIED .*--listen-redis/);
    expect(await clients.peer.save!(dialAs(NOBODY, 'peer'))).toContain('--listen-peer');
    expect((await http(dialAs(NOBODY, 'admin'), 'GET /locks')).text).toContain(
      '--admin-token-file',
    );
    await clients.zookeeper.read!(dialAs(REMOTE, 'zookeeper'));
    await member.printed('set --listen-zookeeper');
  });

  it('stays when an ACL only restricts the default Redis user, which takes a password to undo', async () => {
    const { dialAs, asRoot } = await startMember({}, named);
    const setDefault = (rule: string) =>
      clients.redisCall(() => ['ACL', 'SETUSER', 'default', rule]);
    const addUser = clients.redisCall(() => ['ACL', 'SETUSER', 'ops', 'on', `>${SECRET}`, '+@all']);
    expect(await addUser(asRoot('redis'))).toBe(SERVED);
    expect(await setDefault('-flushall')(asRoot('redis'))).toBe(SERVED);
    expect(await clients.redis.read!(dialAs(REMOTE, 'redis'))).toMatch(/^-DENIED /);
    expect(await clients.redis.read!(dialAs(NOBODY, 'redis'))).toBe(SERVED);
    expect(await setDefault('+@all')(asRoot('redis'))).toMatch(/^-NOPERM /);
    expect(await setDefault('+@all')(asRoot('redis'), `ops ${SECRET}`)).toBe(SERVED);
  });

  it("of ZooKeeper's reconfig is also for root", async () => {
    const way = { ...WAYS['a Redis password'], zooCfg: 'reconfigEnabled=true\nskipACL=yes' };
    const { dialAs, asRoot } = await startMember(way, named);
    const joining = Buffer.from('server.9=127.0.0.1:2888:3888:observer;2182');
    const sent = [Buffer.from([0, 0, 0, joining.length]), joining, Buffer.alloc(16, 0xff)];
    const reconfig = clients.zookeeperCall(RECONFIG, () => Buffer.concat(sent));
    expect(await reconfig(dialAs(NOBODY, 'zookeeper'))).toBe('error -102');
    expect(await reconfig(asRoot('zookeeper'))).toBe('error -102');
    const open = await startMember({ zooCfg: way.zooCfg }, named);
    expect(await reconfig(open.dialAs(NOBODY, 'zookeeper'))).toBe(SERVED);
  });

  it.each(["etcd's roles", 'a znode ACL', '`lockstep auth enable`'])(
    'also ends the connections that were open before %s',
    async (way) => {
      const { dialAs, asRoot, lockstep } = await startMember({}, image);
      const watch = 'GET /api/watch?protocol=redis HTTP/1.1\r\nHost: localhost\r\n\r\n';
      async function opened(caller: Caller, name: string, sent: string) {
        const socket = await dialAs(caller, name)();
        const seen = { text: '', isClosed: false };
        socket
          .on('data', (chunk) => (seen.text += chunk))
          .on('close', () => (seen.isClosed = true));
        socket.write(sent);
        await expect.poll(() => seen.text, { timeout: 60_000 }).toMatch(/PONG|200 OK/);
        return { socket, seen };
      }
      const atRedis = [
        await opened(REMOTE, 'redis', 'PING\r\n'),
        await opened(NOBODY, 'redis', 'PING\r\n'),
        await opened(ROOT, 'redis', 'PING\r\n'),
      ];
      const atAdmin = [await opened(NOBODY, 'admin', watch), await opened(ROOT, 'admin', watch)];
      await WAYS[way]!.enable!(asRoot, lockstep);
      // Any ZooKeeper client can set an ACL, so that must not cut off Redis's clients.
      const kept = way === 'a znode ACL' ? atRedis : [];
      await expect
        .poll(() => [...atRedis, ...atAdmin].filter(({ seen }) => !seen.isClosed), {
          timeout: 60_000,
        })
        .toEqual(kept);
      for (const { socket, seen } of kept) {
        socket.write('ECHO served\r\n');
        await expect.poll(() => seen.text, { timeout: 60_000 }).toContain('served');
      }
    },
  );
});
