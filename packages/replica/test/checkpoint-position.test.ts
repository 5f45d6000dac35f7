import { BinaryFormatError } from '@lockstep/model';
import { expect, it } from 'vitest';
import { decodePosition, encodePosition } from '../src/checkpoint/checkpoint-writer.ts';

const configuration = {
  voters: [1, 2, 3],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

it("notices every flipped bit of a checkpoint's position", () => {
  for (let index = 1; index <= 40; index++) {
    const bytes = encodePosition({ index, term: 1, configuration });
    for (let bit = 0; bit < 8 * bytes.length; bit++) {
      const damaged = Uint8Array.from(bytes);
      damaged[bit >> 3]! ^= 1 << (bit & 7);
      expect(() => decodePosition(damaged), `index ${index}, bit ${bit}`).toThrow(
        BinaryFormatError,
      );
    }
  }
});

it('reads the position of release 0.1.0, which has no checksum', () => {
  const position = { index: 7, term: 1, configuration };
  expect(decodePosition(encodePosition(position).subarray(0, -4))).toEqual(position);
});
