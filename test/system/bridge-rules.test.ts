// Turns, removal, lock delays and renewals of a bridged lock, in cluster time.
import { describe, expect, it, vi } from 'vitest';
import { type BridgedMember, bridgedMember, LONG, SHORT } from '../support/bridged-member.ts';

const TURN_MS = 1000;
const PROTOCOLS = ['etcd', 'zookeeper', 'redis', 'redisson', 'consul'] as const;

const setNx = ({ redis }: BridgedMember, owner: string, key = 'job') =>
  redis('SET', key, owner, 'NX', 'PX', LONG, 'FENCE');

/** Each poller's attempt returns its token, or 0. */
async function pollersOf(member: BridgedMember) {
  const id = await member.session();
  const twice = (owner) => async () =>
    Number((await setNx(member, owner)) ?? (await setNx(member, owner)));
  return {
    redis: async () => Number(await setNx(member, 'poller')),
    consul: async () => (await member.consul(`PUT kv/job/.lock?acquire=${id}`)).token,
    burst: twice('burst'),
    otherBurst: twice('other'),
  };
}

describe('a free lock', () => {
  /** Two pollers alternate. The holder releases after one attempt of each. */
  async function firstGrant(member: BridgedMember, names, periodMs: number) {
    const pollers = await pollersOf(member);
    const holder = await member.contenders.etcd();
    for (let attempt = 0; attempt < 22; attempt++) {
      const token = await pollers[names[attempt % 2]]();
      if (token > 0) return { token, after: holder.token, idleMs: ((attempt - 1) * periodMs) / 2 };
      if (attempt === 1) await holder.release();
      if (attempt === 1) member.pass(periodMs / 2 - 10);
      else member.pass(periodMs / 2);
    }
    return undefined;
  }

  it.each([
    [['consul', 'redis'], 2020],
    [['redis', 'consul'], 2000],
    [['redis', 'consul'], 2200],
    [['redis', 'consul'], 3000],
    [['burst', 'consul'], 2200],
    [['burst', 'otherBurst'], 2200],
  ])('goes to one of %j that try every %i ms', async (names, periodMs) => {
    const grant = await firstGrant(await bridgedMember(4), names, periodMs);
    expect(grant?.idleMs).toBeLessThanOrEqual(TURN_MS + periodMs / 2);
    expect(grant!.token).toBeGreaterThan(grant!.after);
  });

  /** Each of them tries just after its own turn has run out. */
  async function alternate(member: BridgedMember, between = async () => {}) {
    const { redis, consul } = await pollersOf(member);
    const holder = await member.contenders.etcd();
    await redis();
    await holder.release();
    member.pass(500);
    await between();
    for (let tries = 1; tries <= 20; tries++) {
      if (await (tries % 2 === 1 ? consul() : redis())) return tries;
      member.pass(TURN_MS);
    }
    return 'nobody';
  }

  it('goes to the first attempt after a missed turn, also one of level 3', async () => {
    expect(await alternate(await bridgedMember(3))).toBe('nobody');
    expect(await alternate(await bridgedMember(4))).toBe(2);
    const upgraded = await bridgedMember(3);
    expect(await alternate(upgraded, () => upgraded.raise(4))).toBe(2);
  });

  it("looks taken during another's turn, also to a script that MONITOR shows", async () => {
    const member = await bridgedMember(4);
    const holder = await member.contenders.etcd();
    for (const owner of ['a', 'a', 'b', 'b']) await setNx(member, owner);
    await holder.release();
    const script = "redis.call('GET', 'other') return redis.call('EXISTS', 'job')";
    const sha = String(await member.redis('SCRIPT', 'LOAD', script));
    const look = () => member.redis('EVALSHA', sha, 0, 'b', LONG);
    expect(await look()).toBe(1);
    await (await member.connect()).call('MONITOR');
    expect(await look()).toBe(1);
  });

  it('gives a missed ticket to one client, and keeps the others in their order', async () => {
    const member = await bridgedMember(4);
    const { consul } = await pollersOf(member);
    const holder = await member.contenders.etcd();
    await consul();
    for (const owner of ['a', 'a', 'b', 'b', 'c', 'c']) await setNx(member, owner);
    const last = await member.contenders.etcd();
    await holder.release();
    member.pass(TURN_MS - 100);
    for (const owner of ['a', 'b', 'c']) expect(await setNx(member, owner)).toBeNull();
    member.pass(100);
    const tokens = [holder.token, await setNx(member, 'b')];
    expect([await consul(), await setNx(member, 'a')]).toEqual([0, null]);
    await member.redis('DEL', 'job');
    expect(await setNx(member, 'c')).toBeNull();
    for (const owner of ['a', 'c']) {
      tokens.push(await setNx(member, owner));
      expect(await last.holds()).toBe(false);
      await member.redis('DEL', 'job');
    }
    expect(await last.holds()).toBe(true);
    tokens.push(last.token);
    expect(tokens).toEqual([...new Set(tokens.map(Number))].sort((a, b) => a - b));
  });

  it('opens a missed turn although the waiter of an unreachable member follows it', async () => {
    const member = await bridgedMember(6);
    const { consul } = await pollersOf(member);
    const holder = await member.contenders.etcd();
    await setNx(member, 'gone');
    const { revision } = member.state;
    const waiter = await member.connect();
    waiter.call('LOCK', 'ACQUIRE', 'job', 'waiter', 'PX', LONG, 'BLOCK', 0).catch(() => {});
    await expect.poll(() => member.state.revision).toBeGreaterThan(revision);
    await consul();
    await holder.release();
    const begin = member.state.begin.bind(member.state);
    vi.spyOn(member.state, 'begin').mockImplementation((index, term, entry, sink) =>
      begin(index, term, { ...entry, unreachable: [1] }, sink),
    );
    member.pass(TURN_MS);
    expect(Number(await setNx(member, 'next')), 'the token').toBeGreaterThan(holder.token);
  });

  it('reaches a waiter after two turns, however many pollers have left', async () => {
    const member = await bridgedMember(4);
    const { consul } = await pollersOf(member);
    const holder = await member.contenders.etcd();
    await consul();
    for (const owner of ['a', 'a', 'b', 'b']) await setNx(member, owner);
    const waiter = await member.contenders.zookeeper();
    await holder.release();
    member.pass(2 * TURN_MS);
    expect(await waiter.holds()).toBe(true);
  });
});

describe('removing a bridge', () => {
  it.each(['redis', 'consul'])(
    'waits while etcd holds and %s polls, however slowly',
    async (of) => {
      const member = await bridgedMember(4);
      const poll = (await pollersOf(member))[of];
      const holder = await member.contenders.etcd();
      await poll();
      expect(await member.remove()).toBe('busy');
      member.pass(600_000);
      expect(await member.remove()).toBe('busy');
      await holder.release();
      expect(await poll()).toBeGreaterThan(holder.token);
      expect(await member.remove()).toBe('done');
    },
  );

  it('remembers a poller that has missed its turn for a minute', async () => {
    const member = await bridgedMember(4);
    const holder = await member.contenders.etcd();
    await setNx(member, 'slow');
    const next = await member.contenders.etcd();
    await holder.release();
    member.pass(59_000);
    expect([await next.holds(), await member.remove()]).toEqual([true, 'busy']);
    member.pass(1000);
    expect(await member.remove()).toBe('done');
  });

  it.each([
    ['with a session', true],
    ['without a session', false],
  ])('waits for a blocking query %s', async (_, hasSession) => {
    const member = await bridgedMember(4);
    if (hasSession) await member.session();
    await member.contenders.etcd();
    // The query is answered before it is forgotten, so that its client asks again.
    for (let round = 0; round < 3; round++) {
      const { index } = await member.consul('GET kv/job/.lock');
      const before = member.state.appliedIndex;
      const query = member.consul(`GET kv/job/.lock?index=${index}&wait=10m`);
      query.catch(() => {});
      await expect.poll(() => member.state.appliedIndex).toBeGreaterThan(before);
      member.pass(40_000);
      expect(await member.remove()).toBe('busy');
      await query;
    }
  });

  it.each([
    ['SUBSCRIBE', 'redisson_lock__channel:{lock:job}'],
    ['BLPOP', 'lock-signal:job', 0],
  ])('waits for a client in %s %s', async (...words) => {
    const member = await bridgedMember(4, 'lock:job');
    await member.contenders.etcd();
    const before = member.state.appliedIndex;
    (await member.connect()).call(...words);
    await expect.poll(() => member.state.appliedIndex).toBeGreaterThan(before);
    expect(await member.remove()).toBe('busy');
  });

  it('lets the pollers of the holder go on, and at level 3 all pollers', async () => {
    const [member, old] = [await bridgedMember(4), await bridgedMember(3)];
    await member.contenders.redis();
    await old.contenders.etcd();
    for (const one of [member, old]) {
      await setNx(one, 'poller');
      expect(await one.remove()).toBe('done');
    }
  });

  it('counts a turn that was queued at level 3', async () => {
    const member = await bridgedMember(3);
    await member.contenders.etcd();
    await setNx(member, 'poller');
    await member.raise(4);
    expect(await member.remove()).toBe('busy');
  });
});

describe('a lock delay', () => {
  const DELAY_MS = 60_000;
  const pairs = PROTOCOLS.flatMap((holder) => [
    [holder, 'etcd'],
    [holder, 'zookeeper'],
  ]);

  async function expectClosed(member: BridgedMember, next, forMs: number): Promise<void> {
    const { redis, consul } = await pollersOf(member);
    member.pass(forMs - 1000);
    expect([await next.holds(), await redis(), await consul()]).toEqual([false, 0, 0]);
    expect(await member.redis('FENCE', 'job')).toBeNull();
    expect(await member.redis('SET', 'job', 'late', 'XX')).toMatch(/^NOPERM/);
    member.pass(1000);
    expect(await next.holds()).toBe(true);
  }

  it.each(pairs)('follows LOCK FORCE of a %s holder, while %s waits', async (first, second) => {
    const member = await bridgedMember(4);
    const holder = await member.contenders[first]();
    const next = await member.contenders[second]();
    expect(await member.redis('LOCK', 'FORCE', 'job', 'DELAY', DELAY_MS)).toBe(holder.token);
    await expectClosed(member, next, DELAY_MS);
  });

  it('keeps kazoo waiting after a kazoo holder', async () => {
    const member = await bridgedMember(4);
    await member.contenders.zookeeper(undefined, '__lock__');
    const next = await member.contenders.zookeeper(undefined, '__lock__');
    await member.redis('LOCK', 'FORCE', 'job', 'DELAY', DELAY_MS);
    await expectClosed(member, next, DELAY_MS);
  });

  it.each(pairs)('follows the expiry of a %s holder, while %s waits', async (first, second) => {
    const member = await bridgedMember(4);
    await member.redis('LOCK', 'DELAY', 'jo', DELAY_MS);
    const holder = await member.contenders[first](2 * SHORT);
    const next = await member.contenders[second]();
    member.pass(2 * SHORT);
    // A ZooKeeper session lasts up to a quarter longer than its timeout.
    for (
      let ms = 0;
      ms < SHORT && (await member.redis('FENCE', 'job')) === holder.token;
      ms += 100
    ) {
      member.pass(100);
    }
    await expectClosed(member, next, DELAY_MS);
  });

  it.each(PROTOCOLS)('does not follow the release of a %s holder', async (first) => {
    const member = await bridgedMember(4);
    await member.redis('LOCK', 'DELAY', 'jo', DELAY_MS);
    const holder = await member.contenders[first]();
    await member.contenders.etcd(SHORT);
    const next = await member.contenders.etcd();
    member.pass(SHORT);
    expect(await holder.holds()).toBe(true);
    await holder.release();
    expect(await next.holds()).toBe(true);
  });

  it("keeps Consul's own delay if that is longer", async () => {
    const member = await bridgedMember(4);
    await member.redis('LOCK', 'DELAY', 'jo', 2000);
    await member.consul(`PUT kv/job/.lock?acquire=${await member.session({ TTL: '10s' })}`);
    const next = await member.contenders.etcd();
    member.pass(34_000);
    expect(await next.holds()).toBe(false);
    member.pass(1000);
    expect(await next.holds()).toBe(true);
  });

  it('ends with LOCK FORCE, and leaves nothing behind', async () => {
    const member = await bridgedMember(4);
    const holder = await member.contenders.etcd();
    await member.redis('LOCK', 'FORCE', 'job', 'DELAY', DELAY_MS);
    expect(await member.redis('LOCK', 'INFO', 'job')).toContain('closed');
    const next = await member.contenders.etcd();
    expect([await holder.holds(), await next.holds()]).toEqual([false, false]);
    await member.redis('LOCK', 'FORCE', 'job');
    expect(await next.holds()).toBe(true);
    await next.release();
    expect(await setNx(member, 'last')).toBeGreaterThan(next.token);
  });

  it('is skipped for an etcd holder at level 3', async () => {
    const member = await bridgedMember(3);
    await member.redis('LOCK', 'DELAY', 'jo', DELAY_MS);
    await member.contenders.etcd(SHORT);
    const [second, third] = [await member.contenders.etcd(), await member.contenders.etcd()];
    member.pass(SHORT);
    expect(await second.holds()).toBe(true);
    await member.redis('LOCK', 'FORCE', 'job', 'DELAY', DELAY_MS);
    expect(await third.holds()).toBe(true);
  });
});

describe('a holder that writes a new value while others wait', () => {
  const [FIRST, NEXT] = ['ADDED:2030-01-01T00:00:00Z@host-a', 'ADDED:2030-01-01T00:00:09Z@host-a'];
  const swap = `if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end
    return redis.call('psetex', KEYS[1], ARGV[3], ARGV[2])`;
  const renewals = {
    'SET XX': () => [['SET', 'job', NEXT, 'XX', 'PX', LONG]],
    'SET IFEQ': () => [['SET', 'job', NEXT, 'IFEQ', FIRST, 'PX', LONG]],
    'MSETEX XX': () => [['MSETEX', 1, 'job', NEXT, 'XX', 'PX', LONG]],
    'a script': () => [['EVAL', swap, 1, 'job', FIRST, NEXT, LONG]],
    GUARD: (token) => [['GUARD', 'job', token, 'SET', 'job', NEXT, 'PX', LONG]],
    'CLIENT FENCE': (token) => [
      ['CLIENT', 'FENCE', 'job', token],
      ['SET', 'job', NEXT, 'PX', LONG],
    ],
    'LOCK WATCH': (token) => [
      ['LOCK', 'WATCH', 'job', token],
      ['MULTI'],
      ['SET', 'job', NEXT, 'PX', LONG],
      ['EXEC'],
    ],
  };

  async function held(level: number) {
    const member = await bridgedMember(level);
    const token = await member.redis('SET', 'job', FIRST, 'NX', 'PX', SHORT, 'FENCE');
    await setNx(member, 'other node');
    return { member, token, waiter: await member.contenders.etcd() };
  }

  it.each(Object.keys(renewals))('keeps the lock and its token with %s', async (name) => {
    const { member, token, waiter } = await held(4);
    for (const words of renewals[name](token)) await member.redis(...words);
    member.pass(2 * SHORT);
    expect([await member.redis('FENCE', 'job', NEXT), await waiter.holds()]).toEqual([
      token,
      false,
    ]);
  });

  it('is refused at level 3', async () => {
    const { member } = await held(3);
    expect(await member.redis(...renewals['SET XX']()[0])).toMatch(/^NOPERM/);
  });

  it("is told apart from a client that overwrites another's lock", async () => {
    const { member } = await held(4);
    for (const words of [
      ['SET', 'job', 'thief'],
      ['SET', 'job', 'thief', 'IFNE', 'thief'],
      ['SET', 'job', NEXT.replace('host-a', 'host-b'), 'XX'],
      ['EVAL', "return redis.call('set', KEYS[1], ARGV[1])", 1, 'job', 'thief'],
    ]) {
      expect(await member.redis(...words), words.join(' ')).toMatch(/^NOPERM/);
    }
    expect(await member.redis('GET', 'job')).toBe(FIRST);
  });
});
