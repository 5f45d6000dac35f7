import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, writeFileSync } from 'node:fs';
import { get, request } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { Client, credentials, status } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { temporaryDirectory } from '../support/directories.ts';
import { closedAddress, closedObserver, freePort } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { until } from '../support/until.ts';
import { ZooKeeper } from '../support/zookeeper.ts';

const root = temporaryDirectory(afterAll, 'lockstep-test-');

/** The member sees every TCP client at an address of another machine. */
const preload = join(root, 'remote.cjs');
writeFileSync(
  preload,
  `require('node:net').Socket.prototype._getpeername = function () {
    const peer = {};
    this._handle?.getpeername?.(peer);
    return peer.address ? { ...peer, address: '192.0.2.7' } : peer;
  };`,
);
const REMOTE = { env: () => ({ NODE_OPTIONS: `--require ${preload}` }) };

const lockstep = (...args: string[]) =>
  spawnSync(process.execPath, [MAIN, ...args], { encoding: 'utf8', timeout: 30_000 });

function post(to: object, path: string, body: object, headers = {}) {
  return new Promise<number | undefined>((resolve, reject) => {
    const options = { host: '127.0.0.1', ...to, path, method: 'POST', headers, agent: false };
    request(options, (response) => resolve(response.resume().statusCode))
      .on('error', reject)
      .end(JSON.stringify(body));
  });
}

function statusOf(port: number, path: string, headers: Record<string, string>) {
  return new Promise((resolve, reject) => {
    get({ host: '127.0.0.1', port, path, headers, agent: false })
      .on('response', (response) => resolve(response.resume().statusCode))
      .on('upgrade', (response, socket) => resolve(socket.destroy() && response.statusCode))
      .on('error', reject);
  });
}

describe.each(['builtin', 'grpc-js'])('with only a Redis password, over %s gRPC', (transport) => {
  let cluster: Cluster;
  let member: Member;
  const socketPath = join(root, `${transport}.sock`);
  beforeAll(async () => {
    const zooCfg = join(root, 'zoo.cfg');
    writeFileSync(zooCfg, 'reconfigEnabled=true\nskipACL=yes\n');
    cluster = await Cluster.start(1, ['--redis-password', 'secret', '--zoo-cfg', zooCfg], {
      ...REMOTE,
      prepare(one) {
        const both = `127.0.0.1:${one.ports.etcd},unix://${socketPath}`;
        (one.args as string[]).push('--listen-etcd', both, '--etcd-grpc', transport);
      },
    });
    member = cluster.members[0]!;
  });
  afterAll(() => cluster?.stop());

  /** Calls with an empty request, or with the given bytes; resolves to the status code. */
  async function grpc(target: string, path: string, bytes: number[] = []) {
    const client = new Client(target, credentials.createInsecure());
    const same = (message: Buffer) => message;
    const call = client.makeServerStreamRequest(
      `/etcdserverpb.${path}`,
      same,
      same,
      Buffer.from(bytes),
    );
    const code = await new Promise((resolve) =>
      call
        .on('status', (end) => resolve(end.code))
        .on('error', () => undefined)
        .resume(),
    );
    client.close();
    return code;
  }

  it('remote etcd clients cannot administer the cluster', async () => {
    const target = `127.0.0.1:${member.ports.etcd}`;
    const paths = [
      ...['Add', 'Remove', 'Update', 'Promote'].map((name) => `Cluster/Member${name}`),
      ...['MoveLeader', 'Snapshot', 'Downgrade'].map((name) => `Maintenance/${name}`),
      ...['AuthEnable', 'UserAdd', 'UserGrantRole', 'RoleAdd'].map((name) => `Auth/${name}`),
    ];
    for (const path of paths) {
      expect([path, await grpc(target, path)]).toEqual([path, status.PERMISSION_DENIED]);
    }
    const activate = [0x08, 1, 0x18, 1];
    expect(await grpc(target, 'Maintenance/Alarm', activate)).toBe(status.PERMISSION_DENIED);
    const peer = { peerURLs: [`http://${await closedAddress()}`], isLearner: true };
    expect(await post({ port: member.ports.etcd }, '/v3/cluster/member/add', peer)).toBe(403);
  });

  it('remote etcd clients keep their keys and status; local ones administer', async () => {
    const target = `127.0.0.1:${member.ports.etcd}`;
    for (const path of ['Cluster/MemberList', 'Maintenance/Status', 'Maintenance/Alarm']) {
      expect([path, await grpc(target, path)]).toEqual([path, status.OK]);
    }
    const port = { port: member.ports.etcd };
    expect(await post(port, '/v3/kv/put', { key: 'YQ==' })).toBe(200);
    expect(await post(port, '/v3/kv/compaction', { revision: 1 })).toBe(200);
    expect(await grpc(`unix://${socketPath}`, 'Maintenance/Snapshot')).toBe(status.OK);
    expect(await post({ socketPath }, '/v3/auth/role/add', { name: 'local' })).toBe(200);
  });

  it('a remote ZooKeeper client cannot reconfigure, even with skipACL', async () => {
    const zookeeper = await ZooKeeper.attach(member.ports.zookeeper);
    const joining = Buffer.from(await closedObserver());
    const body = Buffer.concat([
      Buffer.from([0, 0, 0, joining.length]),
      joining,
      Buffer.alloc(16, 0xff),
    ]);
    expect((await zookeeper.call(16, body)).error).toBe(-102);
    zookeeper.close();
  });

  it('a remote Redis client with the password administers', async () => {
    const redis = await Redis.open(member.ports.redis);
    await redis.call('AUTH', 'secret');
    expect(await redis.call('CONFIG', 'SET', 'lock-barging', 'yes')).toBe('OK');
    redis.close();
  });
});

it('once etcd requires authentication, remote Redis clients need a password to administer', async () => {
  const cluster = await Cluster.start(
    1,
    ['--bcrypt-cost', '4', '--redis-protected-mode', 'no'],
    REMOTE,
  );
  const { ports } = cluster.members[0]!;
  const redis = await Redis.open(ports.redis);
  try {
    // ACL comes with a feature level, which a new cluster raises just after its start.
    await until(async () => (await redis.call('ACL', 'WHOAMI')) === 'default', 30_000);
    expect(await redis.call('ACL', 'SETUSER', 'admin', 'on', '>pw', '+@all', '~*')).toBe('OK');
    expect(await redis.call('ACL', 'SETUSER', 'anybody', 'on', 'nopass', '+@all')).toBe('OK');
    const port = { port: ports.etcd };
    await post(port, '/v3/auth/user/add', { name: 'root', password: 'pw' });
    await post(port, '/v3/auth/user/grant', { user: 'root', role: 'root' });
    expect(await post(port, '/v3/auth/enable', {})).toBe(200);
    const commands = [
      'CONFIG SET lock-barging yes',
      'GUARD HIGH resource 1 CONFIG SET lock-barging yes',
      'ACL SETUSER default >mine',
      'ACL DELUSER admin',
      'LOCK DELAY job: 100',
    ];
    for (const command of commands) {
      expect(String(await redis.call(...command.split(' ')))).toMatch(/NOPERM this cluster/);
    }
    expect(await redis.call('SET', 'key', 'value')).toBe('OK');
    await redis.call('AUTH', 'anybody', 'anything');
    expect(String(await redis.call('CONFIG', 'SET', 'lock-barging', 'yes'))).toMatch(/NOPERM/);
    await redis.call('AUTH', 'admin', 'pw');
    expect(await redis.call('CONFIG', 'SET', 'lock-barging', 'yes')).toBe('OK');
  } finally {
    redis.close();
    await cluster.stop();
  }
});

describe('a member on this machine', () => {
  let cluster: Cluster;
  let member: Member;
  let adminServer: number;
  beforeAll(async () => {
    adminServer = await freePort();
    const zooCfg = join(root, 'admin.cfg');
    writeFileSync(zooCfg, `admin.serverAddress=127.0.0.1\nadmin.serverPort=${adminServer}\n`);
    cluster = await Cluster.start(1, ['--zoo-cfg', zooCfg]);
    member = cluster.members[0]!;
  });
  afterAll(() => cluster?.stop());

  it('refuses what a foreign web page can send', async () => {
    const { admin, peer, redis: redisPort } = member.ports;
    const origin = { origin: 'https://foreign.example' };
    const pages = [
      origin,
      { referer: 'https://foreign.example/' },
      { 'sec-fetch-site': 'cross-site' },
    ];
    for (const page of pages) {
      expect(await statusOf(admin, '/snapshot', page)).toBe(403);
      expect(await statusOf(adminServer, '/commands/stat_reset', page)).toBe(403);
    }
    const own = { referer: `http://127.0.0.1:${adminServer}/commands` };
    expect(await statusOf(adminServer, '/commands/stat_reset', own)).toBe(200);
    const upgrade = {
      connection: 'upgrade',
      upgrade: 'websocket',
      'sec-websocket-version': '13',
      'sec-websocket-key': Buffer.alloc(16).toString('base64'),
    };
    expect(await statusOf(peer, '/peer', upgrade)).toBe(101);
    expect(await statusOf(peer, '/peer', { ...upgrade, ...origin })).toBe(401);

    for (const method of ['POST', 'GET']) {
      const socket = connect(redisPort, '127.0.0.1').on('error', () => undefined);
      socket.resume().write(`${method} / HTTP/1.1\r\nHost: x\r\n\r\nSET forged 1\r\n`);
      await once(socket, 'close');
    }
    const redis = await Redis.open(redisPort);
    expect(await redis.call('EXISTS', 'forged')).toBe(0);
    redis.close();
  });

  it("prints and logs clients' text without control characters", async () => {
    const text = 'a\u001b[2J\u009b\u202e\r\n00:00:00.000 error forged';
    const shown = 'a\\u001b[2J\\u009b\\u202e\\r\\n00:00:00.000 error forged';
    const redis = await Redis.open(member.ports.redis);
    await redis.call('LOCK', 'ACQUIRE', text, text, 'PX', 60_000);
    await redis.call('EVAL', 'redis.log(redis.LOG_WARNING, ARGV[1])', 0, text);
    redis.close();
    const admin = ['--admin', `127.0.0.1:${member.ports.admin}`];
    // A name is shown so that `--escaped` reads it back.
    const name = 'a\\x1b[2J\\xc2\\x9b\\xe2\\x80\\xae\\x0d\\x0a00:00:00.000 error forged';
    const table = lockstep('locks', ...admin).stdout;
    expect([name, shown].map((one) => table.split(one).length - 1)).toEqual([1, 1]);
    const json = lockstep('locks', '--json', ...admin).stdout;
    expect(json).toContain(shown);
    expect(JSON.parse(json).locks[0].name).toBe(text);
    expect(lockstep('option', ...admin, text).stderr).toContain(shown);
    await until(() => member.output.includes('forged'), 10_000);
    expect(member.output).toContain(shown);
  });

  it("starts with a warning when another server's data lies beside its own", async () => {
    await member.stop();
    mkdirSync(join(cluster.directory, member.name, 'member'));
    member.start();
    await cluster.allHealthy();
    expect(member.output).toMatch(/warn Found etcd data at .*member\./);
  });
});

it.each([
  ['member/snap', '--data-dir', /found etcd data at .*member.*lockstep snapshot restore/],
  ['version-2', '--data-dir', /found ZooKeeper data at .*version-2.*snapshot restore/],
  ['version-2', 'dataDir', /found ZooKeeper data/],
  ['appendonlydir', '--data-dir', /found Redis data.*lockstep import redis/],
])('a first start on %s, named by %s, is refused and writes nothing', (entry, by, message) => {
  const directory = mkdtempSync(join(root, 'foreign-'));
  mkdirSync(join(directory, entry), { recursive: true });
  writeFileSync(`${directory}.cfg`, `dataDir=${directory}\n`);
  const where = by === 'dataDir' ? ['--zoo-cfg', `${directory}.cfg`] : [by, directory];
  const closed = ['etcd', 'zookeeper', 'redis', 'admin'].flatMap((one) => [
    `--listen-${one}`,
    'none',
  ]);
  const { status, stderr } = lockstep('serve', ...where, '--listen-peer', '127.0.0.1:0', ...closed);
  expect(stderr).toMatch(message);
  expect([status, readdirSync(directory).length]).toEqual([1, 1]);
});
