// Real blocks are read by the tests of checkpoints and of ZooKeeper's snapshots.
import { expect, it } from 'vitest';
import { BinaryFormatError, uncompressSnappy } from '../src/index.ts';

// 17 bytes: the literal "abc", then a copy with each of the three widths of offset.
const BLOCK = Buffer.from('11 08616263 0903 0e0200 0f0d000000'.replaceAll(' ', ''), 'hex');

it('decodes literals, and copies that overlap their own output', () => {
  expect(uncompressSnappy(BLOCK, 17).toString()).toBe('abcabcabcbcbcabca');
});

it('refuses a block that is cut off, or is larger than the limit', () => {
  for (let length = 0; length < BLOCK.length; length++) {
    expect(() => uncompressSnappy(BLOCK.subarray(0, length), 17)).toThrow(BinaryFormatError);
  }
  expect(() => uncompressSnappy(BLOCK, 16)).toThrow(BinaryFormatError);
});
