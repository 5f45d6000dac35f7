// Every way in which a Redis or Consul client claims a bridged lock is queued or refused.
import { describe, expect, it } from 'vitest';
import { encodeAdvanceRevision } from '../../packages/state-machine/src/index.ts';
import { type BridgedMember, bridgedMember, LONG } from '../support/bridged-member.ts';

const SEMAPHORE_FLAGS = '16210313421097356768';
const script = (source: string, keys: string[], ...args) => [
  'EVAL',
  source,
  keys.length,
  ...keys,
  ...args,
];

/** Each does with its keys what the named library does. */
const sortedSetLock = (marks: string, owner: string) =>
  script(
    `if redis.call('type', KEYS[1]).ok == 'string' then return 0 end
    redis.call('zremrangebyscore', KEYS[1], '-inf', 0)
    if redis.call('zscore', KEYS[1], '__write__') then return 0 end
    return redis.call('zadd', KEYS[1], 1, ARGV[1] ${marks}) > 0`,
    ['job'],
    owner,
    LONG,
  );
const symfonyLock = (owner: string) => sortedSetLock(", 1, '__write__'", owner);
const sortedSetSemaphore = (key: string) =>
  script(
    `redis.call('zremrangebyscore', KEYS[1], '-inf', 0)
    return redis.call('zcard', KEYS[1]) < 3 and redis.call('zadd', KEYS[1], 1, ARGV[1])`,
    [key],
    'me',
  );
const redissonFair = (owner: string) =>
  script(
    `if redis.call('hexists', KEYS[1], ARGV[1]) == 1 then return redis.call('del', KEYS[1]) end
    if redis.call('exists', KEYS[1]) == 1 then return redis.call('rpush', KEYS[2], ARGV[1]) end
    redis.call('hset', KEYS[1], ARGV[1], 1)`,
    ['job', 'redisson_lock_queue:{job}'],
    owner,
  );
const redissonWrite = script(
  `if redis.call('hget', KEYS[1], 'mode') then return redis.call('pttl', KEYS[1]) end
  redis.call('hset', KEYS[1], 'mode', 'write', ARGV[1], 1)`,
  ['job'],
  'uuid:2:write',
);

const REFUSED: readonly [name: string, words: (string | number)[], cause: RegExp][] = [
  ["Redisson's fair lock", redissonFair('uuid:2'), /fair lock/],
  ["Redisson's write lock", redissonWrite, /read-write/],
  ["Redisson's multi-lock", ['HSET', 'job', 'a', 'me', 'a:me:expire_time', 1], /multi-lock/],
  [
    "Redisson's semaphore",
    script("return redis.call('get', KEYS[1]) == '1' and redis.call('decrby', KEYS[1], 1)", [
      'job',
    ]),
    /counter/,
  ],
  [
    "the permits of Redisson's semaphore",
    script("return redis.call('setnx', KEYS[1], 3)", ['job', 'redisson_sc:{job}']),
    /semaphore/,
  ],
  ["redis-semaphore's Semaphore at the key", sortedSetSemaphore('job'), /semaphore/],
  ["redis-semaphore's Semaphore of the name", sortedSetSemaphore('semaphore:job'), /semaphore/],
  ["Ruby's redis-semaphore", ['GETSET', 'SEMAPHORE:job:EXISTS', 1], /semaphore/],
  ["DistributedLock's reader", ['SADD', 'job.readers', 'me'], /read-write/],
  ["DistributedLock's writer", ['SET', 'job.writer', 'me', 'NX'], /read-write/],
  ['INCR', ['INCR', 'job'], /counter/],
  ['INCR under pcall', script("return pcall(redis.pcall, 'incr', 'job')", []), /counter/],
  ['GETSET', ['GETSET', 'job', 1], /GETSET/],
  ['APPEND', ['APPEND', 'job', 'x'], /APPEND/],
  ['RENAMENX', ['RENAMENX', 'mine', 'job'], /RENAME/],
  ['RENAME', ['RENAME', 'mine', 'job'], /RENAME/],
  ['COPY', ['COPY', 'mine', 'job'], /COPY/],
  ['COPY from another database', script(inDatabase1("'copy', 'job', 'job', 'db', 0"), []), /COPY/],
  ['MOVE', script(inDatabase1("'move', 'job', 0"), []), /MOVE/],
  ['RESTORE', script("redis.call('restore', 'job', 0, redis.call('dump', 'mine'))", []), /RESTORE/],
  ['SADD', ['SADD', 'job', 'me'], /a set/],
  ['BLPOP', ['BLPOP', 'job', 0.01], /a list/],
  ['LPOP', ['LPOP', 'job'], /a list/],
];

function inDatabase1(call: string): string {
  return `redis.call('select', 1) redis.call('set', 'job', 'x') return redis.call(${call})`;
}

const setNx = ({ redis }: BridgedMember, owner: string) =>
  redis('SET', 'job', owner, 'NX', 'PX', LONG, 'FENCE');

describe('a Redis claim that cannot be queued', () => {
  it.each(REFUSED)('%s is refused with a cause, whoever holds', async (_, words, cause) => {
    const member = await bridgedMember(4);
    await member.redis('SET', 'mine', 'me');
    for (const protocol of [undefined, 'etcd', 'redis', 'redisson']) {
      const holder = protocol && (await member.contenders[protocol]());
      const reply = member.redis(...words);
      member.pass(100);
      expect(await reply, `while ${protocol} holds`).toMatch(/^NOPERM .*bridged/);
      expect(await reply).toMatch(cause);
      expect(member.state.refusedClaims().at(-1)).toMatchObject({ lock: 'job', place: 'redis' });
      expect(await reply).toContain(member.causes().at(-1));
      await holder?.release();
    }
    expect(await setNx(member, 'next')).toBeGreaterThan(0);
  });

  it('passes at level 3, and without a bridge', async () => {
    const [old, unbridged] = [await bridgedMember(3), await bridgedMember(4, 'other')];
    for (const [name, words] of REFUSED.filter(([name]) => name !== 'BLPOP')) {
      for (const { redis } of [old, unbridged]) {
        await redis('FLUSHALL');
        await redis('SET', 'mine', 'me');
        expect(String(await redis(...words)), name).not.toMatch(/^NOPERM/);
      }
    }
    expect([old.causes(), unbridged.causes()]).toEqual([[], []]);
  });

  it("refuses Symfony's read lock, and a set that SWAPDB brings", async () => {
    const member = await bridgedMember(4);
    expect(await member.redis(...sortedSetLock('', 'reader'))).toMatch(/^NOPERM .*read lock/);
    await member.redis(...script("redis.call('select', 1) redis.call('sadd', 'job', 'me')", []));
    expect(await member.redis('SWAPDB', 0, 1)).toMatch(/^NOPERM .*a set/);
  });

  it.each([
    ['mutex:job', sortedSetSemaphore('semaphore:job')],
    ['rueidislock:0:job', ['SET', 'rueidislock:1:job', 'me', 'NX']],
    ['rueidislock:2:job', ['SET', 'rueidislock:2:job', 'me', 'NX']],
    ['job.writer', ['SADD', 'job.readers', 'me']],
  ])('refuses the other keys of the library that has %s', async (key, words) => {
    const member = await bridgedMember(4, key);
    expect(await member.redis(...words)).toMatch(/^NOPERM/);
  });

  it("refuses portalocker's subscription, and no other", async () => {
    const member = await bridgedMember(4);
    expect(await (await member.connect()).call('SUBSCRIBE', 'job')).toContain('subscribe');
    await member.redis('CLIENT', 'SETNAME', 'job-lock-0f');
    expect(await member.redis('SUBSCRIBE', 'job')).toMatch(/^NOPERM .*portalocker/);
    expect(member.causes()).toEqual([expect.stringContaining('portalocker')]);
  });

  it('keeps a bridge from being added over it', async () => {
    const member = await bridgedMember(4);
    await member.remove();
    const id = await member.session({ Behavior: 'delete' });
    await member.consul(`PUT kv/job/${id}?acquire=${id}&flags=${SEMAPHORE_FLAGS}`);
    expect(await member.add()).toBe('invalid');
    await member.consul(`PUT session/destroy/${id}`);
    await member.redis(...sortedSetSemaphore('semaphore:job'));
    expect(await member.add()).toBe('invalid');
    await member.redis('DEL', 'semaphore:job');
    expect(await member.add()).toBe('done');
  });

  it('names the cause of the refusals that level 3 has too', async () => {
    const member = await bridgedMember(3);
    const holder = await member.contenders.etcd();
    await member.redis('DEL', 'job');
    await member.redis('LOCK', 'ACQUIRE', 'job', 'me', 'PX', LONG, 'SHARED', 'BLOCK', 0);
    await setNx(member, 'poller');
    await holder.release();
    await member.contenders.etcd();
    await setNx(member, 'poller');
    await member.redis('SET', 'job', 'thief');
    expect(member.causes()).toEqual([
      expect.stringContaining('mirror'),
      expect.stringContaining('share'),
      expect.stringContaining('out of turn'),
    ]);
  });
});

describe('a Redis claim that can be queued', () => {
  const TAKEN = [0, null, 'ERR taken', [null, expect.any(Number)]];
  const attempts = {
    "Symfony's lock": ({ redis }) => redis(...symfonyLock('a-token')),
    'MSETEX NX': ({ redis }) => redis('MSETEX', 1, 'job', 'me', 'NX'),
    'SET NX under GUARD': ({ redis }) => redis('GUARD', 'HIGH', 'r', 1, 'SET', 'job', 'me', 'NX'),
    'a script that does not declare the key': ({ redis }) =>
      redis(...script("return redis.call('setnx', 'job', ARGV[1])", [], 'me')),
    'a script that counts its attempts': ({ redis }) =>
      redis(...script("redis.call('incr', 'n') return redis.call('setnx', KEYS[1], 1)", ['job'])),
    'a script that reports a taken lock with an error': ({ redis }) =>
      redis(
        ...script("return redis.call('setnx', KEYS[1], 1) == 1 or {err = 'ERR taken'}", ['job']),
      ),
    async 'SET NX beside another write'({ redis }) {
      for (const words of [['MULTI'], ['SET', 'job', 'me', 'NX'], ['INCR', 'n']]) {
        await redis(...words);
      }
      return redis('EXEC');
    },
  };

  it.each(Object.keys(attempts))('%s gets a turn, whoever holds', async (name) => {
    for (const protocol of ['etcd', 'redis', 'redisson']) {
      const member = await bridgedMember(4);
      const holder = await member.contenders[protocol]();
      expect(TAKEN).toContainEqual(await attempts[name](member));
      const later = await member.contenders.etcd();
      await holder.release();
      expect(await later.holds(), `after ${protocol}`).toBe(false);
      await attempts[name](member);
      const token = await member.redis('FENCE', 'job');
      expect(token).toBeGreaterThan(holder.token);
      expect(token).toBeLessThan(later.token);
    }
  });

  it.each([
    ['SUBSCRIBE', 'app:locks-channel'],
    ['PSUBSCRIBE', 'app:locks-channel:*'],
  ])("wakes Spring Integration's waiter after %s", async (...words) => {
    const key = 'app:locks:job';
    const member = await bridgedMember(4, key);
    const [holder, listener] = [await member.contenders.etcd(), await member.connect()];
    await listener.call(...words);
    await member.redis('SET', key, 'me', 'NX');
    const message = listener.next();
    await holder.release();
    expect((await message).at(-1)).toBe(key);
  });

  it("does not answer -1 to Redisson's fenced lock, which takes that for a grant", async () => {
    const { redis } = await bridgedMember(4);
    await redis('SETNX', 'job', 'holder');
    expect(await redis(...script("return redis.call('pttl', KEYS[1])", ['job']))).toBeGreaterThan(
      0,
    );
    expect(await redis('PTTL', 'job')).toBe(-1);
  });

  it('lets rueidislock add its further votes while it holds the first', async () => {
    const { redis } = await bridgedMember(4, 'rueidislock:0:job');
    await redis('SET', 'rueidislock:0:job', 'me', 'NX');
    expect(await redis('SET', 'rueidislock:1:job', 'me', 'NX')).toBe('OK');
    expect(await redis('SET', 'rueidislock:2:job', 'other', 'NX')).toMatch(/^NOPERM/);
  });

  it("shows Symfony's holder to other libraries, and gives its own checks no turn", async () => {
    const member = await bridgedMember(4);
    await member.redis(...symfonyLock('the-token'));
    expect(await member.redis('GET', 'job')).toBe('the-token');
    expect(await member.redis('HEXISTS', 'job', 'uuid:1')).toBe(0);
    await member.redis(...symfonyLock('the-token'));
    const next = await member.contenders.etcd();
    await member.redis('ZREM', 'job', 'the-token', '__write__');
    expect(await next.holds()).toBe(true);
  });
});

describe('a Consul claim that cannot be queued', () => {
  const create = { KV: { Verb: 'set', Key: 'job/.lock' } };
  const claims = {
    "a semaphore's contender": (id) => [`PUT kv/job/${id}?acquire=${id}&flags=${SEMAPHORE_FLAGS}`],
    'a contender without flags': (id) => [`PUT kv/job/${id}?acquire=${id}`],
    "a semaphore's holders": () => [`PUT kv/job/.lock?cas=0&flags=${SEMAPHORE_FLAGS}`],
    'a lock by cas': () => ['PUT kv/job/.lock?cas=0'],
    'a lock by a transaction': () => [
      'PUT txn',
      [{ KV: { Verb: 'check-not-exists', Key: 'job/.lock' } }, create],
    ],
  };

  it.each(Object.keys(claims))('%s is refused with a cause, whoever holds', async (name) => {
    const member = await bridgedMember(4);
    for (const protocol of [undefined, 'etcd', 'consul']) {
      const holder = protocol && (await member.contenders[protocol]());
      const { status, text } = await member.consul(...claims[name](await member.session()));
      expect(status, `while ${protocol} holds`).toBe(403);
      expect(text).toContain(member.causes().at(-1));
      await holder?.release();
    }
    const old = await bridgedMember(3);
    expect((await old.consul(...claims[name](await old.session()))).status).toBe(200);
  });

  it("lets the holder write its key by cas, and names the cause of a mirror's refusal", async () => {
    const member = await bridgedMember(4);
    const holder = await member.contenders.consul();
    const { index } = await member.consul('GET kv/job/.lock');
    await member.contenders.etcd();
    expect((await member.consul(`PUT kv/job/.lock?cas=${index}`, 'new')).text).toBe('true');
    expect((await member.consul('PUT kv/job/data?cas=0')).text).toBe('true');
    await holder.release();
    expect((await member.consul('DELETE kv/job/.lock')).status).toBe(403);
    expect(member.causes()).toEqual([expect.stringContaining('mirror')]);
  });
});

describe('a claim from level 3', () => {
  it.each([
    [redissonFair('uuid:2'), /fair lock/],
    [redissonWrite, /read-write/],
    [sortedSetSemaphore('job'), /semaphore/],
    [sortedSetSemaphore('semaphore:job'), /semaphore/],
    [['INCR', 'job'], /counter/],
    [['RPUSH', 'job', 'token'], /a list/],
  ])('is listed ahead: %#', async (words, cause) => {
    const member = await bridgedMember(3);
    if (words.includes('redisson_lock_queue:{job}')) await member.contenders.redisson();
    await member.redis(...words);
    expect(member.unserved()).toEqual([expect.stringMatching(cause)]);
  });

  it("is listed ahead if it is Consul's semaphore, and not if it is served", async () => {
    const member = await bridgedMember(3);
    for (const join of Object.values(member.contenders)) {
      const holder = await join();
      expect(member.unserved()).toEqual([]);
      await holder.release();
    }
    const id = await member.session();
    await member.consul(`PUT kv/job/${id}?acquire=${id}&flags=${SEMAPHORE_FLAGS}`);
    expect(member.unserved()).toEqual([expect.stringMatching(/semaphore/)]);
  });

  it.each([
    ['a fair lock', redissonFair('uuid:1'), redissonFair('uuid:1')],
    [
      'a write lock',
      redissonWrite,
      script(
        "redis.call('hget', KEYS[1], 'mode') redis.call('del', KEYS[1])",
        ['job'],
        'uuid:2:write',
      ),
    ],
    ['a set', ['SADD', 'job', 'me'], ['SREM', 'job', 'me']],
  ])('can be renewed and released at level 4: %s', async (_, acquire, release) => {
    const member = await bridgedMember(3);
    await member.redis(...acquire);
    const next = await member.contenders.etcd();
    await member.raise(4);
    expect([await member.redis('PEXPIRE', 'job', LONG), await next.holds()]).toEqual([1, false]);
    await member.redis(...release);
    expect(await next.holds()).toBe(true);
  });
});

describe("the counter of Redisson's fenced lock", () => {
  const COUNTER = 'redisson_lock_token:{report}';
  const next = ({ redis }: BridgedMember, key = COUNTER) =>
    redis(...script("return redis.call('incr', KEYS[1])", [key]));

  it.each([0, 2])(
    'goes on above lost tokens after a restore of a backup with %i',
    async (saved) => {
      const [lost, restored] = [await bridgedMember(4), await bridgedMember(4)];
      let highest = 0;
      for (let count = 0; count < saved + 2; count++) highest = await next(lost);
      for (let count = 0; count < saved; count++) await next(restored);
      await restored.apply(encodeAdvanceRevision(2 ** 40));
      const token = await next(restored);
      expect(token).toBeGreaterThan(highest);
      expect(await restored.redis('GET', COUNTER)).toBe(String(token));
    },
  );

  it('goes on from an imported value, and counts from 1 at level 3', async () => {
    const [member, old] = [await bridgedMember(4), await bridgedMember(3)];
    await member.redis('SET', COUNTER, 5000);
    expect([await next(member), await next(member, 'other'), await next(old)]).toEqual([
      5001, 1, 1,
    ]);
  });
});
