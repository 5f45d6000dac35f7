import { describe, expect, test } from 'vitest';
import { encodeRaiseFeatureLevel, lockInfo, lockQueue } from '../src/index.ts';
import { Driver } from './driver.ts';
import { dump } from './dump.ts';
import { PLAIN } from './toy.ts';

const acquire = (owner: string, wait = 0) =>
  ({ do: 'acquire', name: 'l', owner, px: 0, wait }) as const;
const queue = ({ machine }: Driver) =>
  lockQueue(machine, PLAIN, 'l').map(({ owner, waiter }) => `${owner}@${waiter.origin}`);

/** Ann holds the lock; Ben waits at member 1 for 100 ms, Cat behind him at member 2. */
function start(level: number): Driver {
  const driver = new Driver();
  for (const member of [1, 2, 3]) driver.hello(member, 1, { featureLevel: 2 });
  driver.apply(encodeRaiseFeatureLevel(level));
  driver.do(acquire('ann'));
  driver.doAs(1, 1, acquire('ben', 100));
  driver.doAs(2, 1, acquire('cat'));
  driver.story();
  return driver;
}

describe('an owner that asks again', () => {
  test('has its place at the new member, whatever becomes of the former one', () => {
    let driver = start(2).reloaded();
    driver.doAs(3, 1, acquire('ben'));
    expect(driver.story()).toEqual(['waiter 2 replaced undefined']);
    expect(dump(driver.reloaded())).toEqual(dump(driver));
    driver.hello(1, 2, { featureLevel: 2 });
    driver.tick(100);
    driver = driver.reloaded();
    expect(queue(driver)).toEqual(['ben@3', 'cat@2']);
    driver.do({ do: 'release', name: 'l', owner: 'ann' });
    expect(lockInfo(driver.machine, PLAIN, 'l')?.owner).toBe('ben');
    expect(queue(driver)).toEqual(['cat@2']);
  });

  test('leaves the place as it was when the transaction is undone', () => {
    const driver = start(2);
    expect(driver.doAs(3, 1, acquire('ben'), { do: 'spend', steps: 1e9 }).kind).toBe('void');
    expect(queue(driver)).toEqual(['ben@1', 'cat@2']);
    expect(dump(driver.reloaded())).toEqual(dump(driver));
    driver.tick(100);
    expect(queue(driver)).toEqual(['cat@2']);
  });

  test('is queued twice at feature level 1, and then takes the first of its places', () => {
    const driver = start(1);
    driver.doAs(2, 1, acquire('ben'));
    expect(queue(driver)).toEqual(['ben@1', 'cat@2', 'ben@2']);
    driver.apply(encodeRaiseFeatureLevel(2));
    driver.doAs(3, 1, acquire('ben'));
    expect(queue(driver)).toEqual(['ben@3', 'cat@2', 'ben@2']);
  });

  test.each([
    [1, undefined],
    [2, true],
  ])('for what it holds is noted, at feature level %i: %s', (level, noted) => {
    const driver = start(level);
    driver.do(acquire('ann'));
    const note = driver.machine.lockNote(PLAIN, 'l');
    expect(note?.askedAgain).toBe(noted);
    expect(driver.reloaded().machine.lockNote(PLAIN, 'l')).toEqual(note);
  });
});
