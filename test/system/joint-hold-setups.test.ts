// @module-tag release
// @module-tag first

import { describe, expect, it, onTestFinished } from 'vitest';
import { AUTH, LEASE } from '../../packages/adapter-etcd/src/wire/api.ts';
import { Cluster, MAIN } from '../support/cluster.ts';
import type { Etcd } from '../support/etcd.ts';
import { accepts, Server } from '../support/launcher.ts';
import { redis as originalRedis } from '../support/originals.ts';
import { closedAddress, freePort } from '../support/ports.ts';
import { Relay, splice } from '../support/relay.ts';
import { testsWith } from '../support/tools.ts';
import { until } from '../support/until.ts';

import {
  acquire,
  command,
  HOLDERS,
  hold,
  isLinux,
  PORTS,
  PREVIOUS,
  Site,
  start,
  testTurns,
  useSite,
  type Variables,
  type World,
} from './joint-hold-site.ts';

const WORLDS: readonly World[] = [
  { what: 'no login', ways: PORTS, without: /library|ACQUIRE/ },
  { what: 'no login, and both addresses', ways: ['both'] },
  {
    what: 'a Redis password',
    ways: ['redis', 'both'],
    flags: ['--redis-password', 'sesame'],
    login: async () => ({ LOCKSTEP_REDIS_PASSWORD: 'sesame' }),
    without: /at the etcd port/,
  },
  { what: 'a tenant', ways: PORTS, login: (site) => site.addTenant('pay'), without: /service/ },
  {
    what: 'a tenant with a database',
    ways: PORTS,
    login: (site) => site.addTenant('pay', '--redis-database', '3'),
    without: /service/,
  },
  {
    what: 'a bridge',
    ways: PORTS,
    login: (site) => site.admin('bridge', 'add', 'pay/*').then(() => ({})),
  },
  {
    what: 'a member that restarts',
    ways: PORTS,
    // Their connections or holds end with the test's clients.
    without: /library|ACQUIRE|release's elect/,
    async meanwhile(site) {
      await site.member.stop();
      site.member.start();
      await site.cluster.allHealthy();
      await site.connect();
    },
  },
];

describe.runIf(isLinux).each(WORLDS)('with $what', testTurns);

it.runIf(isLinux).each(PORTS)(
  'keeps a hold and its waiter at %s ports through a failover',
  async (way) => {
    const site = new Site();
    onTestFinished(() => site.stop());
    site.cluster = await Cluster.start(3);
    const leader = await site.cluster.leader();
    site.member = await site.cluster.follower();
    await site.connect();
    const [variable] = Object.keys(site.at(way));
    const addresses = [leader, site.member].map(({ ports }) => `127.0.0.1:${ports[way]}`);
    const elect = () => hold('elect', 'failover', { [variable!]: addresses.join(',') });
    const first = elect();
    const token = await first.token();
    const { waiter } = await site.queued('failover', elect);
    await leader.stop();
    leader.start();
    await site.cluster.allHealthy();
    expect([await site.redis.call('FENCE', 'failover'), waiter.stdout]).toEqual([token, '']);
    first.child.stdin!.end();
    expect(await first.exit).toBe(0);
    expect(await waiter.token()).toBeGreaterThan(token);
    expect(new Set(await site.cluster.stateHashes()).size).toBe(1);
  },
);

async function expectRefusal(words: string[], variables: Variables, cause: RegExp) {
  const run = start([...words, 'echo', 'ran'], variables);
  expect([await run.exit, run.stdout]).toEqual([1, '']);
  expect(run.stderr).toMatch(cause);
}

describe.runIf(isLinux).each(PORTS)('at the %s port, the command refuses to run', (way) => {
  async function ownSite(flags: string[], main?: string) {
    const site = new Site();
    onTestFinished(() => site.stop());
    await site.start(flags, main);
    return site;
  }

  it.runIf(testsWith('redis-server'))('while the member forwards to the old Redis', async () => {
    const site = await ownSite([]);
    const port = await freePort();
    const old = new Server(originalRedis({ port })).start();
    onTestFinished(() => old.stop());
    await until(() => accepts(port), 30_000);
    const words = ['import', 'redis', `127.0.0.1:${port}`, '--forward'];
    const forward = start(words, { ...site.at('redis'), LOCKSTEP_ADMIN: site.address('admin') });
    expect(await forward.exit, forward.stderr).toBe(0);
    await expectRefusal(['lock', 'nightly'], site.at(way), /forwards to another/);
  });

  it.runIf(PREVIOUS).each([
    ['at a member of the last release', [], PREVIOUS],
    ['while the cluster holds the last level', ['--max-feature-level', '11'], undefined],
  ])('%s, unless a flag names one lock', async (_, flags, main) => {
    const site = await ownSite(flags, main);
    await expectRefusal(['elect', 'job'], site.at(way), /feature level 12.*--endpoints.*--redis/);
    const flag = way === 'etcd' ? '--endpoints' : '--redis';
    expect(await start(['lock', flag, site.address(way), 'job', 'true'], {}).exit).toBe(0);
  });

  it('if only the other protocol has a login', async () => {
    const site = await ownSite(way === 'etcd' ? ['--redis-password', 'sesame'] : []);
    if (way === 'redis') await enableEtcdLogin(site.etcd);
    await expectRefusal(['lock', 'job'], site.at(way), /keys need a login of their own/);
  });
});

async function enableEtcdLogin(etcd: Etcd) {
  await etcd.call(AUTH.userAdd, { name: 'root', password: 'sesame' });
  await etcd.call(AUTH.userGrantRole, { user: 'root', role: 'root' });
  await etcd.call(AUTH.enable, {});
}

describe.runIf(isLinux).each(PORTS)('a hold through the %s port', (way) => {
  const site = useSite();
  const isFree = async (name: string) =>
    expect([await site.redis.call('EXISTS', name), await site.claims(name)]).toEqual([0, 0]);

  it('is one hold for `locks`, `history` and `doctor`, and is a waiter before that', async () => {
    const rows = async () =>
      (await site.member.locks()).locks.filter(({ name, token }) => name === 'one' && token !== 0);
    const before = await site.client.lock('one', { ttl: 120_000 });
    const { waiter: run } = await site.queued('one', () => hold('lock', 'one', site.at(way)));
    expect(await rows()).toMatchObject([{ door: 'etcd', token: before.token }]);
    expect(await site.admin('inspect', 'one')).not.toContain('lockstep del');
    await before.release();
    const token = await run.token();
    expect(await rows()).toMatchObject([{ door: 'redis', token }]);
    const doctor = start(['doctor'], { LOCKSTEP_ADMIN: site.address('admin') });
    await doctor.exit;
    expect(doctor.stdout).not.toContain("'one'");
    run.child.stdin!.end();
    await run.exit;
    const { holds } = JSON.parse(await site.admin('history', 'one', '--json'));
    expect(holds).toMatchObject([
      { token: before.token, end: { kind: 'released' } },
      { token, end: { kind: 'released' } },
    ]);
  });

  it('shows its own client as the holder after a wait, and not the one that released', async () => {
    const before = await acquire(site, 'author');
    const { waiter } = await site.queued('author', () => hold('lock', 'author', site.at(way)));
    await site.redis.call('CLIENT', 'SETNAME', 'releaser');
    await site.redis.call('DEL', 'author');
    expect(await waiter.token()).toBeGreaterThan(before.token);
    const { locks } = JSON.parse(await site.admin('inspect', 'author', '--json'));
    const { client } = locks.flatMap(({ holders }: { holders: object[] }) => holders)[0];
    expect(client.protocol).toBe(way);
    expect(client.name).not.toBe('releaser');
  });

  it.each<[string, (name: string, token: number) => Promise<unknown>]>([
    ['DEL', (name) => site.redis.call('DEL', name)],
    ['FLUSHALL', () => site.redis.call('FLUSHALL')],
    [
      'a deletion in etcd',
      async (name) => site.client.delete((await site.client.list(`${name}/`))[0]!.key),
    ],
    ['`unlock`', (name, token) => site.admin('unlock', '--token', `${token}`, name)],
  ])('ends in both protocols at once by %s', async (what, end) => {
    const run = hold('lock', what, site.at(way), MAIN, '10s');
    await end(what, await run.token());
    await isFree(what);
    expect(await run.exit).toBe(76);
  });

  it('passes from a killed holder to a waiter when its time is over', async () => {
    const dead = hold('elect', 'killed', site.at(way), MAIN, '5s');
    const token = await dead.token();
    const { waiter } = await site.queued('killed', () => hold('elect', 'killed', site.at(way)));
    dead.child.kill('SIGKILL');
    expect(await waiter.token()).toBeGreaterThan(token);
    expect(await site.claims('killed')).toBe(1);
  });

  it('shows its value to observers, and steps down on request', async () => {
    const run = hold('elect --once --value é', 'leader', site.at(way));
    const token = await run.token();
    expect(await site.client.requestStepDown('leader')).toEqual({ value: 'é', token });
    expect(await run.exit).toBe(76);
    await isFree('leader');
  });

  it('does not wait for a nested lock, and does not hold up the lock above it', async () => {
    await hold('lock', 'outer/inner', site.at(way)).token();
    await (await site.client.lock('outer', { wait: 0 })).release();
    expect(await start(['lock', '--wait', '1ms', 'outer', 'true'], site.at(way)).exit).toBe(0);
  });

  it.each(['a library', 'SET NX'])(
    'leaves nothing when --wait runs out behind %s',
    async (other) => {
      const held = await HOLDERS[other]!(site, other);
      expect(await start(['lock', '--wait', '300ms', other, 'true'], site.at(way)).exit).toBe(75);
      await held.release();
      await isFree(other);
    },
  );

  it.each([
    ['deploy', 'version'],
    ['reports', '20270108'],
    ['traces', '694d77aa9e38260f-1'],
  ])('names the etcd key %s/%s, for which it would wait for ever', async (name, key) => {
    await site.client.put(`${name}/${key}`, '5');
    await expectRefusal(['elect', name], site.at(way), new RegExp(`${name}/${key}.* no lease`));
    expect(await site.redis.call('EXISTS', name)).toBe(0);
  });

  it('names a Redis key with data, also when that replaces the leader', async () => {
    const cause = /the redis key 'mailer' has data/;
    const leader = hold('elect', 'mailer', site.at(way), MAIN, '10s');
    await leader.token();
    const { waiter } = await site.queued('mailer', () => hold('elect', 'mailer', site.at(way)));
    await site.redis.call('SET', 'mailer', 'cursor=7');
    for (const run of [leader, waiter])
      expect([await run.exit, run.stderr]).toEqual([1, expect.stringMatching(cause)]);
    expect([waiter.stdout, await site.redis.call('GET', 'mailer')]).toEqual(['', 'cursor=7']);
  });

  it('takes only the lock that a flag names', async () => {
    const [flag, other] = way === 'etcd' ? ['--endpoints', 'SET NX'] : ['--redis', 'a library'];
    await HOLDERS[other]!(site, 'flagged');
    const words = ['lock', flag, site.address(way), 'flagged', 'true'];
    expect(await start(words, site.at('both')).exit).toBe(0);
  });

  it('works behind a proxy', async () => {
    const relay = await Relay.to(site.member.ports[way]);
    onTestFinished(() => relay.close());
    const [variable] = Object.keys(site.at(way));
    const token = await hold('lock', 'proxied', { [variable!]: relay.address }).token();
    expect((await site.client.leader('proxied'))?.token).toBe(token);
  });
});

describe.runIf(isLinux)('a name that the two protocols do not share', () => {
  const site = useSite();

  it("has the bridge's tokens if its etcd place is elsewhere", async () => {
    await site.admin('bridge', 'add', 'job', '--etcd', 'election/job');
    const first = await acquire(site, 'job');
    const { waiter: own } = await site.queued('job', () => command('lock', 'redis')(site, 'job'));
    const { waiter: last } = await site.queued('election/job', () =>
      site.client.lock('election/job'),
    );
    await first.release();
    const { token, release } = await own;
    expect(await site.client.tryLock('job')).toBeNull();
    await release();
    expect([first.token < token, token < (await last).token]).toEqual([true, true]);
    await expectRefusal(['lock', 'job'], site.at('etcd'), /belongs to the bridged lock 'job'/);
  });

  it('is refused where a bridge would be left out', async () => {
    await site.admin('bridge', 'add', 'far', '--redis', 'near');
    const advice =
      /belongs to the bridged lock 'far'. Ask at the etcd port: set LOCKSTEP_ENDPOINTS/;
    await expectRefusal(['lock', 'far'], site.at('redis'), advice);
    await expectRefusal(['lock', 'far/below'], site.at('etcd'), /the bridged lock 'far'/);
  });

  it.each(PORTS)('is not half held if its bridge is removed during a wait at %s', async (way) => {
    const name = `unbound-${way}`;
    await site.admin('bridge', 'add', name);
    const [own, other] = way === 'etcd' ? ['a library', 'SET NX'] : ['LOCK ACQUIRE', 'a library'];
    const first = await HOLDERS[own]!(site, name);
    const { waiter } = await site.queued(name, () => hold('lock', name, site.at(way)));
    await site.admin('bridge', 'remove', name);
    const second = await HOLDERS[other]!(site, name);
    await first.release();
    if (way === 'etcd') {
      expect([await waiter.exit, waiter.stdout]).toEqual([1, '']);
      expect(waiter.stderr).toContain('removed during the wait. Run the command again');
      return;
    }
    await expect.poll(() => site.client.list(`${name}/`), { timeout: 60_000 }).toHaveLength(2);
    await second.release();
    expect(await waiter.token()).toBeGreaterThan(second.token);
  });

  it.each([
    ['pay:job', 'redis', ['pay']],
    ['nightly', 'redis', ['shop', '--redis-database', '3']],
  ] as const)('is taken where the tenant owns it: %s', async (name, way, words) => {
    const login = await site.addTenant(...words);
    await hold('lock', name, { ...site.at(way), ...login }).token();
    expect(await site.client.leader(name)).toBeNull();
  });

  it('is reported while the command waits for a leased key that may be data', async () => {
    const lease = await site.etcd.grant(600);
    await site.etcd.put('web/10.0.0.7', 'up', undefined, lease);
    const run = hold('lock', 'web', site.at('redis'));
    await expect.poll(() => run.stderr).toContain("waiting for the etcd key 'web/10.0.0.7'");
    await site.etcd.revoke(lease);
    await run.token();
  });

  it("is found by `doctor` if etcd's own clients wait for data", async () => {
    await site.client.put('stock/books', '41');
    await site.etcd.call(LEASE.grant, { ID: 42n, TTL: 600 });
    await site.etcd.put('stock/2a', '', undefined, 42n);
    const doctor = start(['doctor'], { LOCKSTEP_ADMIN: site.address('admin') });
    await doctor.exit;
    expect(doctor.stdout).toMatch(/lock 'stock' wait for the key\s+'stock\/books'/);
  });
});

describe.runIf(isLinux)('--wait', () => {
  const site = useSite();
  const lockAt = (endpoints: string, name: string, ...flags: string[]) =>
    start(['lock', ...flags, name, 'true'], { LOCKSTEP_ENDPOINTS: endpoints });

  it('ends the wait for a frozen member', async () => {
    site.member.signal('SIGSTOP');
    onTestFinished(() => site.member.signal('SIGCONT'));
    const run = start(['lock', '--wait', '100ms', 'frozen', 'true'], site.at('redis'));
    expect(await run.exit).toBe(75);
    expect(run.stderr).toMatch(/could not be acquired.*no answer/);
  });

  async function silentAddress() {
    const relay = await Relay.open((socket) => socket.resume());
    onTestFinished(() => relay.close());
    return relay.address;
  }

  it.each([
    ['closed', closedAddress],
    ['silent', silentAddress],
  ])("ends at a %s etcd port, before the client's own limit", async (name, open) => {
    const address = await open();
    const run = lockAt(address, name, '--wait', '1s');
    expect(await run.exit).toBe(1);
    expect(run.stderr).toContain(`no etcd address answered within --wait: ${address}: `);
    expect(run.stderr).not.toContain('10000 ms');
  });

  it('gives each etcd address a try, however short it is', async () => {
    const endpoints = `${await closedAddress()},${site.address('etcd')}`;
    expect(await lockAt(endpoints, 'second', '--wait', '1ms').exit).toBe(0);
  });

  it.each([[[]], [['--wait', '1h']]])('lasts through an outage of etcd with %j', async (flags) => {
    let refusals = 3;
    const relay = await Relay.open((socket, self) =>
      refusals-- > 0 ? socket.destroy() : splice(socket, self.connect(site.member.ports.etcd)),
    );
    onTestFinished(() => relay.close());
    expect(await lockAt(relay.address, 'outage', ...flags).exit).toBe(0);
  });

  it('ends if the etcd port closes while the command is in the queue', async () => {
    await site.client.lock('queued', { ttl: 120_000 });
    // A waiter names the holder's key when it begins to watch it.
    const holder = (await site.client.list('queued/'))[0]!.key;
    const relay = await Relay.open((socket, self) => {
      socket.on('data', (bytes) => bytes.includes(holder) && self.close());
      splice(socket, self.connect(site.member.ports.etcd));
    });
    onTestFinished(() => relay.close());
    const run = lockAt(relay.address, 'queued', '--wait', '2s');
    expect(await run.exit).toBe(75);
    expect(run.stderr).not.toContain('10000 ms');
  });
});
