// @module-tag change

// `lockstep history` at one member.

import type { Hold } from '@lockstep/admin/api';
import { addTenant, removeTenant } from '@lockstep/tenants/testing';
import { expect, it, vi } from 'vitest';
import { connect as connectClient } from '../../../packages/client/src/index.ts';
import { SHORT } from '../../../test/support/bridged-member.ts';
import { operatedMember } from './operated-member.ts';

const brief = ({ holds }: { holds: Hold[] }): string =>
  holds.map(({ holder, end }) => `${holder} ${end?.kind ?? 'held'}`).join(', ');

async function open() {
  const member = await operatedMember([], {}, 7);
  await member.run('option', 'redis-lock-prefixes', 'n');
  const say = (line: string) => member.redis(...line.split(' '));
  const history = async (line: string) => brief(await member.json('history', ...line.split(' ')));
  const now = (): string => `@${member.clock.wallMs() / 1000}`;
  /** Moves the records so far into a finished segment. */
  async function bury(): Promise<void> {
    const busy =
      "for i = 1, 70 do redis.call('SET', ARGV[1], 'b', 'NX', 'PX', 9) redis.call('DEL', ARGV[1]) end";
    await member.redis('EVAL', busy, 0, 'x'.repeat(1000), 'b');
  }
  return { ...member, say, history, now, bury };
}

it.each([false, true])('finds holds by each filter; in finished segments: %s', async (buries) => {
  const { say, history, pass, now, run, json, bury, clock } = await open();
  async function step(line: string): Promise<string> {
    await say(line);
    if (buries) await bury();
    pass(500);
    const time = now();
    pass(500);
    return time;
  }
  const ann = await step('LOCK ACQUIRE n ann PX 9000 META box-1');
  const free = await step('LOCK RELEASE n ann');
  await say('CLIENT SETNAME billing');
  const bob = await step('SET n bob NX PX 1500');
  const [token, lastRenewedAt] = [await say('FENCE n'), clock.wallMs()];
  await step('PEXPIRE n 700');
  await step('SET n cid NX PX 9000');
  await run('unlock', 'n', '--force', '--reason', 'stuck');
  const dan = await step('SET n dan NX PX 9000');
  await step('FLUSHDB');
  const eve = await step('SET n eve NX PX 9000');
  await step('SET cache secret PX 100');

  expect(await history('n')).toBe('ann released, bob expired, cid forced, dan forced, eve held');
  for (const name of ['n ', '']) {
    const at: string[] = [];
    for (const time of [ann, free, bob, dan, eve]) at.push(await history(`${name}--at ${time}`));
    expect(at).toEqual(['ann released', '', 'bob expired', 'dan forced', 'eve held']);
    expect(await history(`${name}--lost`)).toBe('bob expired, cid forced, dan forced');
    expect(await history(`${name}--holder box-1 --since ${ann}`)).toBe('ann released');
    expect(await history(`${name}--holder billing --at ${eve}`)).toBe('eve held');
    expect(await history(`${name}--holder billing --lost --until ${bob}`)).toBe('bob expired');
  }
  expect(await history(`n --since ${bob} --until ${dan}`)).toBe(
    'bob expired, cid forced, dan forced',
  );
  expect(await history('cache')).toBe('');
  expect(await json('history', 'n', '--limit', '2')).toMatchObject({
    holds: [{ holder: 'dan' }, { holder: 'eve' }],
    more: true,
    gaps: [],
  });
  expect((await json('history', '--token', `${token}`)).holds).toMatchObject([
    { name: 'n', token, client: { host: '127.0.0.1', name: 'billing' }, end: { lastRenewedAt } },
  ]);
  const { out } = await run('history', 'n');
  expect(out).toMatch(/forced +n \(redis\): cid, token \d+, held 1.0 s, by .*, reason: stuck/);
  expect(out).toMatch(/audit +n1: Audit: release lock/);
});

it.each(['etcd', 'zookeeper'] as const)(
  'has the wait, the renewal and the session in %s',
  async (protocol) => {
    const { contenders, remove, pass, clock, get, run } = await open();
    await remove();
    await run('put', '--protocol', 'zookeeper', '/job', '');
    const start = clock.wallMs();
    const leaseMs = protocol === 'zookeeper' ? SHORT + 2000 : SHORT;
    const first = await contenders[protocol](SHORT);
    pass(1000);
    const second = await contenders[protocol]();
    pass(3 * SHORT);
    const { revision } = await get('history');
    await second.release();
    const { holds } = await get(`history?protocol=${protocol}`);
    expect(holds).toMatchObject([
      {
        token: first.token,
        grantedAt: start,
        end: { kind: 'expired', lastRenewedAt: holds[0].end.at - leaseMs },
      },
      {
        token: second.token,
        queuedAt: start + 1000,
        client: { protocol },
        end: { kind: protocol === 'etcd' ? 'released' : 'session-closed' },
      },
    ]);
    expect((await get(`history?after=${revision}`)).holds).toMatchObject([{ token: second.token }]);
  },
);

it('explains a time that misses a hold, or is in the future', async () => {
  const { say, history, now, pass, run } = await open();
  const early = now();
  pass(1000);
  await say('SET n ann NX PX 9000');
  const { out, err } = await run('history', 'n', '--at', early);
  expect(err).toBe('');
  expect(await history(`n ${/--since .*/.exec(out)![0]}`)).toBe('ann held');
  for (const flag of ['--at', '--since'])
    expect((await run('history', flag, '2099-01-01 03:12Z')).err).toContain('is in the future');
  expect((await run('inspect', 'other')).out).toMatch(/at this member\n`lockstep history`/);
});

it('finds a hold after the clock has been ahead', async () => {
  const { say, history, now, pass, clock, bury } = await open();
  const ahead = vi.spyOn(clock, 'wallMs').mockReturnValue(Date.UTC(2050));
  await bury();
  await bury();
  ahead.mockRestore();
  await say('SET n ann NX PX 900');
  const during = now();
  pass(1000);
  expect(await history(`n --at ${during}`)).toBe('ann expired');
});

it("takes our client's revoked lease as a release", async () => {
  const { ports, get } = await open();
  const client = await connectClient({ endpoints: `127.0.0.1:${ports.etcd}` });
  await (await client.lock('one')).release();
  await (await client.semaphore('two', 2)).release();
  await client.close();
  expect((await get('history')).holds.map(({ end }) => end.kind)).toEqual(['released', 'released']);
});

it('stores a digest of a long value, and finds the holder by it', async () => {
  const { say, history } = await open();
  const value = `${'a'.repeat(100)}secret`;
  await say(`SET n ${value} NX PX 9000`);
  expect(await history(`--holder ${value}`)).toMatch(/^a{16}\.{3}\w{16} held$/);
});

it('ends a hold when a bridge takes it over or gives it back', async () => {
  const { contenders, add, remove, get } = await open();
  await remove();
  await contenders.redis();
  await add();
  await remove();
  const { holds } = await get('history');
  expect(holds.map(({ protocol, end }) => `${protocol} ${end?.revision > 0}`).sort()).toEqual([
    'bridge true',
    'redis false',
    'redis true',
  ]);
});

it.each([1, 2, 3])('pages through the same holds as a plain filter: seed %i', async (seed) => {
  const { say, pass, bury, clock, get } = await open();
  let state = seed;
  const pick = (count: number): number => {
    state = (state * 48271) % 2147483647;
    return state % count;
  };
  const all: {
    name: string;
    holder: string;
    token: number;
    from: number;
    to: number;
    end: string;
  }[] = [];
  const start = clock.wallMs();
  for (let step = 0; step < 120; step++) {
    pass(100);
    if (step % 25 === 24) await bury();
    const name = ['a', 'b', 'c', 'shared', 'shared'][pick(5)]!;
    const held = all.filter((one) => one.name === name && one.end === 'held');
    const finish = (holds: typeof all, end: string): void => {
      for (const one of holds) Object.assign(one, { end, to: clock.wallMs() });
    };
    const [holder, choice] = [`w${pick(3)}-${step}`, pick(4)];
    if (pick(40) === 0) {
      await say('FLUSHDB');
      finish(
        all.filter(({ end }) => end === 'held'),
        'forced',
      );
    } else if (held.length === 0 || (name === 'shared' && choice > 1)) {
      const token = await say(
        name === 'shared'
          ? `LOCK ACQUIRE shared ${holder} PX 90000 SHARED`
          : `SET ${name} ${holder} NX PX 90000 FENCE`,
      );
      all.push({
        name,
        holder,
        token: token as number,
        from: clock.wallMs(),
        to: Infinity,
        end: 'held',
      });
    } else if (choice > 1) {
      if (choice === 3) await say(`PERSIST ${name}`);
      await say(`DEL ${name}`);
      finish(held, choice === 3 ? 'unknown' : 'forced');
    } else {
      const one = held[pick(held.length)]!;
      await say(`LOCK RELEASE ${name} ${one.holder}`);
      finish([one], 'released');
    }
  }
  for (let round = 0; round < 40; round++) {
    const since = pick(4) ? start + 50 * pick(240) : 0;
    const until = (since || start) + 50 * pick(2) * pick(240);
    const some = all[pick(all.length)]!;
    const [name, token, lost] = [
      pick(2) ? some.name : '',
      pick(6) ? '' : some.token,
      pick(4) ? 0 : 1,
    ];
    // The holds that `bury` makes have another holder.
    const holder = pick(4) ? (name ? '' : 'w') : some.holder.slice(0, 2);
    const query = new URLSearchParams({
      since,
      until,
      name,
      token,
      lost,
      holder,
      limit: 2 + pick(9),
    });
    const found: string[] = [];
    for (let before = ''; before !== undefined;) {
      const { holds, gaps, next } = await get(`history?${query}&before=${before}`);
      expect(gaps).toEqual([]);
      found.push(...holds.map((one) => `${one.holder} ${one.end?.kind ?? 'held'}`));
      before = next;
    }
    const expected = all
      .filter((one) => one.from <= until && one.to >= since && one.holder.includes(holder))
      .filter((one) => (name || one.name) === one.name && (token || one.token) === one.token)
      .filter((one) => !lost || one.end === 'forced');
    expect(found.sort(), `${query}`).toEqual(
      expected.map((one) => `${one.holder} ${one.end}`).sort(),
    );
  }
});

it('has one record for a bridged lock', async () => {
  const { contenders, get } = await open();
  await (await contenders.redis()).release();
  const { token } = await contenders.etcd();
  expect((await get('history')).holds).toMatchObject([
    { protocol: 'bridge', holder: 'redis: holder', end: {} },
    { protocol: 'bridge', token },
  ]);
});

it.each([{}, { database: { number: 3, adoptsKeys: false } }])(
  'shows a tenant only its own records: %j',
  async (options) => {
    const { replica, connect, address, say, get } = await open();
    async function tenant(name: string, given = {}) {
      const { secret } = await addTenant(replica, name, given);
      const redis = await connect();
      await redis.call('AUTH', secret);
      const headers = { authorization: `Bearer ${secret}` };
      return {
        async hold(owner: string) {
          await redis.call('SET', `${name}:l`, owner, 'NX', 'PX', 9000);
          await redis.call('DELIFEQ', `${name}:l`, owner);
        },
        get: async (query = '') =>
          (await fetch(`http://${address}/api/history?${query}`, { headers })).json(),
      };
    }
    await say('SET open anyone NX PX 9000');
    await (await tenant('shop')).hold('neighbour');
    await (await tenant('pay', options)).hold('former');
    await removeTenant(replica, 'pay');
    const pay = await tenant('pay', options);
    await pay.hold('present');
    expect(await pay.get()).toMatchObject({
      holds: [{ holder: 'present', tenant: 'pay' }],
      events: [],
      gaps: [],
    });
    expect(brief(await pay.get('name=pay:l'))).toBe('present released');
    expect((await pay.get()).holds[0].ownName).toBe(options.database && 'pay:l');
    const { holds } = await get('history');
    expect(holds.map(({ tenant }) => tenant)).toEqual([undefined, 'shop', 'pay', 'pay']);
    for (const query of ['name=shop:l', 'name=open', 'holder=former', `token=${holds[1].token}`]) {
      expect(await pay.get(query)).toMatchObject({ holds: [], more: false });
    }
  },
);

it("prints clients' text as text", async () => {
  const { redis, run } = await open();
  await redis('LOCK', 'ACQUIRE', 'a\x1b[2J', 'b\nc', 'PX', 9000, 'META', '\x07\x9b');
  const { out } = await run('history');
  expect(out).toMatch(/granted .*a.*2J.*b.*c.*still held/);
  expect(out).toMatch(/^[ -~\n]*$/);
});

it.each([
  ['at=1&since=1', 'cannot be combined'],
  ['since=2&until=1', 'later than'],
  ['at=03:12', 'whole number'],
  ['limit=0', '1 to 1000'],
  ['before=7', 'not a cursor'],
  ['lost=yes', '0 or 1'],
  ['owner=me', 'unknown parameter'],
  ['protocol=x', 'unknown protocol'],
])('refuses %s', async (query, error) => {
  expect((await (await open()).get(`history?${query}`)).error).toContain(error);
});

it.each([
  ['LOCK ACQUIRE n secret PX 100', 'worker-7', '"worker-7", '],
  ['SET n secret NX PX 100', 'secret', ''],
])('logs an expiry with the client, and without the owner: %s', async (take, name, shown) => {
  const { say, pass, logged } = await open();
  await say(`CLIENT SETNAME ${name}`);
  await say(take);
  pass(500);
  await expect.poll(() => logged.join()).toContain(`expired. Its holder was ${shown}127.0.0.1:`);
  expect(logged.join()).not.toContain('secret');
});

it('reports a damaged file in `inspect` and `doctor`', async () => {
  const { say, bury, journal, files, run, pass } = await open();
  await say('SET n ann NX PX 9000');
  await say('DEL n');
  await bury();
  await journal.flush();
  expect((await run('inspect', 'n')).err).toBe('');
  await files.writeWhole(
    (await files.list()).find((name) => name.endsWith('.seg'))!,
    Buffer.alloc(99),
  );
  expect((await run('inspect', 'n')).err).toMatch(/incomplete.*missing or damaged/);
  pass(1000);
  expect((await run('doctor')).out).toMatch(/history of n1 has .*\.seg\. \[history-damage]/);
});

it('says when the search of one member runs out of time', async () => {
  const { say, bury, journal, run, json } = await open();
  await say('SET n ann NX PX 9000');
  await bury();
  await say('DEL n');
  const scan = journal.scan.bind(journal);
  journal.scan = (one) => scan({ ...one, deadlineMs: 0 });
  expect((await run('inspect', 'n')).err).toMatch(/incomplete.*ran out of time/);
  expect((await json('inspect', 'n')).locks[0].historyGap).toContain('ran out of time');
});

it('has each start of a member, which may be all that shows an outage', async () => {
  const { say, pass, run } = await open();
  await say('SET n ann NX PX 900');
  pass(1000);
  expect((await run('history', 'n')).out).toMatch(/membership +n1: This member has started\./);
});

it('prints a loss of quorum during a hold that has not ended', async () => {
  const { say, pass, cluster, run } = await open();
  cluster.record('quorum', 'warn', 'before the grant');
  pass(1000);
  await say('SET n ann NX PX 60000');
  pass(1000);
  cluster.record('quorum', 'warn', 'during the hold');
  cluster.record('audit', 'info', 'unrelated');
  expect((await run('history', 'n')).out).toMatch(/^.*still held\n.*during the hold\nLeft out/);
});

it("prints only the events around a named lock's losses", async () => {
  const { say, pass, cluster, run } = await open();
  await say('SET n ann NX PX 60000');
  cluster.record('audit', 'info', 'unrelated');
  pass(11_000);
  cluster.record('quorum', 'error', 'the cause');
  await say('DEL n');
  const { out } = await run('history', 'n');
  expect(out).toMatch(/granted.*\n.*the cause\n.*forced.*\nLeft out \d+ of/);
  expect(out).not.toContain('unrelated');
  expect((await run('history')).out).toContain('unrelated');
});

it('records a clean `withLocks` as released', async () => {
  const { ports, get, etcd } = await open();
  const client = await connectClient({ endpoints: `127.0.0.1:${ports.etcd}` });
  await client.withLocks(['a', 'b'], () => {});
  await client.close();
  // A client may revoke the lease. A lease that also has other keys is a session.
  for (const hasData of [false, true]) {
    const lease = await etcd.grant(60);
    for (const name of 'cd') await etcd.put(`${name}/${lease.toString(16)}`, '', undefined, lease);
    if (hasData) await etcd.put('data', '', undefined, lease);
    await etcd.revoke(lease);
  }
  expect((await get('history')).holds.map(({ end }) => end.kind).join(' ')).toBe(
    'released released released released session-closed session-closed',
  );
});

it.each(['', '--lost ', '--holder 127.0.0.1 '])('pages by time: %s', async (flag) => {
  const { say, pass, bury, json } = await open();
  const page = (more = '') => json(...`history n:* ${flag}--limit 2${more}`.split(' '));
  await say('LOCK ACQUIRE n:1 long PX 1000');
  await say('LOCK ACQUIRE n:2 longer PX 9000');
  for (const who of 'abc') {
    await bury();
    await say(`LOCK ACQUIRE n:3 ${who} PX 100`);
    pass(200);
  }
  pass(1000);
  const first = await page();
  expect(brief(first)).toBe('long expired, c expired');
  // A hold that ends between two pages is not skipped.
  pass(9000);
  const second = await page(` --before ${first.next}`);
  expect(brief(second)).toBe('a expired, b expired');
  expect(brief(await page(` --before ${second.next}`))).toBe('longer expired');
});

it('names past holders in `inspect`', async () => {
  const { ports, run } = await open();
  const client = await connectClient({ endpoints: `127.0.0.1:${ports.etcd}` });
  await client.withLock('n', () => {});
  await client.close();
  expect((await run('inspect', 'n')).out).toMatch(new RegExp(`released .*${process.pid}.* \\(`));
});

it('takes times as operators type them, and names the zone that it assumed', async () => {
  const { say, run, clock } = await open();
  await say('SET n ann NX PX 9000');
  const { out, err } = await run(
    'history',
    '--at',
    new Date(clock.wallMs()).toLocaleDateString('sv'),
  );
  expect(out).toContain('ann');
  expect(err).toContain(`time zone ${Intl.DateTimeFormat().resolvedOptions().timeZone}`);
});
