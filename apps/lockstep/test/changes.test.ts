// `lockstep track`, `changes` and `rollback` at one member.
import { addTenant, removeTenant } from '@lockstep/tenants/testing';
import { describe, expect, it, vi } from 'vitest';
import { operatedMember } from './operated-member.ts';

async function open(protocol = 'etcd', bytesMax?: number) {
  const member = await operatedMember([], {}, 7, bytesMax);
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

describe.each(['etcd', 'zookeeper', 'redis', 'redis/3', 'consul'])('in %s', (protocol) => {
  it('lists changes, and rolls them back in one revision', async () => {
    const { run, values, state, json, pass, clock } = await open(protocol);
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
    const { run, post, start, json, values, replica } = await open(protocol);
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
    const { run, json, post } = await open(protocol);
    const value = {
      base64: Buffer.from(Array.from({ length: 300_000 }, (_, i) => i % 257)).toString('base64'),
    };
    const { revision } = await post('key', { action: 'put', key: '/c/a', value });
    await run('del /c/a');
    await run(`rollback /c/a --to ${revision} --yes`);
    expect((await json('get /c/a')).value).toEqual(value);
  });
});

it('leaves keys with a lease alone', async () => {
  const { run, etcd, start, values } = await open();
  const lease = await etcd.grant(600);
  for (const key of ['/c/a', '/c/lock']) await etcd.put(key, 'leased', undefined, lease);
  await etcd.put('/c/b', 'new');
  expect(await run('changes /c/')).not.toMatch(/\/c\/lock|leased/);
  expect(await run(`rollback /c/ --to ${start} --yes`)).toContain('/c/a is left alone');
  await expect(run(`rollback /c/a --to ${start}`)).rejects.toThrow('remove the lease');
  expect(await values()).toBe('/c/a=leased /c/lock=leased');
});

it('restores a Redis hash, and refuses what it has not kept', async () => {
  const { run, redis, state, start } = await open('redis');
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
  const { run, start, state } = await open();
  await run('track /c/ --remove');
  await run('put /c/a unseen');
  await expect(run(`rollback /c/ --to ${start}`)).rejects.toThrow('is not tracked');
  await run('track /c/');
  await expect(run(`rollback /c/ --to ${start}`)).rejects.toThrow(
    `no further than revision ${state.revision}`,
  );
  await expect(run(`rollback / --to ${state.revision}`)).rejects.toThrow('is not tracked');
});

it('pages through one large transaction, and notices the loss of any of its files', async () => {
  const { run, redis, start, journal, files, get } = await open('redis', 2 ** 20);
  await redis(
    'MSET',
    ...Array.from({ length: 40 }, (_, i) => [`/c/${i}`, 'x'.repeat(1500)]).flat(),
  );
  const keys: string[] = [];
  for (let before = ''; before !== undefined; ) {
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
  const { run, json, redis, start, journal, clock, pass } = await open('redis', 2 ** 20);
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

it("keeps a tenant's reason, and shows it only what it may read", async () => {
  const { run, json, replica, command, state } = await open('zookeeper');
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
  const { run } = await open();
  await run('put /c/\x1b[2J \x07\r\x9b --reason a\nb');
  expect(await run('changes /c/')).toMatch(/^[ -~\n]*reason: a\S+b\n[ -~\n]*$/);
});

it('tracks nothing at level 6', async () => {
  const { run } = await operatedMember([], {}, 6);
  await expect(run('track', '/c/')).rejects.toThrow('level 7');
});

it('does not write a key that the plan had left alone', async () => {
  const { json, post, etcd, start, values } = await open();
  const lease = await etcd.grant(600);
  await etcd.put('/c/a', 'leased', undefined, lease);
  await etcd.put('/c/b', 'new');
  const { id: ifPlan } = await json(`rollback /c/ --to ${start} --dry-run`);
  await etcd.revoke(lease);
  expect((await post('rollback', { prefix: '/c/', toRevision: start, ifPlan })).error).toContain(
    'meanwhile',
  );
  expect(await values()).toBe('/c/b=new');
});

it('takes no lock without a lease for a setting', async () => {
  const { command, get, redis, consul, contenders } = await open();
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
  const { run, redis, start } = await open('redis', 2 ** 30);
  const keys = Array.from({ length: 20 }, (_, i) => `/c/big/${i}`);
  for (const key of keys) await redis('SETRANGE', key, 1_000_000, 'x');
  await redis('DEL', ...keys);
  await run('put /c/a bad');
  expect(await run('changes /c/big/1 --limit 1')).toMatch(/127\.0\.0\.1.*\n.*too much to record/);
  await expect(run(`rollback /c/ --to ${start}`)).rejects.toThrow('too much to record');
  expect(await run(`rollback /c/a --to ${start} --yes`)).toContain('Rolled back 1 key');
});

it('creates no parent of a znode that it has not recorded', async () => {
  const { run, json } = await open('zookeeper');
  const { revision } = await json('put /c parent');
  for (const line of ['del /c/a', 'del /c']) await run(line);
  await expect(run(`rollback /c/a --to ${revision}`)).rejects.toThrow("parent '/c' does not exist");
  await run(`rollback /c/ --to ${revision} --yes`);
  expect((await json('get /c')).value.text).toBe('parent');
});

it('goes back to a state that existed, although the clock went back', async () => {
  const { run, clock, pass, values } = await open();
  const target = clock.wallMs() + 1000;
  const ahead = vi.spyOn(clock, 'wallMs').mockReturnValue(target + 1000);
  await run('put /c/a bad');
  ahead.mockRestore();
  await run('put /c/b later');
  pass(3000);
  await run(`rollback /c/ --to @${target / 1000} --yes`);
  expect(await values()).toBe('/c/a=old');
});
