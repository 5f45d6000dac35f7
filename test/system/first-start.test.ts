// @module-tag release

// A member that has no data yet must not answer from its empty state.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { describe, expect, it, onTestFinished } from 'vitest';
import { AUTH, HEALTH, MAINTENANCE, WATCH } from '../../packages/adapter-etcd/src/wire/api.ts';
import { operatorAt } from '../support/bridge-operator.ts';
import { BIN, Member } from '../support/cluster.ts';
import { temporaryDirectory } from '../support/directories.ts';
import { Etcd, Watch } from '../support/etcd.ts';
import { freePorts } from '../support/ports.ts';
import { previousBuild, RELEASES } from '../support/previous-build.ts';
import { Redis } from '../support/redis.ts';
import { until } from '../support/until.ts';

/** Three initial members, none of them started. */
async function initialMembers() {
  const directory = temporaryDirectory(onTestFinished, 'lockstep-first-');
  const free = await freePorts(15);
  const initial = [0, 1, 2].map((i) => `n${i + 1}=127.0.0.1:${free[i * 5]}`).join();
  const members = [0, 1, 2].map((i) => {
    const [peer, etcd, zookeeper, redis, admin] = free.slice(i * 5);
    const ports = { peer, etcd, zookeeper, redis, admin };
    const name = `n${i + 1}`;
    return new Member(name, ports, [
      ...['--name', name, '--data-dir', join(directory, name), '--initial-cluster', initial],
      ...Object.entries(ports).flatMap(([port, n]) => [`--listen-${port}`, `127.0.0.1:${n}`]),
      ...['--request-timeout', '60s'],
    ]);
  });
  for (const member of members) member.main = BIN;
  onTestFinished(async () => {
    await Promise.all(members.map((member) => member.stop()));
  });
  return members;
}

const prints = (member: Member, text: string) =>
  until(
    () => member.output.includes(text),
    120_000,
    () => member.output,
  );

async function started(member: Member) {
  member.output = '';
  member.start();
  await prints(member, `${member.name} started`);
}

/** The port opens when the member has caught up, or has waited for a quorum in vain. */
async function redisAt(member: Member) {
  await until(() => /is ready|Accepting clients/.test(member.output), 120_000);
  const redis = await Redis.open(member.ports.redis);
  onTestFinished(() => redis.close());
  return redis;
}

function etcdAt({ ports }: Member) {
  const etcd = new Etcd(ports.etcd);
  onTestFinished(() => etcd.close());
  return etcd;
}

const levelOf = async (member: Member) => (await member.status())?.self.featureLevel;
const previous = previousBuild();

describe('a new cluster', () => {
  it('serves its first request at the newest level, and refuses an older member by name', async () => {
    const [n1, n2, n3] = await initialMembers();
    await started(n1);
    const early = await redisAt(n1);
    const replies = early.pipeline([
      ['HSET', 'hash', 'needs', 'level 2'],
      ['SET', 'job', 'me', 'NX', 'PX', 600_000],
    ]);
    n2.start();
    expect(await Promise.all(replies)).toEqual([1, 'OK']);
    expect(await levelOf(n1)).toBe(FEATURE_LEVEL);
    const locks = [BIN, 'locks', '--admin', `127.0.0.1:${n1.ports.admin}`];
    expect(execFileSync(process.execPath, locks, { encoding: 'utf8' })).toMatch(/job.*me/);

    if (previous.main === undefined) return;
    n3.main = previous.main;
    n3.start();
    await prints(
      n3,
      `n3 supports feature level ${RELEASES.at(-1)!.featureLevel}, the cluster is at ${FEATURE_LEVEL}: upgrade it`,
    );
    const { alarm, doctor } = operatorAt(n1);
    const cause = `n3 supports feature level ${RELEASES.at(-1)!.featureLevel}, the cluster is at`;
    await until(async () => (await alarm('member-down'))?.reason.includes(cause) === true, 30_000);
    expect((await doctor())('member-down')).toMatchObject([
      { member: 'n3', reason: expect.stringContaining(cause), remedy: 'Upgrade it.' },
    ]);
    await n3.stop('SIGTERM');
    n3.main = BIN;
    await started(n3);
    expect((await etcdAt(n3).call(MAINTENANCE.status)).header!.revision).toBeGreaterThan(1);
    expect(await (await redisAt(n3)).call('GET', 'job')).toBe('me');
  });
});

it('a member that starts late applies the data and the users before it answers', async () => {
  const [n1, n2, n3] = await initialMembers();
  for (const member of [n1, n2]) member.start();
  await until(async () => (await levelOf(n1)) === FEATURE_LEVEL, 60_000);
  const etcd = etcdAt(n1);
  await etcd.put('secret', 'text');
  await etcd.call(AUTH.roleAdd, { name: 'root' });
  await etcd.call(AUTH.userAdd, { name: 'root', options: { noPassword: true } });
  await etcd.call(AUTH.userGrantRole, { user: 'root', role: 'root' });
  const redis = await redisAt(n1);
  await redis.call('SET', 'secret', 'text');
  const { revision } = (await etcd.call(MAINTENANCE.status)).header!;
  await redis.call('ACL', 'SETUSER', 'ops', 'on', '>password', '+@all');
  await redis.call('AUTH', 'ops', 'password');
  await etcd.call(AUTH.enable);
  expect(await redis.call('ACL', 'SETUSER', 'default', 'resetpass', '>password')).toBe('OK');

  for (const member of [n1, n2]) member.signal('SIGSTOP');
  await started(n3);
  const [late, lateRedis] = [etcdAt(n3), await redisAt(n3)];
  expect(String(await lateRedis.call('PING'))).toContain('MASTERDOWN');
  const key = Buffer.from('secret');
  const watch = new Watch(
    late.stream(WATCH.watch, () => undefined),
    { key, startRevision: 1 },
  );
  const answers = Promise.all([
    late.call(MAINTENANCE.status).then(({ header }) => header!.revision >= revision, String),
    late.range({ key }).then(({ kvs }) => kvs, String),
    late.range({ key, serializable: true }).then(({ kvs }) => kvs, String),
    lateRedis.call('GET', 'secret').then(String),
    fetch(`http://127.0.0.1:${n3.ports.etcd}/v3/watch`, {
      method: 'POST',
      body: JSON.stringify({ create_request: { key: key.toString('base64') } }),
    }).then(async ({ body }) => Buffer.from((await body!.getReader().read()).value!).toString()),
  ]);
  // The requests have arrived once the member has answered one that was sent after them.
  await late.call(HEALTH.check);
  for (const member of [n1, n2]) member.signal('SIGCONT');

  const anonymous = expect.stringContaining('user name is empty');
  expect(await answers).toEqual([
    expect.toBeOneOf([true, anonymous]),
    anonymous,
    anonymous,
    expect.stringContaining('NOAUTH'),
    anonymous,
  ]);
  await until(() => watch.responses.length > 0, 60_000);
  expect([watch.canceled?.cancelReason, watch.events]).toEqual([anonymous, 0]);
});
