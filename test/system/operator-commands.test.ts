// @module-tag release

// An operator's commands against one real cluster. The last tests break it, so the order matters.

import { once } from 'node:events';
import { copyFileSync, existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { stripVTControlCharacters } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { lockstep, lockstepJson } from '../../apps/lockstep/test/run-command.ts';
import { TestAuthority } from '../support/certificates.ts';
import { Cluster, MAIN } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { freePorts } from '../support/ports.ts';
import { memberEnvironment, spawnTied } from '../support/processes.ts';
import { Redis } from '../support/redis.ts';
import { isLong } from '../support/rounds.ts';
import { shownOutput } from '../support/shown-output.ts';

const PAGE = new URL('../../docs/operations/troubleshooting.md', import.meta.url);
const [authority, foreign] = [new TestAuthority(), new TestAuthority()];
const fileOf = (name: string) => join(authority.directory, name);
const eventually = (check: () => unknown) => vi.waitFor(check, { timeout: 60_000, interval: 250 });
let cluster: Cluster;
let redis: Redis;

beforeAll(async () => {
  for (const name of ['n1', 'n2', 'n3']) await authority.issueLocal(name);
  cluster = await Cluster.start(3, ['--peer-trusted-ca-file', authority.ca], {
    env: (name) => ({
      LOCKSTEP_PEER_CERT_FILE: fileOf(`${name}.pem`),
      LOCKSTEP_PEER_KEY_FILE: fileOf(`${name}-key.pem`),
    }),
  });
  redis = await Redis.open(cluster.members[0]!.ports.redis);
  vi.stubEnv('LOCKSTEP_ADMIN', `127.0.0.1:${cluster.members[0]!.ports.admin}`);
});
afterAll(async () => {
  vi.unstubAllEnvs();
  redis?.close();
  await cluster?.stop();
  authority.remove();
  foreign.remove();
});

function start(...words: string[]) {
  const child = spawnTied(process.execPath, [MAIN, ...words]);
  const running = { child, out: '', err: '', closed: once(child, 'close') };
  child.stdout!.setEncoding('latin1').on('data', (text) => {
    running.out += text;
  });
  child.stderr!.on('data', (text) => {
    running.err += text;
  });
  return running;
}

const findings = async () => (await lockstepJson('doctor')).findings;

it('doctor finds nothing in a healthy cluster', () =>
  eventually(async () => {
    const { out, code } = await lockstep('doctor');
    expect([out, code]).toEqual(['Checked n1, n2, n3: no problems found.\n', 0]);
    expect(out).toContain(shownOutput(PAGE, 'Checked'));
  }));

// Other events of the cluster can come between these lines.
async function expectHistoryAsShown(): Promise<void> {
  const page = new URL('../../docs/operations/history.md', import.meta.url);
  const linesOf = (text: string) => text.replace(/\d[\d.]*/g, '0').match(/.* nightly .*/g);
  const { out } = await lockstep('history', 'nightly', '--lost');
  expect(linesOf(stripVTControlCharacters(out))).toEqual(linesOf(shownOutput(page, ' nightly ')));
}

it('history prints an expired hold as the manual shows it', async () => {
  await redis.call('LOCK', 'ACQUIRE', 'nightly', 'worker-7', 'PX', '500');
  await eventually(expectHistoryAsShown);
});

describe('locks', () => {
  it('finds a stuck lock and frees it for its waiter', async () => {
    const watch = start('locks', 'jobs/', '--watch');
    await redis.call('SET', 'cache:1', 'v', 'PX', '600000');
    const token = await redis.call('LOCK', 'ACQUIRE', 'jobs/a', 'stuck\x1b[2J', 'PX', '600000');
    const waiter = await Redis.open(cluster.members[1]!.ports.redis);
    const granted = waiter.call('LOCK', 'ACQUIRE', 'jobs/a', 'next', 'PX', '600000', 'BLOCK', '0');
    await eventually(async () =>
      expect((await lockstep('inspect', 'jobs/a')).out).toMatch(/waits \(1\) │ next/),
    );
    await eventually(() => expect(watch.out).toContain('stuck\\u001b[2J'));

    expect((await lockstep('locks')).out).not.toContain('cache:1');
    expect((await lockstep('locks', '--all')).out).toContain('cache:1');
    expect((await lockstep('locks', 'other/')).out).toContain('no locks are held');
    const { locks } = await lockstepJson('locks');
    expect(locks).toMatchObject([
      { name: 'cache:1', door: 'redis' },
      { name: 'jobs/a', token },
    ]);

    await expect(lockstep('unlock', 'jobs/a')).rejects.toThrow('--force');
    await expect(lockstep('unlock', 'jobs/a', '--token', '999999')).rejects.toThrow(String(token));
    const words = ['unlock', 'jobs/a', '--token', String(token), '--reason', 'host is gone'];
    expect(await lockstepJson(...words)).toMatchObject({ released: { token } });
    expect(await granted).toBeGreaterThan(token as number);
    expect((await lockstep('inspect', 'jobs/a')).out).toMatch(/forced .*reason: host is gone/);
    expect((await lockstepJson('inspect', 'jobs/a')).locks[0].holders).toMatchObject([
      { owner: 'next' },
    ]);
    await eventually(() => expect(watch.out).toContain('next'));
    expect((await lockstep('unlock', 'jobs/a', '--force')).out).toContain('from next');
    watch.child.kill('SIGINT');
    waiter.close();
  });

  it('lock logs in as a user, and leases lists what holds a lock', async () => {
    await redis.call('ACL', 'SETUSER', 'cron', 'on', '>pw', '~cron:*', '+@all');
    const login = [
      '--redis',
      `127.0.0.1:${cluster.members[0]!.ports.redis}`,
      '--user',
      'cron',
      '--password',
      'pw',
    ];
    const refused = start('lock', ...login, 'other', 'true');
    expect(await refused.closed).toEqual([1, null]);
    expect(refused.err).toContain('NOPERM');

    const etcd = new Etcd(cluster.members[0]!.ports.etcd);
    const id = (await etcd.grant(600)).toString(16);
    etcd.close();
    expect((await lockstep('leases', '--protocol', 'etcd')).out).toMatch(
      new RegExp(`${id} .* etcd .* 10 min 0 s`),
    );
    expect((await lockstepJson('leases', '--protocol', 'zookeeper')).leases).toEqual([]);
  });
});

describe('keys', () => {
  it.each([
    ['etcd', 'app/a b&c=ü'],
    ['zookeeper', '/app a&c=ü'],
    ['redis', 'app:a b&c=ü'],
  ])('%s: put, get, del', async (protocol, key) => {
    const run = (...words: string[]) => lockstepJson(...words, '--protocol', protocol);
    const { revision } = await run('put', key, 'one');
    expect(await run('get', key)).toMatchObject({ value: { text: 'one' }, modRevision: revision });
    expect((await run('get', key.slice(0, 4), '--prefix')).keys).toMatchObject([{ key }]);
    await expect(run('put', key, 'two', '--if-revision', String(revision - 1))).rejects.toThrow();
    expect(await run('del', key)).toMatchObject({ changed: true });
    expect(await run('del', key)).toMatchObject({ changed: false });
  });

  it('pipes carry exact bytes, and watch replays from a revision', async () => {
    const put = start('put', 'blob', '--json');
    put.child.stdin!.end(Buffer.from([0xff, 0, 0x0a]));
    await put.closed;
    const { revision } = JSON.parse(put.out);
    const get = start('get', 'blob');
    await get.closed;
    expect(get.out).toBe('\xff\0\n');
    const watch = start('watch', 'blob', '--rev', String(revision));
    const deleted = await lockstepJson('del', 'blob');
    await eventually(() =>
      expect(watch.out).toBe(
        `${revision} put blob = base64:/wAK\n${deleted.revision} delete blob\n`,
      ),
    );
    watch.child.kill('SIGINT');
  });
});

describe('members', () => {
  it('removes a member that never started, by its name', async () => {
    const [port] = await freePorts(1);
    const added = await lockstepJson('member', 'add', 'n4', '--peer', `127.0.0.1:${port}`);
    expect(added.initialCluster).toContain(`n4=127.0.0.1:${port}`);
    await expect(lockstep('member', 'promote', 'n4')).rejects.toThrow('not caught up');
    const { members } = await lockstepJson('member', 'remove', 'n4', '--reason', 'wrong machine');
    expect(members.map(({ name }) => name)).toEqual(['n1', 'n2', 'n3']);
    await eventually(() => expect(cluster.members[0]!.output).toContain('wrong machine'));
  });

  it('transfers leadership', async () => {
    const { name } = await cluster.follower();
    expect((await lockstep('member', 'transfer-leader', name)).out).toBe(`${name} is the leader\n`);
    expect((await cluster.leader()).name).toBe(name);
  });
});

it('restores a snapshot with the settings of a configuration file', async () => {
  const [snapshot, config, dataDir] = ['backup', 'r1.yaml', 'r1'].map((name) =>
    join(cluster.directory, name),
  );
  writeFileSync(config!, `name: r1\ndata-dir: ${dataDir}\n`);
  const saved = start('snapshot', 'save', snapshot!, '-o', 'json');
  await saved.closed;
  expect(JSON.parse(saved.out)).toMatchObject({ format: 'lockstep' });
  const restored = start('snapshot', 'restore', snapshot!, '--config', config!, '-o', 'json');
  await restored.closed;
  expect(JSON.parse(restored.out)).toMatchObject({ name: 'r1', dataDir });
  expect(existsSync(join(dataDir!, 'identity.json'))).toBe(true);
});

describe('doctor diagnoses', () => {
  it('a full quota, and its command repairs it', async () => {
    await lockstep('put', 'big', 'x'.repeat(1_100_000));
    expect(await lockstepJson('option', 'quota-backend-bytes', '1MiB')).toMatchObject({
      value: 2 ** 20,
    });
    await eventually(async () =>
      expect(await findings()).toMatchObject([{ id: 'quota', level: 'error' }]),
    );
    const [{ command }] = await findings();
    await lockstep(...command.split(' ').slice(1));
    await eventually(async () => expect(await findings()).toEqual([]));
  });

  it("a member's wrong certificate", async () => {
    const third = cluster.members[2]!;
    await third.stop();
    const { cert, key } = await foreign.issueLocal('n3');
    copyFileSync(cert, fileOf('n3.pem'));
    copyFileSync(key, fileOf('n3-key.pem'));
    third.start();
    await eventually(async () =>
      expect(await findings()).toContainEqual(
        expect.objectContaining({ id: 'peer-certificate', member: 'n3' }),
      ),
    );
  });

  it('a lost quorum, which other commands name too', async () => {
    await Promise.all(cluster.members.slice(1).map((member) => member.stop()));
    await eventually(async () => {
      const { out, code } = await lockstep('doctor');
      expect(out).toMatch(/No quorum: n1 reaches 1 of 3.*\n.*Start or reconnect n2, n3/);
      expect(stripVTControlCharacters(out)).toContain(shownOutput(PAGE, 'No quorum'));
      expect(code).toBe(1);
    });
    await expect(lockstep('put', 'a', 'b')).rejects.toThrow(/^the cluster has no quorum: n1/);
  });
});

it.skipIf(!isLong)(
  'the tour refuses the late write, and the lock outlives the leader',
  async () => {
    let ports: number[];
    do ports = await freePorts(18);
    while (ports.some((port, i) => port !== ports[0]! + i));
    const words = ['demo', '--tour', '--base-port', String(ports[0])];
    const tour = spawnTied(process.execPath, [MAIN, ...words], { env: memberEnvironment() });
    const [out, err] = await Promise.all([text(tour.stdout!), text(tour.stderr!)]);
    expect(err).toBe('');
    expect(out).toContain(`http://127.0.0.1:${ports[4]}/`);
    const [, old, current] =
      /token (\d+): refused: Stale token \1 .* highest is (\d+)/.exec(out) ?? [];
    expect(out).toContain(`worker-2 still holds the lock with token ${current}.`);
    expect(out.match(/written by .*/g)).toEqual([
      `written by worker-1 with token ${old}`,
      ...Array(2).fill(`written by worker-2 with token ${current}`),
    ]);
  },
  300_000,
);
