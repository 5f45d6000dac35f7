import { expect, it } from 'vitest';
import { hashText, StateHasher } from '../src/records/state-hash.ts';

it.each([
  [4, 'bd17dae55e6449d5'],
  [7, '977332b5304864fe'],
  [45, 'a36f4eca7846c00d'],
  [16384, '0b20b9e98ce1d899'],
  [16387, 'a2f21c2381a85969'],
  [16388, '010f0c5810a568be'],
  [40001, '10c1932c5eb87c15'],
])('a row of %i bytes has the hash that stored checkpoints have', (length, hash) => {
  const row = Uint8Array.from({ length }, (_, i) => i % 251);
  const { a, b } = new StateHasher().start(16).text('key').finish(row, 4);
  expect(hashText(a, b)).toBe(hash);
});
