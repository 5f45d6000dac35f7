// @module-tag release

// A member receives all protocols' data, so who may choose its address on a client port?
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { TestAuthority } from '../support/certificates.ts';
import { MAIN } from '../support/cluster.ts';
import { redisCall, SERVED, zookeeperCall } from './access-rules/clients.ts';
import { HOSTS, hasMachines, startMachine } from './access-rules/machine.ts';

const [HOST, OTHER_HOST] = HOSTS as [string, string];
const LOOPBACK = '127.0.0.1';
const REFUSED = expect.stringContaining('would receive the data of redis,');
const NO_AUTH = 'error -102';
const RECONFIG = 16;
const DEFAULTS = { LOCKSTEP_COUNT_FROM_ONE: undefined };

interface Answer {
  readonly message?: string;
  readonly token?: string;
  readonly member?: { readonly ID: string };
}

/** Only the etcd and ZooKeeper ports are on the network. */
async function start(...flags: string[]) {
  const machine = await startMachine();
  writeFileSync(join(machine.directory, 'zoo.cfg'), 'reconfigEnabled=true\nskipACL=yes\n');
  const ports = ['--listen-etcd=0.0.0.0:2379', '--listen-zookeeper=0.0.0.0:2181'];
  const member = machine.start([MAIN, 'serve', '--zoo-cfg=zoo.cfg', ...ports, ...flags], DEFAULTS);
  await member.printed('is ready');
  const dial = (host: string, port: number) => machine.dial({ user: 'nobody', host, port });
  let headers = {};
  async function etcd(path: string, body: object, host = HOST): Promise<Answer> {
    const socket = await dial(host, 2379);
    const place = { path: `/v3/${path}`, method: 'POST', headers, createConnection: () => socket };
    const [answer] = await once(request(place).end(JSON.stringify(body)), 'response');
    return (await json(answer)) as Answer;
  }
  const add = (address: string, host = HOST): Promise<Answer> =>
    etcd('cluster/member/add', { peerURLs: [`http://${address}:2480`], isLearner: true }, host);
  return {
    member,
    etcd,
    add,
    useRedis: async (): Promise<void> =>
      expect(await redisCall(() => ['SET', 'k', 'v'])(() => dial(LOOPBACK, 6379))).toBe(SERVED),
    /** Returns the refusal, if any. */
    async tryToAdd(address: string, host = HOST): Promise<string | undefined> {
      const { member: added, message } = await add(address, host);
      if (added !== undefined) await etcd('cluster/member/remove', { ID: added.ID }, host);
      return message;
    },
    async becomeRoot(): Promise<void> {
      const root = { name: 'root', password: 'p' };
      await etcd('auth/user/add', root);
      await etcd('auth/user/grant', { user: 'root', role: 'root' });
      await etcd('auth/enable', {});
      headers = { authorization: (await etcd('auth/authenticate', root)).token! };
    },
    reconfig(port: number, host = HOST) {
      const line = Buffer.from(`server.9=${OTHER_HOST}:${port}:3888:observer;2182`);
      const sent = [Buffer.from([0, 0, 0, line.length]), line, Buffer.alloc(16, 0xff)];
      return zookeeperCall(RECONFIG, () => Buffer.concat(sent))(() => dial(host, 2181));
    },
  };
}

describe.runIf(hasMachines)('a client of another machine', () => {
  it("chooses a member's address only until there is data that it may not read", async () => {
    const { member, etcd, add, tryToAdd, useRedis, reconfig } = await start();
    const { ID } = (await add(OTHER_HOST)).member!;
    await useRedis();
    const moved = { ID, peerURLs: [`http://${OTHER_HOST}:2481`] };
    expect((await etcd('cluster/member/update', moved)).message).toEqual(REFUSED);
    expect((await etcd('cluster/member/update', moved, LOOPBACK)).message).toBeUndefined();
    expect((await etcd('cluster/member/remove', { ID })).message).toBeUndefined();
    expect(await tryToAdd(OTHER_HOST)).toEqual(REFUSED);
    expect(await tryToAdd(OTHER_HOST, LOOPBACK)).toBeUndefined();

    expect(await reconfig(2888)).toBe(NO_AUTH);
    expect(await reconfig(2888, LOOPBACK)).toBe(SERVED);
    expect(await reconfig(2889)).toBe(NO_AUTH);
    await member.printed('would receive the data of redis');
  });

  it('adds a member if Redis serves it too', async () => {
    const open = ['--listen-redis=0.0.0.0:6379', '--redis-protected-mode=no'];
    const { tryToAdd, useRedis, reconfig } = await start(...open);
    await useRedis();
    expect(await tryToAdd(OTHER_HOST)).toBeUndefined();
    expect(await reconfig(2888)).toBe(SERVED);
  });

  it('adds a member that needs a peer certificate', async () => {
    const authority = new TestAuthority();
    onTestFinished(() => authority.remove());
    const { cert, key } = await authority.issueLocal('n1');
    const { etcd, useRedis } = await start(
      ...[`--peer-cert-file=${cert}`, `--peer-key-file=${key}`],
      `--peer-trusted-ca-file=${authority.ca}`,
    );
    await useRedis();
    const learner = { peerURLs: [`https://${OTHER_HOST}:2480`], isLearner: true };
    expect(await etcd('cluster/member/add', learner)).toHaveProperty('member');
  });

  it('as the root of a cluster that uses only etcd, adds a member', async () => {
    const { tryToAdd, becomeRoot } = await start();
    await becomeRoot();
    expect(await tryToAdd(OTHER_HOST)).toBeUndefined();
  });

  it("reconfigures until etcd's loopback port has stored data", async () => {
    const { etcd, reconfig } = await start(`--listen-etcd=${LOOPBACK}:2379`);
    expect(await reconfig(2888)).toBe(SERVED);
    await etcd('kv/put', { key: btoa('k') }, LOOPBACK);
    expect(await reconfig(2889)).toBe(NO_AUTH);
  });

  it.each([
    [[], REFUSED, REFUSED],
    [[`--listen-peer=${LOOPBACK}:2380`], undefined, REFUSED],
    [[`--listen-peer=${HOST}:2380`], undefined, undefined],
  ])("as etcd's root, adds a member that could join with %j", async (flags, near, far) => {
    const { tryToAdd, useRedis, becomeRoot } = await start(...flags);
    await useRedis();
    await becomeRoot();
    expect([await tryToAdd(LOOPBACK), await tryToAdd(OTHER_HOST)]).toEqual([near, far]);
  });
});
