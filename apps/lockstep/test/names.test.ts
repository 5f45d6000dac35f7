// @module-tag change

// A name that is typed means itself, and a command that is printed works when it is pasted.

import { execFileSync } from 'node:child_process';
import { Readable } from 'node:stream';
import {
  abbreviated,
  commandLine,
  named,
  readingsOf,
  searchFor,
  shownName,
} from '@lockstep/model/names';
import { keyBytes, keyText } from '@lockstep/replica';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { expect, it, onTestFinished, vi } from 'vitest';
import { excerpt } from '../../../packages/admin/src/bridges/places.ts';
import { arbitraryNames } from '../../../test/support/arbitrary-names.ts';
import { RawClient } from '../../../test/support/redis.ts';
import { operatedMember } from './operated-member.ts';

const open = () => operatedMember([], {}, FEATURE_LEVEL);

/** The words after `lockstep`, as a shell reads them. */
const pasted = (line: string): string[] =>
  execFileSync('sh', ['-c', `printf '%s\\0' ${line}`], { encoding: 'utf8' })
    .split('\0')
    .slice(1, -1);

it('a shown name is visible text that stands for the same bytes', () => {
  for (const name of arbitraryNames(200)) {
    const shown = shownName(keyText(name));
    expect(keyBytes(shown) === name && !/[\p{C}\ufffd]|^ | $| {2}/u.test(shown), shown).toBe(true);
  }
});

it('a search finds a name by each text that shows it', () => {
  for (const bytes of arbitraryNames(300, 300)) {
    const name = keyText(bytes);
    const shown = shownName(name);
    const cut = shownName(`${name.slice(0, 150).replace(/[\ud800-\udbff]$/, '')}…`);
    for (const text of [shown, excerpt(bytes), ...(name.length > 150 ? [cut] : [])]) {
      const isMeant = (one) => (one.isHead ? name.startsWith(one.name) : name === one.name);
      expect(readingsOf(text).some(isMeant), text).toBe(true);
      expect([searchFor(text)([name]), searchFor(text)(['other'])], text).toEqual([true, false]);
    }
  }
});

it('`inspect` and the `unlock` that it prints reach a lock of any name and length', async () => {
  const { run, ports, get } = await open();
  const redis = await RawClient.open(ports.redis);
  onTestFinished(() => redis.close());
  const all = arbitraryNames(30);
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
