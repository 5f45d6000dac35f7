import { expect, it } from 'vitest';
import {
  BACKUP_EXPECTED_OPTION,
  COMMAND_PARTS,
  encodePart,
  encodeRaiseFeatureLevel,
  encodeRestored,
  encodeSetOption,
} from '../src/index.ts';
import { Driver } from './driver.ts';
import { command, TOY } from './toy.ts';

const VOID = { kind: 'void', reason: 'malformed' };
const RESTORED = encodeRestored({
  clusterId: 2n,
  members: [{ id: 4, name: 'n4', etcdId: 4n, peerAddress: '127.0.0.1:4' }],
});

/** A machine at level 9, whose toy commands need the level `since`. */
function open(since = 9): Driver {
  const procedures = TOY.procedures!.map((one) => ({ ...one, since }));
  const driver = new Driver([{ ...TOY, procedures }]);
  for (const member of [1, 2, 3]) driver.hello(member, 1, { featureLevel: 9 });
  driver.apply(encodeRaiseFeatureLevel(9));
  return driver;
}

it.each([
  ["applies a joined command of the cluster's level", 9, command(), { kind: 'done' }],
  ['voids a joined command of a higher level, as an older member would', 10, command(), VOID],
  ['voids a joined command that may run only outside the log', 9, RESTORED, VOID],
])('%s', (_, since, whole, outcome) => {
  const driver = open(since);
  driver.apply(encodePart(whole, 0, 2));
  expect(driver.apply(encodePart(whole, 2, whole.length))).toMatchObject([outcome]);
  expect(driver.reloaded().machine.size(COMMAND_PARTS)).toBe(0);
});

it('a restored cluster expects no backup', () => {
  const driver = open();
  driver.apply(encodeSetOption(BACKUP_EXPECTED_OPTION.name, true));
  expect(driver.machine.option(BACKUP_EXPECTED_OPTION)).toBe(true);
  expect(driver.apply(RESTORED)).toMatchObject([{ kind: 'done' }]);
  expect(driver.reloaded().machine.option(BACKUP_EXPECTED_OPTION)).toBe(false);
});
