import { expect, it } from 'vitest';
import { digestOf } from '../src/wire/digest.ts';

/** Lengths around each change of method, with the answers of the xxhash library. */
const KNOWN: readonly (readonly [length: number, digest: string])[] = [
  [0, '2d06800538d394c2'],
  [1, '4c5cca45d0f4811f'],
  [3, 'de31dc6f857de05c'],
  [4, '4096389f9b7508e9'],
  [8, 'a2531ca9bc96d2f3'],
  [9, '5c524f921e1bf5c1'],
  [16, 'ee77c8a8ffd8a230'],
  [17, '52bed7fe433711c6'],
  [32, '924947473d17d6c9'],
  [33, 'eb60dc3465fa59b3'],
  [64, '84107b991359b565'],
  [65, 'a1d9f2fd06bc6080'],
  [96, '3f3c540122056418'],
  [97, 'ce4dff711377fddd'],
  [128, '9a2f37300d60586c'],
  [129, '948c53319c03562f'],
  [144, '72467e0b5dd44123'],
  [240, '6bc234dfc9ae5843'],
  [241, '4bddf45e258b6299'],
  [256, '266a2c816cbb31c5'],
  [1023, 'f2ca2e0f5a21fcf1'],
  [1024, 'bd7c43cd9a89cb69'],
  [1025, '66c4487c41e127a7'],
  [1026, 'a8f001935bfb42cf'],
  [2049, '581cd184fd9b76c5'],
  [70000, 'c26ac8ab2335bfc4'],
];

it.each(KNOWN)('digest of %i bytes', (length, digest) => {
  const bytes = Array.from({ length }, (_, i) => (i * 131 + length * 7) & 255);
  expect(digestOf(Buffer.from(bytes).toString('latin1'))).toBe(digest);
});
