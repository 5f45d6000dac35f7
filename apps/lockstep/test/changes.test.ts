// @module-tag release

// `lockstep track`, `changes`, `rollback` and `erase` at one member. Level 7 uses its journal.
import { addTenant, removeTenant } from '@lockstep/tenants/testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { BodyReader, body, OPEN, Op, ZooKeeper } from '../../../test/support/zookeeper.ts';
import { operatedMember } from './operated-member.ts';

async function open(level: number, protocol = 'etcd', bytesMax?: number) {
  const member = await operatedMember([], {}, level, bytesMax);
  const words = (line: string) => [...line.split(' '), '--protocol', protocol];
  const run = async (line: string) => (await member.run(...words(line))).out;
  const json = (line: string) => member.json(...words(line));
  async function post(path: string, fields: object) {
    const init = { method: 'POST', headers: { 'content-type': 'application/json' } };
    const body = JSON.stringify({ protocol, ...fields });
    return (await fetch(`http://${member.address}/api/${path}`, { ...init, body })).json();
  }
  const values = async () =>
    (await json('get /c/ --prefix')).keys.map(({ key, value }) => `${key}=${value.text}`).join(' ');
  await run('put /c/a old');
  await run('track /c/');
  return { ...member, command: member.run, run, json, post, values, start: member.state.revision };
}

async function zookeeperAt(port: number): Promise<ZooKeeper> {
  const client = await ZooKeeper.open(port, 60_000);
  onTestFinished(() => client.close());
  return client;
}

const SET_ACL = 7;
const LEVELS = [7, 8];
const STORES = ['etcd', 'zookeeper', 'redis', 'redis/3', 'consul'].flatMap((protocol) =>
  LEVELS.map((level) => [protocol, level] as const),
);

describe.each(STORES)('in %s at level %i', (protocol, level) => {
  it('lists changes, and rolls them back in one revision', async () => {
    const { run, values, state, json, pass, clock } = await open(level, protocol);
    await run('put /c/b kept');
    const time = `@${clock.wallMs() / 1000}`;
    pass(1000);
    for (const line of [
      'put /c/a bad --reason oops',
      'put /c/a worse',
      'del /c/b',
      'put /c/d/e new',
      'put /other x',
    ])
      await run(line);
    const listed = await run('changes /c/');
    expect(listed).toMatch(
      /from 127\.0\.0\.1:\d+ via n1, reason: oops\n {2}\/c\/a\n {4}- old\n {4}\+ bad\n/,
    );
    expect(listed).toContain('/c/b (deleted)');
    expect((await json('changes /other')).changes).toEqual([]);
    const { revision } = state;
    expect(await run(`rollback /c/ --to ${time} --dry-run`)).toContain('- worse\n    + old');
    await expect(run(`rollback /c/ --to ${time}`)).rejects.toThrow('add --yes');
    await run(`rollback /c/ --to ${time} --yes --reason undo`);
    expect(await values()).toBe('/c/a=old /c/b=kept');
    expect(state.revision).toBe(revision + 1);
    expect((await json('changes /c/a')).changes[0]).toMatchObject({ reason: 'undo' });
    expect(await run(`rollback /c/ --to ${time}`)).toContain('Nothing to roll back');
  });

  it('writes nothing if a key changes after the plan, or just before the write', async () => {
    const { run, post, start, json, values, replica } = await open(level, protocol);
    await run('put /c/a bad');
    const plan = async () => (await json(`rollback /c/ --to ${start} --dry-run`)).id;
    const rollBack = (ifPlan: string) =>
      post('rollback', { prefix: '/c/', toRevision: start, ifPlan });
    const outdated = await plan();
    await run('put /c/b new');
    expect((await rollBack(outdated)).error).toContain('changed meanwhile');
    const current = await plan();
    vi.spyOn(replica, 'submit').mockImplementationOnce((...rollback) => {
      void run('put /c/a newer').then(() => replica.submit(...rollback));
      return 0;
    });
    expect((await rollBack(current)).error).toContain('changed meanwhile');
    expect(await values()).toBe('/c/a=newer /c/b=new');
  });

  it('restores a large binary value', async () => {
    const { run, json, post } = await open(level, protocol);
    const value = {
      base64: Buffer.from(Array.from({ length: 300_000 }, (_, i) => i % 257)).toString('base64'),
    };
    const { revision } = await post('key', { action: 'put', key: '/c/a', value });
    await run('del /c/a');
    await run(`rollback /c/a --to ${revision} --yes`);
    expect((await json('get /c/a')).value).toEqual(value);
  });
});

describe.each(LEVELS)('at level %i', (level) => {
  it('leaves locks alone, and takes the lease from a setting that has got one', async () => {
    const { run, etcd, start, values } = await open(level);
    const lease = await etcd.grant(600);
    for (const key of ['/c/a', '/c/lock']) await etcd.put(key, 'leased', undefined, lease);
    await etcd.put('/c/b', 'new');
    expect(await run('changes /c/')).not.toMatch(/\/c\/lock|leased/);
    expect(await run(`rollback /c/ --to ${start} --yes`)).toContain('Rolled back 2 keys');
    expect(await values()).toBe('/c/a=old /c/lock=leased');
    await etcd.revoke(lease);
    expect(await values()).toBe('/c/a=old');
  });

  it('restores a Redis hash, and refuses what it has not kept', async () => {
    const { run, redis, state, start } = await open(level, 'redis');
    const undo = () => run(`rollback /c/ --to ${state.revision - 1} --yes`);
    await redis('HSET', '/c/h', 'größe', 'a\n"b"');
    const fields = await redis('HGETALL', '/c/h');
    await redis('DEL', '/c/h');
    await undo();
    expect(await redis('HGETALL', '/c/h')).toEqual(fields);
    for (const item of 'ab') await redis('RPUSH', '/c/list', item);
    await expect(undo()).rejects.toThrow("'/c/list' was not kept");
    await redis('FLUSHDB');
    expect(await run('changes /c/a')).toContain('too much to record');
    await expect(run(`rollback /c/a --to ${start} --yes`)).rejects.toThrow('too much to record');
  });

  it('refuses to go back over a time without tracking', async () => {
    const { run, start, state } = await open(level);
    await run('track /c/ --remove');
    await run('put /c/a unseen');
    await expect(run(`rollback /c/ --to ${start}`)).rejects.toThrow('is not tracked');
    await run('track /c/');
    await expect(run(`rollback /c/ --to ${start}`)).rejects.toThrow(
      `no further than revision ${state.revision}`,
    );
    await expect(run(`rollback / --to ${state.revision}`)).rejects.toThrow('is not tracked');
  });

  it("keeps a tenant's reason, and shows it only what it may read", async () => {
    const { run, json, replica, command, state } = await open(level, 'zookeeper');
    const former = await addTenant(replica, 'pay');
    const untracked = await command(
      'put',
      '/pay/x',
      '1',
      '--reason',
      'why',
      '--secret',
      former.secret,
    );
    expect(untracked.err).toContain('the reason was not kept');
    await run('track /pay');
    const early = state.revision;
    for (const line of ['put /pay/a former', 'del /pay/a']) await run(line);
    await removeTenant(replica, 'pay');
    const as = `--secret ${(await addTenant(replica, 'pay')).secret}`;
    await run('put /payroll/a hidden');
    const { revision } = await json('put /pay/a good');
    await run(`put /pay/a bad --reason mine ${as}`);
    const { changes } = await json(`changes /pay* ${as}`);
    expect(
      changes.map(({ after, client, reason }) => [
        after.value.text,
        client?.tenant ?? client,
        reason,
      ]),
    ).toEqual([
      ['bad', 'pay', 'mine'],
      ['good', undefined, undefined],
    ]);
    for (const line of ['changes /c/a', 'changes /', `rollback /c/ --to ${early}`, 'track /x'])
      await expect(run(`${line} ${as}`)).rejects.toThrow('tenant pay may not');
    await expect(run(`rollback /pay/ --to ${early} ${as}`)).rejects.toThrow('another owner');
    expect(await run(`rollback /pay/ --to ${revision} --yes ${as}`)).toContain('Rolled back 1 key');
  });

  it("prints clients' text as text", async () => {
    const { run } = await open(level);
    await run('put /c/\x1b[2J \x07\r\x9b --reason a\nb');
    expect(await run('changes /c/')).toMatch(/^[ -~\n]*reason: a\S+b\n[ -~\n]*$/);
  });

  it('does not write a key that the plan had left alone', async () => {
    const { json, post, etcd, start, values } = await open(level);
    const lease = await etcd.grant(600);
    await etcd.delete('/c/a');
    await etcd.put('/c/a', 'leased', undefined, lease);
    await etcd.put('/c/b', 'new');
    const { id: ifPlan } = await json(`rollback /c/ --to ${start} --dry-run --partial`);
    await etcd.revoke(lease);
    expect((await post('rollback', { prefix: '/c/', toRevision: start, ifPlan })).error).toContain(
      'meanwhile',
    );
    expect(await values()).toBe('/c/b=new');
  });

  it('takes no lock without a lease for a setting', async () => {
    const { command, get, redis, consul, contenders } = await open(level);
    const scopes = Object.entries({ etcd: 'job', zookeeper: '/job/', redis: 'job', consul: 'job' });
    for (const [protocol, prefix] of scopes) await command('track', prefix, '--protocol', protocol);
    await command('option', 'redis-lock-prefixes', 'job:');
    await redis('SETNX', 'job:1', 'me');
    await consul('PUT kv/jobs/.lock?flags=16210313421097356768', { Limit: 2, Holders: {} });
    await (await contenders.redis()).release();
    await contenders.etcd();
    for (const [protocol, prefix] of scopes)
      expect((await get(`changes?protocol=${protocol}&prefix=${prefix}`)).changes).toEqual([]);
  });

  it('keeps only the author of a huge transaction, and still rolls back other keys', async () => {
    const { run, redis, start } = await open(level, 'redis', 2 ** 30);
    const keys = Array.from({ length: 20 }, (_, i) => `/c/big/${i}`);
    for (const key of keys) await redis('SETRANGE', key, 1_000_000, 'x');
    await redis('DEL', ...keys);
    await run('put /c/a bad');
    expect(await run('changes /c/big/1 --limit 1')).toMatch(/127\.0\.0\.1.*\n.*too much to record/);
    await expect(run(`rollback /c/ --to ${start}`)).rejects.toThrow('too much to record');
    expect(await run(`rollback /c/a --to ${start} --yes`)).toContain('Rolled back 1 key');
  });

  it('creates no parent of a znode that it has not recorded', async () => {
    const { run, json } = await open(level, 'zookeeper');
    const { revision } = await json('put /c parent');
    for (const line of ['del /c/a', 'del /c']) await run(line);
    await expect(run(`rollback /c/a --to ${revision}`)).rejects.toThrow(
      "parent '/c' does not exist",
    );
    await run(`rollback /c/ --to ${revision} --yes`);
    expect((await json('get /c')).value.text).toBe('parent');
  });

  it('goes back to a state that existed, although the clock went back', async () => {
    const { run, clock, pass, values } = await open(level);
    const target = clock.wallMs() + 1000;
    const ahead = vi.spyOn(clock, 'wallMs').mockReturnValue(target + 1000);
    await run('put /c/a bad');
    ahead.mockRestore();
    await run('put /c/b later');
    pass(3000);
    await run(`rollback /c/ --to @${target / 1000} --yes`);
    expect(await values()).toBe('/c/a=old');
  });

  it('succeeds only if all settings are as they were', async () => {
    const { run, redis, start, post, get, values } = await open(level, 'redis');
    const rollBack = (more = '') => run(`rollback /c/ --to ${start} --yes${more}`);
    await redis('SET', '/c/a', 'bad', 'EX', 86_400);
    await rollBack();
    expect([await redis('GET', '/c/a'), await redis('TTL', '/c/a')]).toEqual(['old', -1]);
    await redis('DEL', '/c/a');
    await redis('SET', '/c/a', 'holder', 'NX', 'EX', 600);
    await redis('SET', '/c/b', 'new');
    await expect(rollBack()).rejects.toThrow("nothing was changed: '/c/a' cannot be rolled back");
    const plan = await get(`rollback?protocol=redis&prefix=/c/&toRevision=${start}`);
    expect(plan).toMatchObject({ leftAlone: ['/c/a'], unrestored: ['/c/a'] });
    const refused = await post('rollback', { prefix: '/c/', toRevision: start, ifPlan: plan.id });
    expect(refused.error).toContain('cannot be rolled back');
    expect(await values()).toBe('/c/a=holder /c/b=new');
    await expect(rollBack(' --partial')).rejects.toThrow('1 key could not be rolled back');
    expect(await values()).toBe('/c/a=holder');
  });

  it('rolls back all of a hash and its neighbours on a full cluster, or nothing', async () => {
    const { run, redis, state, command } = await open(8, 'redis');
    await command('option', 'quota-backend-bytes', '1000000');
    await redis('HSET', '/c/pool', 'max', 10);
    const { revision } = state;
    await redis('HSET', '/c/pool', 'max', 99);
    await redis('SET', '/c/new', 1);
    let filled = 0;
    while ((await redis('SET', `fill${filled}`, 'x'.repeat(100_000))) === 'OK') filled++;
    const read = async () => [await redis('HGET', '/c/pool', 'max'), await redis('GET', '/c/new')];
    await expect(run(`rollback /c/ --to ${revision} --yes`)).rejects.toThrow(
      /^(the store is full|EXECABORT)/,
    );
    expect(await read()).toEqual(['99', '1']);
    await redis('DEL', 'fill0', 'fill1');
    await run(`rollback /c/ --to ${revision} --yes`);
    expect(await read()).toEqual(['10', null]);
    expect(await redis('KEYS', '/c/pool*')).toEqual(['/c/pool']);
  });

  it('puts no old password under an ACL that was opened since', async () => {
    const { run, json, state, ports } = await open(level, 'zookeeper');
    const client = await zookeeperAt(ports.zookeeper);
    const unreadable = [{ ...OPEN[0]!, perms: 30 }];
    await client.call(Op.create, body.create('/c/db', 'hunter2', 0, unreadable));
    const rollBack = `rollback /c/ --to ${state.revision} --yes`;
    await client.call(Op.setData, body.setData('/c/db', 'see the vault'));
    await client.call(SET_ACL, body.setAcl('/c/db', OPEN));
    if (level === 7) {
      await expect(run(rollBack)).rejects.toThrow('has another ACL');
      await run('del /c/db');
    } else expect(await run('changes /c/db')).toMatch(/- \(ACL \S+:cdwa\)\n +\+ \(ACL \S+:cdrwa\)/);
    await run(rollBack);
    expect((await json('get /c/db')).value.text).toBe('hunter2');
    await expect(client.get('/c/db')).rejects.toThrow('-102');
  });

  it('shows a tenant nothing from before its right began, but keeps its own changes', async () => {
    const { run, replica, command, state } = await open(level, 'redis');
    const [pay, shop] = [await addTenant(replica, 'pay'), await addTenant(replica, 'shop')];
    await run('track pay:');
    const { revision } = state;
    for (const line of ['put pay:db hunter2', 'del pay:db']) await run(line);
    await command('tenant', 'set', 'shop', '--add-read-prefix', 'redis=pay:');
    await command('tenant', 'set', 'pay', '--max-leases', '5');
    await run('put pay:db public');
    const shown = await run(`changes pay: --secret ${shop.secret}`);
    expect(shown).toContain('+ public');
    expect(shown).not.toContain('hunter2');
    const plan = `rollback pay: --to ${revision + 1} --dry-run --secret ${shop.secret}`;
    await expect(run(plan)).rejects.toThrow('its present rights');
    expect(await run(`changes pay: --secret ${pay.secret}`)).toContain('hunter2');
  });
});

it('pages through one large transaction, and notices the loss of any of its files', async () => {
  const { run, redis, start, journal, files, get } = await open(7, 'redis', 2 ** 20);
  await redis(
    'MSET',
    ...Array.from({ length: 40 }, (_, i) => [`/c/${i}`, 'x'.repeat(1500)]).flat(),
  );
  const keys: string[] = [];
  for (let before = ''; before !== undefined;) {
    const page = await get(`changes?protocol=redis&prefix=/c/&limit=7&before=${before}`);
    keys.push(...page.changes.map(({ key }) => key));
    before = page.next;
  }
  expect([keys.length, new Set(keys).size]).toEqual([40, 40]);
  await journal.flush();
  const finished = (await files.list()).slice(0, -1);
  expect(finished.length).toBeGreaterThan(2);
  for (const name of finished) {
    const bytes = await files.read(name, 0, Buffer.alloc(2 ** 17));
    await files.remove(name);
    await expect(run(`rollback /c/ --to ${start} --yes`)).rejects.toThrow(
      /uncertain.*missing or damaged/,
    );
    expect(await run('changes /c/')).toMatch(/^gap from .*missing or damaged/m);
    await files.writeWhole(name, bytes);
  }
  expect(await run(`rollback /c/ --to ${start} --yes`)).toContain('Rolled back 40 keys');
});

it.each([
  ['locks', "redis.call('SET', ARGV[1], 'b', 'NX', 'PX', 9) redis.call('DEL', ARGV[1])"],
  ['changes', "redis.call('SET', '/c/busy', string.rep(ARGV[1], 20))"],
])('keeps a quiet key through a flood of %s', async (flood, script) => {
  const { run, json, redis, start, journal, clock, pass } = await open(7, 'redis', 2 ** 20);
  for (let turn = 0; turn < 80; turn++) {
    await redis('SET', '/c/a', turn);
    await redis('EVAL', `for i = 1, 20 do ${script} end`, 0, 'x'.repeat(1000));
    pass(100);
    await journal.tick(clock.wallMs() + 20_000 * turn, 20_000 * turn);
  }
  expect((await json('changes /c/a')).changes).toHaveLength(80);
  expect(await run(`rollback /c/a --to ${start} --yes`)).toContain('+ old');
  if (flood === 'locks')
    expect(await run('history --lost --limit 1000')).toContain('busiest locks');
  else await expect(run(`rollback /c/ --to ${start}`)).rejects.toThrow('busiest keys');
});

it('warns of a Consul prefix that its clients cannot write', async () => {
  const { command } = await open(8);
  const warning = async (...words: string[]) =>
    (await command(...words, '--protocol', 'consul')).err;
  for (const name of ['track', 'changes']) {
    expect(await warning(name, '/config/')).toContain('without a leading slash');
    expect(await warning(name, 'config/')).toBe('');
  }
});

it('lists, pages and rolls back across the rise to level 8', async () => {
  const { run, raise, start, get, values, etcd } = await open(7);
  for (const value of 'bcd') await run(`put /c/a ${value} --reason ${value}`);
  await raise(8);
  for (const value of 'efg') await run(`put /c/a ${value} --reason ${value}`);
  await etcd.put('/c/b', 'h');
  for (const limit of [2, 4, 100]) {
    const seen: string[] = [];
    for (let before = ''; before !== undefined;) {
      const page = await get(`changes?prefix=/c/&limit=${limit}&before=${before}`);
      seen.push(...page.changes.map(({ reason, client }) => reason ?? client.protocol));
      before = page.next;
    }
    expect(seen).toEqual(['etcd', ...'gfedcb']);
  }
  await run(`rollback /c/ --to ${start} --yes`);
  expect(await values()).toBe('/c/a=old');
});

it('erases old values, also those of level 7, and records who did', async () => {
  const { run, raise, start, state, replica, values } = await open(7);
  for (const line of ['put /c/a hunter1', 'put /c/b kept']) await run(line);
  await raise(8);
  for (const value of ['hunter2', 'safe']) await run(`put /c/a ${value} --reason ${value.length}`);
  const { revision } = state;
  const { secret } = await addTenant(replica, 'pay');
  await expect(run(`erase pay/a --yes --secret ${secret}`)).rejects.toThrow('tenant pay may not');
  await expect(run('erase /c/a')).rejects.toThrow('add --yes');
  await expect(run('erase /other --yes')).rejects.toThrow(
    "no recorded change has an old value of '/other'",
  );
  expect(await run('erase /c/a --yes --reason leak')).toContain('from 3 changes');
  const listed = await run('changes /c/');
  expect(listed).not.toContain('hunter');
  expect(listed).toMatch(
    /\+ kept.*reason: 7.*via n1, reason: leak\n {2}\/c\/a \(old values erased/s,
  );
  await expect(run(`rollback /c/ --to ${start} --yes`)).rejects.toThrow('or was erased');
  await run('put /c/a bad');
  await run(`rollback /c/ --to ${revision} --yes`);
  expect(await values()).toBe('/c/a=safe /c/b=kept');
});

it('gives a restored znode its sequence number back', async () => {
  const { run, state, ports } = await open(8, 'zookeeper');
  const client = await zookeeperAt(ports.zookeeper);
  const add = async () =>
    new BodyReader((await client.call(Op.create, body.create('/c/a/item-', '', 2))).body).text();
  const [first, second] = [await add(), await add()];
  await run(`del ${first}`);
  const { revision } = state;
  for (const path of [second, '/c/a']) await run(`del ${path}`);
  await run(`rollback /c/ --to ${revision} --yes`);
  expect(await add()).toBe('/c/a/item-0000000002');
});

it('writes nothing if a key outside the plan changes just before the write', async () => {
  const { run, post, start, values, replica } = await open(8);
  await run('put /c/a bad');
  const { id: ifPlan } = JSON.parse(await run(`rollback /c/ --to ${start} --dry-run -o json`));
  vi.spyOn(replica, 'submit').mockImplementationOnce((...rollback) => {
    void post('key', { action: 'put', key: '/c/b', value: { text: 'new' } }).then(() =>
      replica.submit(...rollback),
    );
    return 0;
  });
  const { error } = await post('rollback', { prefix: '/c/', toRevision: start, ifPlan });
  expect(error).toContain('changed meanwhile');
  expect(await values()).toBe('/c/a=bad /c/b=new');
});

it('rolls back a quiet key, but not its prefix, after a busy one has lost versions', async () => {
  const { run, redis, start, command } = await open(8, 'redis');
  await command('option', 'changes-max-bytes', '20000');
  await run('put /c/a bad');
  for (let turn = 0; turn < 50; turn++) await redis('SET', '/c/busy', turn);
  await expect(run(`rollback /c/ --to ${start}`)).rejects.toThrow('busiest keys');
  expect(await run(`rollback /c/a --to ${start} --yes`)).toContain('+ old');
});

it('refuses to go back past the retention', async () => {
  const { run, start, clock, replica } = await open(8);
  await run('put /c/a bad');
  clock.advance(31 * 86_400_000);
  replica.tick();
  expect(await run('changes /c/')).not.toContain('bad');
  await expect(run(`rollback /c/ --to ${start}`)).rejects.toThrow('changes-retention-days');
});

it('adds nothing to the commands of a protocol without a tracked prefix', async () => {
  const { run, redis, replica, command } = await open(8);
  const submit = vi.spyOn(replica, 'submit');
  async function lockBytes(): Promise<number> {
    await redis('SET', 'lock', 'me', 'PX', 9000);
    return submit.mock.lastCall![0].length;
  }
  const bare = await lockBytes();
  await run('track /c/ --remove');
  expect(await lockBytes()).toBe(bare);
  await command('track', 'c:', '--protocol', 'redis');
  expect(await lockBytes()).toBeGreaterThan(bare);
});
