// `lockstep history` at one member.
import type { Hold } from '@lockstep/admin/api';
import { addTenant, removeTenant } from '@lockstep/tenants/testing';
import { expect, it } from 'vitest';
import { SHORT } from '../../../test/support/bridged-member.ts';
import { operatedMember } from './operated-member.ts';

const brief = ({ holds }: { holds: Hold[] }): string =>
  holds.map(({ holder, end }) => `${holder} ${end?.kind ?? 'held'}`).join(', ');

async function open() {
  const member = await operatedMember([], {}, 5);
  const say = (line: string) => member.redis(...line.split(' '));
  const history = async (line: string) => brief(await member.json('history', ...line.split(' ')));
  const now = (): string => `@${member.clock.wallMs() / 1000}`;
  /** Moves the records so far into a finished segment. */
  async function bury(): Promise<void> {
    const busy =
      "for i = 1, 70 do redis.call('SET', 'b', ARGV[1], 'NX', 'PX', 9) redis.call('DEL', 'b') end";
    await member.redis('EVAL', busy, 0, 'x'.repeat(1000));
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
        end: { kind: 'expired', lastRenewedAt: holds[0].end.at - SHORT },
      },
      {
        token: second.token,
        queuedAt: start + 1000,
        client: { protocol },
        end: { kind: 'session-closed' },
      },
    ]);
    expect((await get(`history?after=${revision}`)).holds).toMatchObject([{ token: second.token }]);
  },
);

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
  ['lost=yes', '0 or 1'],
  ['owner=me', 'unknown parameter'],
  ['protocol=x', 'unknown protocol'],
])('refuses %s', async (query, error) => {
  expect((await (await open()).get(`history?${query}`)).error).toContain(error);
});
