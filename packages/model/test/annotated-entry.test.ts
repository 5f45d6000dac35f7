import { expect, it } from 'vitest';
import { BinaryFormatError, decodeEntry, EntryKind, encodeEntry } from '../src/index.ts';

const run = { origin: 2, incarnation: 1, first: 1, commands: [] };
const plain = { kind: EntryKind.Commands, time: 0, wall: 0, renewals: [], runs: [run, run, run] };
const newer = { revision: 9, keys: [0xfffffffe], counts: [1, 'all', 'not-late'] as const };

it('stores late runs and unreachable members after the runs', () => {
  const entry = { ...plain, unreachable: [3], newer };
  const bytes = encodeEntry(entry);
  const tail = [1, 3, 9, 1, 254, 255, 255, 255, 3, 1, 0];
  expect([...bytes]).toEqual([2, ...encodeEntry(plain).subarray(1), ...tail]);
  expect(decodeEntry(bytes)).toEqual(entry);
});

it('refuses a run that names more keys than the entry has', () => {
  const bytes = encodeEntry({ ...plain, newer: { ...newer, counts: [2, 0, 0] } });
  expect(() => decodeEntry(bytes)).toThrow(BinaryFormatError);
});

it('stores which runs have lost their callers, and refuses other flags', () => {
  const runs = [0, 1, 0].map((start, at) => ({ start, hasDeparted: at === 0 }));
  const entry = { ...plain, unreachable: [], newer: { ...newer, runs } };
  const bytes = encodeEntry(entry);
  expect([...bytes]).toEqual([
    3,
    ...encodeEntry({ ...plain, newer }).subarray(1),
    0,
    1,
    1,
    0,
    0,
    0,
  ]);
  expect(decodeEntry(bytes)).toEqual(entry);
  expect(() => decodeEntry(Uint8Array.from(bytes).fill(2, -1))).toThrow('run flags 2');
});

it.each([
  ['strict', undefined, [0]],
  [
    'holds, with leave to take',
    Array(3).fill({ start: 0, hasDeparted: true, mayTake: true }),
    [1, 0, 2, 0, 2, 0, 2],
  ],
  ['holds', [0, 1, 0].map((start) => ({ start, hasDeparted: true })), [1, 0, 1, 1, 1, 0, 1]],
])('stores closed connections under the rule %s', (_, runs, tail) => {
  const entry = { ...plain, unreachable: [], newer: { ...newer, runs, pipelines: [5, 0, 5] } };
  const bytes = encodeEntry(entry);
  expect([...bytes]).toEqual([
    4,
    ...encodeEntry({ ...plain, newer }).subarray(1),
    5,
    0,
    5,
    ...tail,
  ]);
  expect(decodeEntry(bytes)).toEqual(entry);
});
