import { describe, expect, it } from 'vitest';
import {
  dueUndoneRecord,
  encodeForceNewCluster,
  encodeRaiseFeatureLevel,
  undoneUntil,
} from '../src/index.ts';
import { Driver } from './driver.ts';

const RECOVERY = encodeForceNewCluster({ member: 1, clusterId: 2n, peerAddress: '' });

function recoveredAtLevel4() {
  const driver = new Driver();
  for (const member of [1, 2, 3]) driver.hello(member, 1, { featureLevel: 5 });
  driver.apply(encodeRaiseFeatureLevel(4));
  const lost = driver.machine.revision + 1;
  driver.apply(RECOVERY);
  expect(driver.machine.featureLevel).toBe(4);
  return { driver, lost, jump: driver.machine.revision };
}

describe('what a recovery below level 5 undid', () => {
  it('is known at once, and enters the state only at level 5', () => {
    const { driver, lost, jump } = recoveredAtLevel4();
    expect(undoneUntil(driver.machine, lost)).toBe(jump);
    expect(undoneUntil(driver.reloaded().machine, lost)).toBeUndefined();

    driver.apply(encodeRaiseFeatureLevel(5));
    driver.apply(dueUndoneRecord(driver.machine)!);
    expect(undoneUntil(driver.reloaded().machine, lost)).toBe(jump);
    expect(dueUndoneRecord(driver.machine)).toBeUndefined();
  });

  it('stays undone in a copy of the state that is recovered again', () => {
    const { driver, lost, jump } = recoveredAtLevel4();
    const copy = driver.reloaded();
    copy.apply(RECOVERY);
    expect(undoneUntil(copy.machine, lost)).toBe(jump);
    expect(undoneUntil(copy.machine, jump)).toBeUndefined();
  });
});
