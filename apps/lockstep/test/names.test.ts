// A name that is typed means itself, and a command that is printed works when it is pasted.

import { execFileSync } from 'node:child_process';
import { Readable } from 'node:stream';
import { abbreviated, commandLine, named, shownName } from '@lockstep/model/internal/names';
import { keyBytes, keyText } from '@lockstep/replica';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { expect, it, onTestFinished, vi } from 'vitest';
import { RawClient } from '../../../test/support/redis.ts';
import { operatedMember } from './operated-member.ts';

const open = () => operatedMember([], {}, FEATURE_LEVEL);

/** The words after `lockstep`, as a shell reads them. */
const pasted = (line: string): string[] =>
  execFileSync('sh', ['-c', `printf '%s\\0' ${line}`], { encoding: 'utf8' })
    .split('\0')
    .slice(1, -1);

const PIECES = [
  ...['a', '7', ' ', '-', '--', ' -- ', '\\', '\\x', '\\x2d', '\\x5cx', '\\x~', "'", '"', '`'],
  ...['$(a)', '!', '~', '=', '*', '#', '\0', '\t', '\n', '\x1b', 'é', '😀', '\u200c', '\ufffd'],
].map((text) => Buffer.from(text).toString('latin1'));

/** Byte strings, of which every fifth is long. */
function names(count: number): string[] {
  let state = 1;
  const below = (limit: number) => {
    state = (state * 48_271) % 2_147_483_647;
    return state % limit;
  };
  const piece = () => PIECES[below(PIECES.length + 2)] ?? String.fromCharCode(128 + below(128));
  const all = Array.from({ length: count }, (_, at) =>
    Array.from({ length: at % 5 === 4 ? 300 + below(20_000) : 1 + below(5) }, piece).join(''),
  );
  return [...new Set(all)];
}

it('a shown name is visible text that stands for the same bytes', () => {
  for (const name of names(200)) {
    const shown = shownName(keyText(name));
    expect(keyBytes(shown) === name && !/[\p{C}\ufffd]|^ | $| {2}/u.test(shown), shown).toBe(true);
  }
});

it('`inspect` and the `unlock` that it prints reach a lock of any name and length', async () => {
  const { run, ports, get } = await open();
  const redis = await RawClient.open(ports.redis);
  onTestFinished(() => redis.close());
  const all = names(30);
  for (const name of all) await redis.call('LOCK', 'ACQUIRE', name, 'w', 'EX', '600');
  const held = async () => (await get('locks')).locks.map((lock) => lock.name);
  for (const name of all.map(keyText)) {
    const { out } = await run(...pasted(commandLine`lockstep inspect ${named(abbreviated(name))}`));
    const before = await held();
    await run(...pasted(/^To release it: (.*)/m.exec(out)?.[1] ?? expect.fail(`${name}: ${out}`)));
    expect(await held()).toEqual(before.filter((other) => other !== name));
  }
  expect(await held()).toEqual([]);
});

it('`locks` and `history` find a lock by the name that they show', async () => {
  const { run, redis } = await open();
  await redis('LOCK', 'ACQUIRE', 'a\tb ', 'w', 'EX', 600);
  const shown = 'a\\x09b\\x20';
  for (const [command, name] of [
    ['locks', shown],
    ['history', shown],
    ['history', 'a\\x09*'],
  ])
    expect((await run(command!, '--escaped', name!)).out).toMatch(/a\\x09b\\x20 +(│|\(redis)/);
});

it('a backslash in a name is literal, unless --escaped is given', async () => {
  const { run, redis } = await open();
  const [typed, other] = ['mnt\\x2ddata', 'mnt-data'];
  const at = (...words: string[]) => run(...words, '--protocol', 'redis');
  await redis('SET', other, 'theirs');
  await at('put', typed, 'mine');
  expect([await redis('GET', typed), await redis('GET', other)]).toEqual(['mine', 'theirs']);
  expect((await at('get', '--prefix', 'mnt\\x')).out).toContain('mine');
  await at('del', typed);
  expect([await redis('GET', typed), await redis('GET', other)]).toEqual([null, 'theirs']);
  await at('del', '--escaped', typed);
  expect(await redis('GET', other)).toBeNull();

  for (const name of [typed, other]) await redis('LOCK', 'ACQUIRE', name, 'w', 'EX', 600);
  await run('unlock', '--force', typed);
  expect([await redis('EXISTS', typed), await redis('EXISTS', other)]).toEqual([0, 1]);

  await run('bridge', 'add', '--literal', 'b\\x41', '--redis', 'r\\x41');
  expect((await run('bridge', 'list')).out).toMatch(/b\\x5cx41 .*redis r\\x5cx41/);
  await run('tenant', 'add', 'pay', '--prefix', 'redis=p\\x41');
  expect((await run('tenant', 'show', 'pay')).out).toContain('p\\x5cx41');
});

it.each([
  [['bad\ufffdbyte'], 'not UTF-8'],
  [['--escaped', 'tools\\xz'], 'a backslash as \\x5c'],
  [['--escaped', 'long\\x~0123abcd'], 'a backslash as \\x5c'],
])('`del` refuses %j, which could name another key', async (words, why) => {
  await expect((await open()).run('del', ...words)).rejects.toThrow(why);
});

it('`put` refuses empty input, and stores an empty argument', async () => {
  const { run, json } = await open();
  await run('put', 'password', 'hunter2');
  const stdin = vi.spyOn(process, 'stdin', 'get').mockReturnValue(Readable.from([]) as never);
  onTestFinished(() => stdin.mockRestore());
  await expect(run('put', 'password')).rejects.toThrow('empty standard input');
  expect((await json('get', 'password')).value.text).toBe('hunter2');
  await run('put', 'password', '');
  expect((await json('get', 'password')).value.text).toBe('');
});
