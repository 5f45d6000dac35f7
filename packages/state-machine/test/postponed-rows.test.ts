import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { rounds } from '../../../test/support/rounds.ts';
import { encodeCheckHash, HASH_CHECK_ENTRIES } from '../src/index.ts';
import { play, turn } from './arbitrary.ts';
import { Driver } from './driver.ts';
import { command, type Step } from './toy.ts';

function postponing() {
  const driver = new Driver();
  driver.postpones = true;
  return driver;
}

const rowsOf = ({ checkpoint }: Driver) => new Map([...checkpoint].sort());
const put = (key: string, value = 'x'): Step => ({ do: 'put', in: 'plain', key, value });
const plainRows = ({ written }: Driver) => written.filter((key) => key.startsWith('\0\x11'));

/** Returns a driver that writes each entry at once, and one that compares its hash within entries. */
function pair(isAsked: () => boolean) {
  const [eager, lazy] = [new Driver(), postponing()];
  const hashes = new Map<number, string>();
  eager.afterTransaction = () => void hashes.set(eager.index, eager.machine.stateHash());
  lazy.afterTransaction = () => {
    if (isAsked()) expect(lazy.machine.stateHash()).toBe(hashes.get(lazy.index));
  };
  return [eager, lazy] as const;
}

function expectSame(eager: Driver, lazy: Driver) {
  expect(lazy.machine.stateHash()).toBe(eager.machine.stateHash());
  expect(rowsOf(lazy)).toEqual(rowsOf(eager));
  expect(lazy.reloaded().machine.stateHash()).toBe(eager.machine.stateHash());
}

describe('postponed rows', () => {
  test('give the same checkpoint and hashes, whenever they are asked for', async () => {
    const turns = fc.array(turn, { minLength: 1, maxLength: 40, size: 'max' });
    await fc.assert(
      fc.property(turns, fc.integer({ min: 1, max: 40 }), (list, every) => {
        let transactions = 0;
        const [eager, lazy] = pair(() => ++transactions % every === 0);
        const incarnations: number[] = [];
        for (const one of list) {
          play(eager, [...incarnations], one);
          play(lazy, incarnations, one);
          if (one.reload && one.elected) expectSame(eager, lazy);
        }
        expectSame(eager, lazy);
      }),
      { numRuns: rounds(40, 400) },
    );
  });

  test.each([
    ['', 'put delete', 0],
    ['', 'put put delete', 0],
    ['', 'put put put', 1],
    ['', 'put delete put', 1],
    ['put', 'put delete', 1],
    ['put', 'delete put delete', 1],
  ])('after "%s" is stored, "%s" writes %i rows', (stored, steps, count) => {
    const driver = postponing();
    const rowsAfter = (words: string) => {
      driver.written.length = 0;
      for (const word of words.split(' ').filter(Boolean))
        driver.do(word === 'put' ? put('k') : { do: 'delete', in: 'plain', key: 'k' });
      driver.machine.stateHash();
      return plainRows(driver).length;
    };
    rowsAfter(stored);
    expect(rowsAfter(steps)).toBe(count);
    expect(driver.reloaded().machine.stateHash()).toBe(driver.machine.stateHash());
  });

  test('of a large entry are written while it runs, and the hash stays that of the last one', () => {
    const [eager, lazy] = pair(() => plainRows(lazy).length > 1);
    const many = (from: number) =>
      command(...Array.from({ length: 2500 }, (_, i) => put(`k${from + i}`)));
    const compare = lazy.afterTransaction;
    let writtenWithin = 0;
    lazy.afterTransaction = () => {
      writtenWithin = plainRows(lazy).length;
      compare();
    };
    for (const driver of [eager, lazy]) {
      driver.do(put('k1', 'old'));
      driver.apply(many(0), many(2000), command({ do: 'delete', in: 'plain', key: 'k2' }));
    }
    expect(writtenWithin).toBe(1 + 4500);
    expectSame(eager, lazy);
  });

  test('do not keep a replay from checking the hashes in the log', () => {
    const driver = postponing();
    driver.index = HASH_CHECK_ENTRIES - 1;
    driver.do(put('k'));
    const check = encodeCheckHash(HASH_CHECK_ENTRIES, '0123456789abcdef');
    expect(() => driver.apply(check)).toThrow(/the majority's is/);
  });
});
