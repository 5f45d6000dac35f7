import { expect, it } from 'vitest';
import { isIntact } from '../src/wal/record-format.ts';

it('a record is still checked once V8 has optimized the check', () => {
  const zeros = Buffer.alloc(64);
  let accepted = 0;
  for (let i = 0; i < 300_000; i++) if (isIntact(zeros, 1)) accepted++;
  expect(accepted).toBe(0);
});
