import { expect, it } from 'vitest';
import { BROKEN, decodeDoubts, encodeDoubts } from '../src/requests/departures.ts';

const HELD_UP = { pipeline: 0, state: 'departed-in-fault' };

it('reports the order of requests, and refuses an unknown state', () => {
  const doubted = new Map([
    [5, { pipeline: 5, state: 'departed', orderedBelow: 3, followsSkip: true }],
    [6, { ...HELD_UP, orderedBelow: 0, followsSkip: false }],
    [7, { pipeline: BROKEN, state: 'doubted', orderedBelow: 7, followsSkip: false }],
  ]);
  const payload = encodeDoubts({ incarnation: 2, doubted });
  expect(decodeDoubts(payload)).toEqual({ incarnation: 2, doubted });
  expect(() => decodeDoubts(payload.with(2, 3))).toThrow('the state of a caller is unknown');
  expect(() => decodeDoubts(payload.with(-1, 2))).toThrow('the flags of a doubt are unknown');
});
