// SET NX with a TTL takes locks, and also stores codes and sessions.
import { expect, it } from 'vitest';
import { operatedMember } from './operated-member.ts';

const TAKE = 'SET reset:1 SECRET NX PX 900';

async function open(level = 7) {
  const member = await operatedMember([], {}, level);
  const { journal, files, redis, get } = member;
  async function say(lines: string): Promise<void> {
    for (const line of lines.split('; ')) await redis(...line.split(' '));
  }
  async function stored(): Promise<string> {
    await journal.flush();
    const read = async (name: string) =>
      files.read(name, 0, Buffer.alloc(await files.sizeOf(name)));
    return Buffer.concat(await Promise.all((await files.list()).map(read))).toString('latin1');
  }
  const holders = async (query = '') =>
    (await get(`history?${query}`)).holds.map(({ holder }) => holder);
  return { ...member, say, stored, holders };
}

it.each([
  'GETDEL reset:1',
  'FENCE reset:1 wrong; GUARD reset:1 1 DEL x',
  'PEXPIRE reset:1 800',
  'PEXPIRE reset:1 90000',
  'SET reset:1 SECRET PX 900',
  'SET reset:1 next IFEQ SECRET',
  'WATCH reset:1; MULTI; DEL reset:1; EXEC',
  'PERSIST reset:1',
  'RENAME reset:1 other',
  'FLUSHDB',
])('keeps only a digest after %s', async (then) => {
  const { say, pass, run, get, stored, holders, logged } = await open();
  await say(`CLIENT SETNAME mailer; ${TAKE}; ${then}`);
  pass(1000);
  const { history } = await get('lock?protocol=redis&name=reset:1');
  expect(history.at(-1)).toMatchObject({ kind: 'granted', client: { name: 'mailer' } });
  const { out } = await run('history', '--holder', 'SECRET');
  expect(out).toMatch(/granted +reset:1 \(redis\): digest:.*127\.0\.0\.1.*mailer/);
  expect(out + JSON.stringify(history) + (await stored())).not.toContain('SECRET');
  expect(await holders('name=reset:1')).toHaveLength(1);
  for (const part of ['SECRE', 'digest']) expect(await holders(`holder=${part}`)).toEqual([]);
  expect(logged.join()).not.toContain('reset:1');
});

it.each([
  `${TAKE} FENCE`,
  `${TAKE}; FENCE reset:1`,
  `${TAKE}; DELIFEQ reset:1 SECRET`,
  `${TAKE}; MULTI; DELIFEQ reset:1 SECRET; EXEC`,
  `${TAKE}; EVAL redis.call('del',KEYS[1]) 1 reset:1 SECRET`,
  `${TAKE}; EVAL redis.call('pexpire',KEYS[1],90000) 1 reset:1 SECRET`,
  `${TAKE}; PEXPIRE reset:1 800 IFEQ SECRET; PEXPIRE reset:1 900; DEL reset:1`,
  `${TAKE}; LOCK EXTEND reset:1 SECRET PX 900`,
])('keeps the owner of a lock: %s', async (lines) => {
  const { say, pass, holders, get } = await open();
  await say(lines);
  pass(1000);
  for (const query of ['', 'holder=SECRE']) expect(await holders(query)).toEqual(['SECRET']);
  expect((await get('lock?protocol=redis&name=reset:1')).history.at(-1).owner).toBe('SECRET');
});

it('keeps the owner of a bridged lock, and under a named prefix', async () => {
  const { say, run, holders, pass, logged } = await open();
  await run('option', 'redis-lock-prefixes', 'other, größe:*,');
  await say(`SET job ann NX PX 900; SET größe:1 bob NX PX 900; ${TAKE}`);
  pass(1000);
  expect((await holders()).join()).toMatch(/^redis: ann,bob,digest:/);
  await expect.poll(() => logged.join()).toContain('A key that may be a lock');
  expect(logged.join()).toContain('größe:1');
});
