// @module-tag change

// A program can use any key as a lock. The commands must not just say that such a lock is free.
import { addTenant } from '@lockstep/tenants/testing';
import { expect, it, onTestFinished } from 'vitest';
import { body, Op, ZooKeeper } from '../../../test/support/zookeeper.ts';
import { operatedMember } from './operated-member.ts';

async function operated() {
  const member = await operatedMember([], {}, 9);
  const zookeeper = await ZooKeeper.open(member.ports.zookeeper, 3_600_000);
  onTestFinished(() => zookeeper.close());
  /** The command's output or its error. */
  const typed = (line: string): Promise<string> =>
    member.run(...line.split(' ')).then(
      ({ out, err }) => out + err,
      ({ message }) => message,
    );
  const create = (path: string, mode = 0) =>
    zookeeper.call(Op.create, body.create(path, 'worker-9', mode));
  return { ...member, typed, create };
}
type Member = Awaited<ReturnType<typeof operated>>;

async function inDatabase3({ connect }: Member, ...command: string[]) {
  const redis = await connect();
  await redis.call('SELECT', 3);
  await redis.call(...command);
}

const adviceIn = (text: string) => /`lockstep (del .*?)`/.exec(text)?.[1] ?? 'no-advice';

it.each<[string, string, string, (member: Member) => Promise<unknown>]>([
  ['SETNX without EXPIRE', 'cron', 'redis', (m) => m.redis('SETNX', 'cron', 'worker-9')],
  ['HSETNX', 'cron', 'redis', (m) => m.redis('HSETNX', 'cron', 'owner', 'worker-9')],
  ['SETNX in database 3', 'cron', 'redis/3', (m) => inDatabase3(m, 'SETNX', 'cron', 'worker-9')],
  [
    'the same, by its listed name',
    '3:cron',
    'redis/3',
    (m) => inDatabase3(m, 'SETNX', 'cron', 'worker-9'),
  ],
  ['an etcd key without a lease', 'cron', 'etcd', (m) => m.etcd.put('cron', 'worker-9')],
  ['a persistent znode', '/cron', 'zookeeper', (m) => m.create('/cron')],
  ['an ephemeral znode', '/cron', 'zookeeper', (m) => m.create('/cron', 1)],
  [
    'a Consul key without a session',
    'cron',
    'consul',
    (m) => m.consul('PUT kv/cron?cas=0', 'worker-9'),
  ],
])('names the key and frees it: %s', async (_, name, protocol, take) => {
  const member = await operated();
  const { typed } = member;
  await take(member);
  const answers = [];
  for (const line of [`locks ${name}`, `inspect ${name}`, `unlock ${name} --force`])
    answers.push(await typed(line));
  const key = name.replace('3:', '');
  for (const answer of answers) {
    expect(answer).toContain(`${protocol} key '${key}'`);
    expect(answer).toContain('worker-9');
    expect(adviceIn(answer)).toBe(adviceIn(answers[0]!));
  }
  expect((await member.json('inspect', name)).keys).toMatchObject([{ protocol, key }]);
  expect(await typed(adviceIn(answers[0]!))).toMatch(/^deleted/);
  expect(await typed(`inspect ${name}`)).not.toContain('lockstep del');
});

it('names the key of a lock that has a history, and spares its next holder', async () => {
  const { typed, redis } = await operated();
  await redis('SET', 'cron', 'worker-8', 'NX', 'EX', 60);
  expect(await typed('inspect cron')).not.toContain('lockstep del');
  await redis('DEL', 'cron');
  await redis('SETNX', 'cron', 'worker-9');
  const advice = adviceIn(await typed('inspect cron'));
  await redis('DEL', 'cron');
  await redis('SETNX', 'cron', 'worker-10');
  expect(await typed(advice)).toContain('has changed meanwhile');
  expect(await redis('GET', 'cron')).toBe('worker-10');
});

it('points to the listed name of a lock in another database', async () => {
  const member = await operated();
  await inDatabase3(member, 'SET', 'cron', 'worker-9', 'NX', 'EX', '60');
  for (const line of ['inspect cron', 'unlock cron --force']) {
    const answer = await member.typed(line);
    expect(answer).toContain('`lockstep inspect 3:cron --admin');
    expect(answer).not.toContain('lockstep del');
  }
});

it("lists a znode's children instead of advising a delete that would fail", async () => {
  const { typed, create } = await operated();
  for (const path of ['/cron', '/cron/worker']) await create(path);
  const [, listing] = /`lockstep (get .*?)`/.exec(await typed('inspect /cron'))!;
  expect(await typed(listing!)).toContain('/cron/worker');
});

it('keeps to the chosen protocol, and escapes a value', async () => {
  const { typed, redis, etcd } = await operated();
  await redis('SETNX', 'cron', '\x1b[2J');
  await etcd.put('cron', 'x'.repeat(5000));
  expect(await typed('inspect cron --protocol redis')).not.toContain('etcd key');
  expect(await typed('unlock cron --force --protocol etcd')).not.toContain('redis key');
  for (const line of ['inspect cron', 'unlock cron --force']) {
    const answer = await typed(line);
    expect(answer).toContain('\\u001b[2J');
    expect(answer.length).toBeLessThan(1000);
  }
});

it("shows a tenant its own key, and nothing of another's", async () => {
  const { typed, redis, replica } = await operated();
  const { secret } = await addTenant(replica, 'pay');
  for (const key of ['pay:cron', 'shop:cron']) await redis('SETNX', key, 'worker-9');
  for (const command of ['inspect', 'unlock --force']) {
    expect(await typed(`${command} pay:cron --secret ${secret}`)).toContain('worker-9');
    const [taken, free] = [
      await typed(`${command} shop:cron --secret ${secret}`),
      await typed(`${command} shop:no --secret ${secret}`),
    ];
    expect(taken.replace('shop:cron', 'shop:no')).toBe(free);
  }
});

it('does not advise deleting the keys of a bridged lock', async () => {
  const { typed, redis } = await operated();
  await redis('LOCK', 'ACQUIRE', 'job', 'worker-9', 'EX', 60);
  for (const line of ['inspect job', 'inspect job --protocol redis'])
    expect(await typed(line)).not.toContain('lockstep del');
});
