// @module-tag change

// Exit code 0 means that the thing is done. Each command that changes a running cluster gets a
// target that matches nothing, and one that it can only partly serve. Printed advice is run.
import { execFileSync } from 'node:child_process';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { addTenant } from '@lockstep/tenants/testing';
import { describe, expect, it } from 'vitest';
import { isLong } from '../../../test/support/rounds.ts';
import { ADAPTERS } from '../src/adapters/registry.ts';
import { operatedMember } from './operated-member.ts';
import { lockstep } from './run-command.ts';

const PROTOCOLS = ['etcd', 'zookeeper', ...(isLong ? ['redis', 'consul'] : [])];

async function open(protocol: string, level = FEATURE_LEVEL) {
  const member = await operatedMember([], {}, level);
  const words = (line: string) => [...line.split(' '), '--protocol', protocol];
  const run = async (line: string) => (await member.run(...words(line))).out;
  const read = async (key: string) => (await member.json(...words(`get ${key}`))).value.text;
  /** Puts each `key=value`, and returns the last revision. */
  async function put(...pairs: string[]): Promise<number> {
    for (const pair of pairs) await run(`put ${pair.replace('=', ' ')}`);
    return member.state.revision;
  }
  await run('track /');
  return { ...member, command: member.run, run, read, put };
}

/** Runs the command at the end of a line, as a shell reads it. */
async function follow(printed: string): Promise<string> {
  expect(printed).toContain(': lockstep ');
  const script = `printf '%s\\0' ${/: lockstep (.*)/.exec(printed)![1]}`;
  const [name, ...rest] = execFileSync('sh', ['-c', script], { encoding: 'utf8' }).split('\0');
  return (await lockstep(name!, '--yes', ...rest.slice(0, -1))).out;
}

const failure = (running: Promise<unknown>): Promise<string> =>
  running.then(() => 'exit code 0', String);

describe.each(PROTOCOLS)('in %s', (protocol) => {
  it('a rollback fails for a name that matches nothing, and can be repeated otherwise', async () => {
    const { run, put } = await open(protocol);
    await put('/gone/a=1');
    await run('del /gone/a');
    const to = `--to ${await put('/app/url=good', '/same/a=1')} --yes`;
    await put('/app/url=bad', '/new/a=1');
    for (const name of ['/app/ulr', '/ap/', '/x --prefix', '/x --dry-run', '/x -o json'])
      expect(await failure(run(`rollback ${name} ${to}`)), name).toContain('matches no key');
    await run(`rollback / ${to}`);
    for (const name of ['/', '/app/url', '/new/', '/new/a', '/same/', '/same/a', '/gone/a'])
      expect(await run(`rollback ${name} ${to}`), name).toContain('Nothing to roll back');
  });

  it('the advice for a folder without its slash reaches no sibling', async () => {
    const { run, put, read } = await open(protocol);
    const revision = await put('/apple=first', '/app/url=good');
    await put('/app/url=hunter2', '/app2/url=theirs', '/apple=second');
    await follow(await failure(run(`rollback /app --to ${revision} --yes`)));
    expect([await read('/app/url'), await read('/app2/url')]).toEqual(['good', 'theirs']);
    await follow(await run('erase /app --yes').catch(String));
    expect(await run('changes /')).not.toContain('hunter2');
    expect(await run('changes /apple')).toContain('first');
  });

  it('--partial restores the keys beside an erased value', async () => {
    const { run, put, read } = await open(protocol);
    const rollBack = `rollback / --to ${await put('/max=20', '/password=old')} --yes`;
    await put('/max=0', '/password=new');
    await run('erase /password --yes');
    expect(await failure(run(rollBack))).toMatch(/was erased.*add --partial/);
    expect(await read('/max')).toBe('0');
    expect(await failure(run(`${rollBack} --partial`))).toContain('1 key could not');
    expect([await read('/max'), await read('/password')]).toEqual(['20', 'new']);
  });

  it('unchanged writes evict no change', async () => {
    const { run, put, read, command } = await open(protocol);
    await command('option', 'changes-max-bytes', '5000');
    await put('/a=good', '/a=bad --reason INC-1', ...Array(6).fill('/a=bad'));
    expect(await run('changes /a')).toContain('INC-1');
    await follow(await run('changes /a'));
    expect(await read('/a')).toBe('good');
  });

  it('the suggested undo restores 1,200 keys', async () => {
    const { run, read, apply, state } = await open(protocol);
    const [store] = ADAPTERS.find(({ adapter }) => adapter.name === protocol)!.adapter.keys!;
    for (const text of ['good', 'bad']) {
      const write = {
        value: Buffer.from(text),
        form: '',
        ifRevision: text === 'bad' ? state.revision : 0,
      };
      const writes = Array.from({ length: 1200 }, (_, at) => ({ ...write, key: `/k${at}` }));
      await apply(store!.settings!.encode(writes));
    }
    expect(await follow(await run('changes /'))).toContain('Rolled back 1200 keys');
    expect(await read('/k1199')).toBe('good');
  });
});

it('the suggested undo works for any name, and skips writes that changed nothing', async () => {
  const { run, put, read } = await open('etcd', 8);
  for (const key of ['/a\tb', '/a\nb', "/it's$HOME", '/\u202e\x85', '/a\\tb', '/\\xff']) {
    await put(`${key}=good`, `${key}=bad`, `${key}=bad`);
    await follow(await run(`changes ${key}`));
    expect(await read(key), key).toBe('good');
  }
});

it('a rollback neither frees nor revives a SETNX lock, and restores a default', async () => {
  const { run, put, redis } = await open('redis');
  await redis('SETNX', '/default', '5');
  await redis('SETNX', '/passed', 'a');
  await redis('SETNX', '/released', 'a');
  await redis('SETNX', '/taken-over', '1700000000');
  const revision = await put('/max=20');
  await put('/max=0', '/default=6');
  await redis('DEL', '/passed', '/released');
  await redis('SETNX', '/passed', 'b');
  await redis('SETNX', '/new', 'b');
  await redis('GETSET', '/taken-over', '1700000060');
  const values = () =>
    redis('MGET', '/max', '/default', '/passed', '/released', '/new', '/taken-over');
  const rollback = `rollback / --to ${revision} --yes`;
  expect(await failure(run(rollback))).toContain('may be a lock');
  expect(await failure(run(`${rollback} --partial`))).toContain('4 keys could not');
  expect(await values()).toEqual(['20', '5', 'b', null, 'b', '1700000060']);
});

it.each([7, 8])('--partial restores the keys beside a Redis set, at level %i', async (level) => {
  const { run, put, read, redis } = await open('redis', level);
  await redis('SADD', '/hosts', 'a');
  const revision = await put('/max=20');
  await put('/max=0');
  await redis('SADD', '/hosts', 'b');
  expect(await run('changes /')).not.toContain('To undo');
  expect(await failure(run(`rollback / --to ${revision} --partial --yes`))).toContain(
    '1 key could',
  );
  expect(await read('/max')).toBe('20');
});

it('--partial puts no znode below a parent that cannot come back', async () => {
  const { run, put, read } = await open('zookeeper');
  const revision = await put('/db=secret', '/db/a/b=1', '/max=20');
  for (const line of ['del /db/a/b', 'del /db/a', 'del /db', 'erase /db --yes', 'put /max 0'])
    await run(line);
  expect(await failure(run(`rollback / --to ${revision} --partial --yes`))).toContain(
    '3 keys could',
  );
  expect(await read('/max')).toBe('20');
  expect(await failure(read('/db'))).toContain('has no key');
});

it("erase says to compact etcd's history, also for a value of level 7 or an untracked key", async () => {
  const { run, put, raise } = await open('etcd', 7);
  await put('/password=leaked', '/password=new', 'untracked=leaked', 'untracked=new');
  await raise(8);
  expect(await run('erase /password --yes')).toMatch(/from 2 changes.*compact to revision/s);
  for (const key of ['/password', 'untracked'])
    expect(await failure(run(`erase ${key} --yes`))).toContain('compact to revision');
});

it('the other commands fail and change nothing unless they can do all of it', async () => {
  const { command, replica, state, put, redis } = await open('zookeeper');
  await addTenant(replica, 'pay');
  await put('/parent/child=1');
  await redis('LOCK', 'ACQUIRE', 'held', 'me', 'EX', 3600);
  const { revision } = state;
  for (const [line, error] of Object.entries({
    'put none 1 --if-revision 1': /changed meanwhile/,
    'del none --if-revision 1': /changed meanwhile/,
    'del /parent --protocol zookeeper': /has children/,
    'track none/ --remove': /not tracked/,
    'track /parent/ --remove --protocol zookeeper': /not tracked/,
    'unlock none --force': /not held/,
    'unlock held --token 1': /held with token/,
    'bridge remove none': /not bridged/,
    'bridge allow none --literal': /not bridged/,
    'bridge add other --redis job': /job/,
    'option none 1': /there are/,
    'option preferred-leaders n1,none': /no member is named/,
    'clients close 1-1-99999': /no open connection/,
    'member remove none': /there are n1/,
    'member promote none': /there are n1/,
    'member update none --peer 127.0.0.1:1': /there are n1/,
    'member transfer-leader none': /there are n1/,
    'member add n1 --peer 127.0.0.1:1': /another member has it/,
    'tenant add shop --prefix etcd=free/ --prefix etcd=pay/': /pay/,
    'tenant remove none': /no tenant/,
    'tenant set none --max-leases 5': /no tenant/,
    'tenant set pay --remove-prefix etcd=pay/ --remove-prefix etcd=none/': /none\//,
    'tenant set pay --remove-prefix etcd=pay/part/': /pay\/part/,
    'tenant set pay --max-leases 5 --remove-certificate none': /no certificate/,
    'tenant secret add none': /no tenant/,
    'tenant secret revoke pay 99': /no secret/,
  }))
    expect.soft(await failure(command(...line.split(' '))), line).toMatch(error);
  expect(state.revision).toBe(revision);
});

it('a command whose result is already there succeeds', async () => {
  const { command, replica } = await open('etcd');
  await addTenant(replica, 'pay');
  for (const line of [
    'del none',
    'track empty/',
    'rollback empty/ --to NOW',
    'bridge add twice',
    'option preferred-leaders n1',
    'tenant set pay --max-leases 5',
    'auth disable',
  ]) {
    const words = line.replace('NOW', `${replica.state.revision}`).split(' ');
    for (const turn of [1, 2]) expect((await command(...words)).code, `${line} ${turn}`).toBe(0);
  }
});

it("names a Redis client's certificate as the author, unless it has logged in as a user", async () => {
  const { run, redis, replica } = await open('redis');
  await redis('PING');
  for (const { connection } of replica.clients.all()) connection.certificateName = 'ops';
  await redis('SET', '/a', 1);
  await redis('ACL', 'SETUSER', 'ada', 'on', '>password', '~*', '+@all');
  await redis('AUTH', 'ada', 'password');
  await redis('SET', '/a', 2);
  expect(await run('changes /a')).toMatch(/user ops.*user ada/s);
});
