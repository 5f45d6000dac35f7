import { expect, it } from 'vitest';
import { applyChange, configurationOf } from '../src/members.ts';

// A refusal would let this member go on with other members than a newer release has.
it.each([1, 2, 3])('has no result for an unknown change of member %i', (id) => {
  const members = new Map([
    [1, { id: 1, address: 'a:1' }],
    [2, { id: 2, address: 'b:1', isRemoved: true }],
  ]);
  expect(applyChange(members, configurationOf([1]), { kind: 'newer', id })).toBeUndefined();
});
