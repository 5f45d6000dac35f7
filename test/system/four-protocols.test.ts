// @module-tag quick

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster, MAIN, type Member, type Surroundings } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { freePorts } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { restoring } from '../support/restore.ts';
import { until } from '../support/until.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

const run = promisify(execFile);

const consulPorts = await freePorts(3);
const consulAddress = (name: string): string =>
  `127.0.0.1:${consulPorts[Number(name.slice(1)) - 1]}`;
const WITH_CONSUL: Surroundings = {
  env: (name) => ({ LOCKSTEP_LISTEN_CONSUL: consulAddress(name) }),
};

/** Tries a lock as a new client, and keeps it. Returns its token, or undefined if it is held. */
type TryLock = (member: Member, name: string) => Promise<number | undefined>;

const NODE_EXISTS = -110;

const LOCKS: Record<string, TryLock> = {
  async etcd({ ports }, name) {
    const etcd = new Etcd(ports.etcd);
    onTestFinished(() => etcd.close());
    const lease = await etcd.grant(600);
    const { header } = await etcd.put(`${name}/${lease.toString(16)}`, '', 30_000, lease);
    return (await etcd.prefix(`${name}/`)).count === 1 ? header?.revision : undefined;
  },
  async zookeeper({ ports }, name) {
    const zookeeper = await ZooKeeper.open(ports.zookeeper, 40_000);
    onTestFinished(() => zookeeper.close());
    const { error } = await zookeeper.call(Op.create, body.create(`/${name}`, '', 1));
    return error === NODE_EXISTS ? undefined : Number((await zookeeper.get(`/${name}`))?.czxid);
  },
  async redis({ ports }, name) {
    const redis = await Redis.open(ports.redis);
    onTestFinished(() => redis.close());
    const token = await redis.call('SET', name, 'me', 'NX', 'PX', 600_000, 'FENCE');
    return token === null ? undefined : Number(token);
  },
  async consul(member, name) {
    const put = (path: string) =>
      fetch(`http://${consulAddress(member.name)}/v1/${path}`, { method: 'PUT' });
    const { ID } = (await (await put('session/create')).json()) as { ID: string };
    const answer = await put(`kv/${name}?acquire=${ID}`);
    return (await answer.json()) ? Number(answer.headers.get('x-lockstep-token')) : undefined;
  },
};

describe('three members with all four protocols', () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start(3, [], WITH_CONSUL);
  });
  afterAll(() => cluster?.stop());

  const portsOf = (m: number) => {
    const ports = cluster.members[m]?.ports;
    if (ports === undefined) throw new Error('no member');
    return ports;
  };

  let lastToken = 0;
  let turn = 0;
  function nextMember(): Member {
    const running = cluster.members.filter((member) => member.running);
    return running[turn++ % running.length]!;
  }

  /** Takes a lock in each protocol. Each token must be above all earlier ones. */
  async function take(name: string): Promise<void> {
    for (const [protocol, tryLock] of Object.entries(LOCKS)) {
      const token = await tryLock(nextMember(), name);
      expect(token, protocol).toBeGreaterThan(lastToken);
      lastToken = token!;
    }
  }

  async function expectHeld(name: string): Promise<void> {
    for (const [protocol, tryLock] of Object.entries(LOCKS)) {
      expect(await tryLock(nextMember(), name), protocol).toBeUndefined();
    }
  }

  it('gives tokens in the order they were taken, through whichever protocol and member', async () => {
    for (let round = 0; round < 5; round++) await take(`round-${round}`);
    await expectHeld('round-0');
  });

  it('lists the locks of all protocols, and runs a command under a lock', async () => {
    const redis = await Redis.open(portsOf(0).redis);
    const zookeeper = await ZooKeeper.open(portsOf(1).zookeeper, 30_000);
    await redis.call('LOCK', 'ACQUIRE', 'listed-redis', 'me', 'PX', 60_000);
    await zookeeper.call(Op.create, body.create('/listed', ''));
    for (const kind of ['read', 'read', 'write']) {
      await zookeeper.call(Op.create, body.create(`/listed/${kind}-`, '', 3));
    }
    const etcd = new Etcd(portsOf(0).etcd);
    const lease = await etcd.grant(60);
    const etcdLock = `listed-etcd/${lease.toString(16)}`;
    const put = await etcd.put(etcdLock, '', 30_000, lease);
    const admin = `127.0.0.1:${portsOf(2).admin}`;
    const { stdout } = await run(process.execPath, [MAIN, 'locks', '--admin', admin, '--json']);
    const { locks } = JSON.parse(stdout) as {
      locks: { door: string; name: string; token: number }[];
    };
    const redisLock = locks.find(({ name }) => name.includes('listed-redis'));
    expect(redisLock).toMatchObject({ door: 'redis' });
    expect(redisLock?.token).toBe(await redis.call('LOCK', 'TOKEN', 'listed-redis'));
    expect(locks.find(({ name }) => name.includes('/listed'))).toMatchObject({ door: 'zookeeper' });
    const table = await run(process.execPath, [MAIN, 'locks', '--admin', admin]);
    expect(table.stdout).toMatch(/read-0+ .*\n.*holds too.*read-0+1 .*\n.*waits.*write-0+2 /);

    const etcdRow = locks.find(({ name }) => name.includes('listed-etcd'));
    expect(etcdRow).toMatchObject({ door: 'etcd', token: put.header?.revision });
    etcd.close();

    const endpoint = ['--redis', `127.0.0.1:${portsOf(1).redis}`];
    const script = ['sh', '-c', 'echo "token $LOCKSTEP_TOKEN"; exit 7'];
    const locked = run(process.execPath, [MAIN, 'lock', ...endpoint, 'nightly', '--', ...script]);
    const failure = await locked.then(
      () => undefined,
      (error: { code: number; stdout: string }) => error,
    );
    expect(failure?.code).toBe(7);
    expect(failure?.stdout).toMatch(/^token \d+\n$/);
    expect(await redis.call('EXISTS', 'nightly')).toBe(0);
    redis.close();
    zookeeper.close();
  });

  it('keeps locks and rising tokens when the leader is killed', async () => {
    await take('before-kill');
    const leader = await cluster.leader();
    await leader.stop('SIGKILL');
    for (const member of cluster.members) {
      if (member !== leader) await until(() => member.healthy(), 60_000);
    }
    await expectHeld('before-kill');
    await take('after-kill');
  });

  it('keeps them when all members are killed and restarted', async () => {
    await take('before-restart');
    await Promise.all(cluster.members.map((member) => member.stop('SIGKILL')));
    for (const member of cluster.members) member.start();
    await cluster.allHealthy();
    await expectHeld('before-restart');
    await take('after-restart');
  });

  it('restores the locks of a snapshot, and repeats no token that was issued after it', async () => {
    await take('saved');
    const lost = cluster;
    onTestFinished(() => lost.stop());
    const file = join(lost.directory, 'snapshot');
    const admin = `127.0.0.1:${portsOf(0).admin}`;
    await run(process.execPath, [MAIN, 'snapshot', 'save', file, '--admin', admin]);
    await take('unsaved');
    await Promise.all(lost.members.map((member) => member.stop()));
    cluster = await Cluster.start(3, [], { ...WITH_CONSUL, ...restoring(file) });
    await expectHeld('saved');
    await take('unsaved');
  });
});
