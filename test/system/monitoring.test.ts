// @module-tag release

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { TestAuthority } from '../support/certificates.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import { temporaryDirectory } from '../support/directories.ts';
import { DASHBOARD_QUERIES, RULE_TESTS_FILE, RULES } from '../support/monitoring-files.ts';
import { closedAddress, closedObserver } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { isLong } from '../support/rounds.ts';
import { until } from '../support/until.ts';
import { ZooKeeper } from '../support/zookeeper.ts';

const root = temporaryDirectory(afterAll, 'lockstep-test-');
const zooCfg = join(root, 'zoo.cfg');
writeFileSync(zooCfg, 'reconfigEnabled=true\nskipACL=yes\n');

const get = (member: Member, path: string, headers = {}) =>
  fetch(`http://127.0.0.1:${member.ports.admin}${path}`, { headers });
const view = async (member: Member) => (await get(member, '/api/cluster')).json();
const post = (port: number, path: string, body: object) =>
  fetch(`http://127.0.0.1:${port}${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
const logged = (member: Member, text: string | RegExp) =>
  until(
    async () =>
      typeof text === 'string' ? member.output.includes(text) : text.test(member.output),
    60_000,
    () => `no ${text} in ${member.output}`,
  );
const atNewestLevel = (member: Member) =>
  until(async () => ((await member.status())?.self.featureLevel ?? 0) >= 3, 60_000);

async function reconfig(member: Member, joining: string) {
  const zookeeper = await ZooKeeper.attach(member.ports.zookeeper);
  const parts = [Buffer.from([0, 0, 0, joining.length]), Buffer.from(joining)];
  const { error } = await zookeeper.call(16, Buffer.concat([...parts, Buffer.alloc(16, 0xff)]));
  zookeeper.close();
  return error;
}

const DELAY = "return redis.call('LOCK', 'DELAY', 'job:', '500')";

describe('three members', () => {
  let cluster: Cluster;
  let first: Member;
  let startMs: number;
  beforeAll(async () => {
    const began = performance.now();
    // A busy machine must not cause an election, which would rightly be a warning.
    cluster = await Cluster.start(3, ['--zoo-cfg', zooCfg, '--election-timeout', '3s']);
    first = cluster.members[0]!;
    await atNewestLevel(first);
    startMs = performance.now() - began;
  });
  afterAll(() => cluster?.stop());

  it('start without a needless warning, and log the leader by name with a full timestamp', async () => {
    // On an overloaded machine the members do start far apart. And with this election timeout, the
    // first election can take longer than members keep their clients waiting.
    const isNeedless = (line: string) =>
      line.endsWith('Accepting clients after 5 s, although this member has no quorum.')
        ? startMs < 5000
        : !/Alarm|Quorum lost/.test(line);
    for (const member of cluster.members) {
      await logged(member, /^\d{4}-\d\d-\d\dT[\d:.]{12}Z info n\d is the leader in term \d+/m);
      const warnings = member.output.match(/Z (warn|error) .*/g) ?? [];
      expect(warnings.filter(isNeedless), warnings.join('\n')).toEqual([]);
    }
  });

  it('count the requests, clients and leases of each protocol', async () => {
    const [redis, subscriber] = [
      await Redis.open(first.ports.redis),
      await Redis.open(first.ports.redis),
    ];
    const zookeeper = await ZooKeeper.attach(first.ports.zookeeper);
    onTestFinished(() => void [redis, subscriber, zookeeper].map((client) => client.close()));
    await subscriber.call('SUBSCRIBE', 'news');
    await redis.call('LOCK', 'ACQUIRE', 'a', 'me', 'SESSION');
    await zookeeper.children('/');
    await post(first.ports.etcd, '/v3/lease/grant', { TTL: 600 });
    await post(first.ports.etcd, '/v3/lease/grant', { TTL: 1 });
    const expected = [
      'lockstep_requests_total{protocol="etcd"} 2',
      'lockstep_requests_total{protocol="redis"} 2',
      'lockstep_request_duration_seconds_count{protocol="etcd"} 2',
      'lockstep_request_duration_seconds_count{protocol="redis"} 2',
      'lockstep_connections{protocol="redis"} 2',
      'lockstep_connections{protocol="zookeeper"} 1',
      'lockstep_watches{protocol="redis"} 1',
      'lockstep_lease_expiries_total{protocol="etcd"} 1',
      ...['etcd', 'zookeeper', 'redis'].map((name) => `lockstep_leases{protocol="${name}"} 1`),
    ];
    const scrape = async () => (await get(first, '/metrics')).text();
    const missing = async () => {
      const lines = (await scrape()).split('\n');
      return expected.filter((line) => !lines.includes(line));
    };
    await expect.poll(missing, { timeout: 60_000, interval: 500 }).toEqual([]);
    expect(await scrape()).toMatch(/^lockstep_requests_total\{protocol="zookeeper"\} [1-9]/m);
    await until(async () => {
      await redis.call('GET', 'a');
      return (await view(cluster.members[1]!)).traffic.redis?.p50Ms > 0;
    }, 60_000);
  });

  it('serve every metric that the dashboard and the alert rules use, all documented', async () => {
    const text = await (await get(first, '/metrics')).text();
    const served = [...text.matchAll(/^# TYPE (\S+)/gm)].map(([, name]) => name);
    const queries = [...DASHBOARD_QUERIES, ...RULES.map(({ expr }) => expr)].join(' ');
    const used = queries.match(/\b(lockstep|etcd|process)_\w+/g)!;
    expect(used.length).toBeGreaterThan(40);
    expect(used.filter((name) => !served.includes(name.replace(/_bucket$/, '')))).toEqual([]);
    const page = readFileSync(new URL('../../docs/reference/metrics.md', import.meta.url), 'utf8');
    const own = served.filter((name) => name.startsWith('lockstep_'));
    expect(own.filter((name) => !page.includes(`\`${name}\``))).toEqual([]);
    const tests = readFileSync(RULE_TESTS_FILE, 'utf8');
    expect(RULES.filter(({ alert }) => !tests.includes(`alertname: ${alert}\n`))).toEqual([]);
  });

  it("audit Redis clients' acts, also in scripts and MULTI, without passwords", async () => {
    const redis = await Redis.open(first.ports.redis);
    await redis.call('ACL', 'SETUSER', 'ada', 'on', '>SECRET', '+@all', '~*');
    await redis.call('AUTH', 'ada', 'SECRET');
    const name = 'job\n    at forged';
    await redis.call('SET', name, 'me', 'NX', 'PX', 60_000);
    await redis.call('EVAL', "return redis.call('LOCK', 'FORCE', KEYS[1])", 1, name);
    await redis.call('EVAL', 'redis.log(redis.LOG_WARNING, ARGV[1])', 0, name);
    expect(await redis.call('EVAL', DELAY, 0)).toBe('OK');
    await Promise.all(
      redis.pipeline([['MULTI'], ['CONFIG', 'SET', 'lock-barging', 'yes'], ['EXEC']]),
    );
    redis.close();
    const by = 'by redis user "ada" at 127.0.0.1;';
    await logged(first, `Audit: set Redis configuration "lock-barging=yes" ${by}`);
    expect(first.output).toContain('Audit: set Redis user "ada" by redis client at 127.0.0.1;');
    expect(first.output).toMatch(
      /Audit: release lock "redis job\\n {4}at forged.*" by redis user "ada"/,
    );
    expect(first.output).toMatch(/Audit: set option "redis-lock-delay=500:job:" by redis user/);
    expect(first.output).not.toMatch(/SECRET|^ +at forged/m);
    expect(cluster.members[1]!.output).not.toContain('Audit');
  });

  it('audit changes through etcd and ZooKeeper, and all log the new membership', async () => {
    expect(await reconfig(first, await closedObserver())).toBe(0);
    await logged(first, /Audit: add learner "127.0.0.1:\d+" by zookeeper client at 127.0.0.1;/);
    const { members } = await (await post(first.ports.etcd, '/v3/cluster/member/list', {})).json();
    const { ID } = members.find(({ isLearner }) => isLearner);
    expect((await post(first.ports.etcd, '/v3/cluster/member/remove', { ID })).status).toBe(200);
    await (await post(first.ports.etcd, '/v3/maintenance/snapshot', {})).text();
    await logged(first, 'Audit: download snapshot by etcd client at 127.0.0.1;');
    expect(first.output).toMatch(/Audit: remove member ".+" by etcd client at 127.0.0.1;/);
    for (const member of cluster.members) {
      await logged(member, 'Membership changed. Voters: n1, n2, n3. Learners: none.');
    }
  });

  it('transfer leadership through a follower', async () => {
    const [leader, follower] = [await cluster.leader(), await cluster.follower()];
    const heir = cluster.members.find((one) => one !== leader && one !== follower)!;
    const body = { action: 'transfer-leader', member: (await heir.status())!.self.id };
    expect((await post(follower.ports.admin, '/members', body)).status).toBe(200);
    await logged(
      leader,
      new RegExp(`${heir.name} is the leader in term \\d+, after ${leader.name}`),
    );
  });

  it('leave a survivor that says what it has and what to do', async () => {
    await Promise.all(cluster.members.slice(1).map((member) => member.stop()));
    await until(async () => !(await view(first)).quorum, 60_000);
    await logged(first, /warn Quorum lost\. The log of n1 ends at term \d+, index \d+\./);
    await until(async () => (await first.status())!.self.role !== 'leader', 60_000);
    const { lastTerm, lastIndex } = (await first.status())!.self;
    await logged(first, `The log of n1 ends at term ${lastTerm}, index ${lastIndex}.`);
    const [alarm, ...others] = (await view(first)).alarms;
    expect(alarm).toMatchObject({ id: 'no-quorum', remedy: expect.stringContaining('n2, n3') });
    expect(others.map(({ id }) => id)).toEqual(['member-down', 'member-down']);
  });
});

it('with an admin token, local clients of the other ports cannot administer', async () => {
  const token = 'correct horse battery staple';
  const env = () => ({ LOCKSTEP_ADMIN_TOKEN: token });
  const cluster = await Cluster.start(1, ['--zoo-cfg', zooCfg], { env });
  onTestFinished(() => cluster.stop());
  const member = cluster.members[0]!;
  await atNewestLevel(member);
  expect((await get(member, '/snapshot')).status).toBe(401);
  expect((await get(member, '/api/cluster', { authorization: `Bearer ${token}` })).status).toBe(
    200,
  );
  const add = { peerURLs: [`http://${await closedAddress()}`], isLearner: true };
  expect((await post(member.ports.etcd, '/v3/cluster/member/add', add)).status).toBe(403);
  expect((await post(member.ports.etcd, '/v3/kv/put', { key: 'YQ==' })).status).toBe(200);
  expect(await reconfig(member, await closedObserver())).toBe(-102);
  const redis = await Redis.open(member.ports.redis);
  const library = `#!lua name=l\nredis.register_function('f', function() ${DELAY} end)`;
  await redis.call('FUNCTION', 'LOAD', library);
  const attempts = [
    await redis.call('LOCK', 'DELAY', 'job:', 500),
    await redis.call('EVAL', DELAY, 0),
    await redis.call('FCALL', 'f', 0),
    await redis.call('GUARD', 'HIGH', 'resource', 1, 'EVAL', DELAY, 0),
    (await Promise.all(redis.pipeline([['MULTI'], ['EVAL', DELAY, 0], ['EXEC']]))).at(-1),
  ];
  expect(attempts.map(String)).toEqual(Array(5).fill(expect.stringContaining('NOPERM')));
  expect(await redis.call('EVAL', "return redis.call('SET', 'a', 'b')", 0)).toBe('OK');
  expect(await redis.call('CONFIG', 'GET', 'lock-delay')).toEqual(['lock-delay', '']);
  redis.close();
  expect(member.output).not.toContain(token);
});

it.runIf(isLong)('a wrong peer certificate raises an alarm on both sides', async () => {
  const [ours, other] = [new TestAuthority(), new TestAuthority()];
  onTestFinished(() => void [ours, other].map((authority) => authority.remove()));
  const flags = ({ cert, key }) => ['--peer-cert-file', cert, '--peer-key-file', key];
  const trusted = ['--peer-trusted-ca-file', ours.ca];
  const cluster = await Cluster.start(3, [...flags(await ours.issueLocal('member')), ...trusted]);
  onTestFinished(() => cluster.stop());
  const [first, , third] = cluster.members;
  await third.stop();
  (third.args as string[]).push(...flags(await other.issueLocal('member')));
  third.start();
  await logged(first, /Alarm peer-certificate: n\d refuses the peer certificate of n3: /);
  await logged(third, /Alarm peer-certificate: .* probably refuses the certificate of n3/);
});
