import { encodeCommand } from '@lockstep/model';
import { expect, test } from 'vitest';
import { QUEUE, queueKey } from '../src/bridge/queue.ts';
import type { Transaction } from '../src/index.ts';
import { Driver } from './driver.ts';
import { PLAIN, TOY } from './toy.ts';

const share = { owner: 'ann', deadline: 9000 };
const note = (fields: object) => (tx: Transaction) => {
  tx.put(PLAIN, 'l', tx.get(PLAIN, 'l')!.value, { token: 'keep' });
  tx.setLockNote(PLAIN, 'l', { ...tx.lockNote(PLAIN, 'l')!, ...fields });
};
const contender = { place: 0, role: 0, key: 'l', owner: 'ann', since: 0, mirrors: [] } as const;

test.each([
  ['the last share frees the lock', note({ sharers: [] })],
  ['an owner has one share', note({ sharers: [share, share] })],
  ['neither reentrant nor closed', note({ sharers: [share], holds: 2 })],
  [
    'only a bound name has a queue',
    (tx: Transaction) => tx.put(QUEUE, queueKey('l', 1), contender),
  ],
])('in tests, a faulty procedure is stopped by the rule: %s', (rule, run) => {
  const faulty = { id: 0x7f01, version: 1, name: 'faulty', readOnly: false, decode() {}, run };
  const driver = new Driver([TOY, { name: 'faulty', keyspaces: [], procedures: [faulty] }]);
  driver.do({ do: 'acquire', name: 'l', owner: 'ann', px: 1000 });
  const command = encodeCommand({
    procedure: faulty.id,
    version: 1,
    principal: 0,
    session: undefined,
    args: new Uint8Array(),
  });
  expect(() => driver.apply(command)).toThrow(rule);
});
