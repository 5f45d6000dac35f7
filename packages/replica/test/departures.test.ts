import { BinaryWriter } from '@lockstep/model';
import { expect, it } from 'vitest';
import { BROKEN, decodeDoubts, encodeDoubts } from '../src/requests/departures.ts';
import { decodeDepartures, encodeDepartures } from '../src/requests/legacy.ts';

const HELD_UP = { pipeline: 0, state: 'departed-in-fault' };

it('reports each kind of doubt, and shows 0.7.0 only the callers that were held up', () => {
  const doubted = new Map([
    [5, { pipeline: 5, state: 'departed' }],
    [6, HELD_UP],
    [7, { pipeline: BROKEN, state: 'doubted' }],
  ]);
  const payload = encodeDepartures({ incarnation: 2, doubted });
  expect(decodeDepartures(payload)).toEqual({ incarnation: 2, doubted });
  const numbers = new Float64Array(Uint8Array.from(payload).buffer);
  expect([...numbers].filter((number) => number >= 0)).toEqual([2, 6]);
});

it.each([[[]], [[4]], [[4, 5, 9]]])('reads the report %j of 0.7.0', (sequences) => {
  const writer = new BinaryWriter(64).f64(2);
  for (const sequence of sequences) writer.f64(sequence);
  expect([...decodeDepartures(writer.take()).doubted]).toEqual(
    sequences.map((at) => [at, HELD_UP]),
  );
});

it('reports the order of requests from level 9 on, and refuses an unknown state', () => {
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
