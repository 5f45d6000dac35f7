import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { BinaryReader, BinaryWriter } from '../src/binary.ts';
import { readByteString, writeByteString } from '../src/bytes.ts';

describe('the binary writer', () => {
  it.each(['u8', 'u16', 'u32', 'u64be', 'f64', 'varint'] as const)(
    'grows in the middle of a %s',
    (kind) => {
      for (let before = 0; before <= 8; before++) {
        const bytes = new BinaryWriter(8).raw(new Uint8Array(before))[kind](200).take();
        expect(new BinaryReader(bytes, before)[kind]()).toBe(200);
      }
    },
  );

  it.each([1, 2, 3, 4, 5, 6, 7])(
    'gives a varint one more byte from 128 to the power of %i',
    (n) => {
      const bytesOf = (value: number) => [...new BinaryWriter().varint(value).take()];
      expect(bytesOf(128 ** n - 1)).toEqual([...Array(n - 1).fill(255), 127]);
      expect(bytesOf(128 ** n)).toEqual([...Array(n).fill(128), 1]);
    },
  );

  it.each([-1, 2 ** 32])('refuses %d as a u32', (value) => {
    expect(() => new BinaryWriter().u32(value)).toThrow(RangeError);
  });

  it('refuses Infinity as a varint', () => {
    expect(() => new BinaryWriter().varint(Infinity)).toThrow(RangeError);
  });

  it('never writes again what it has handed over, and all of it reads back', async () => {
    const piece = fc.record({
      number: fc.maxSafeNat(),
      bytes: fc.oneof(fc.uint8Array({ maxLength: 30 }), fc.uint8Array({ size: 'large' })),
      end: fc.constantFrom('cut', 'copy', 'take'),
    });
    const textOf = (bytes: Uint8Array) => Buffer.from(bytes).toString('latin1');
    await fc.assert(
      fc.property(fc.array(piece), (pieces) => {
        const writer = new BinaryWriter(1024);
        const written = pieces.map(({ number, bytes, end }) => {
          writer.varint(number).byteString(textOf(bytes));
          return writer.range(Uint8Array.of(7, ...bytes, 7), 1, bytes.length + 1)[end]();
        });
        const read = written.map((bytes) => {
          const reader = new BinaryReader(bytes);
          return [reader.varint(), reader.byteString(), reader.byteString(), reader.remaining];
        });
        expect(read).toEqual(
          pieces.map(({ number, bytes }) => [number, textOf(bytes), textOf(bytes), 0]),
        );
      }),
    );
  });
});

describe('the binary reader', () => {
  it('takes no word for a recent one that differs only inside', () => {
    const words = ['SET', 'SAT', 'SET', 'lock:1:a', 'lock:2:a', 'lock:1:a', 'l\xffck:1:a'];
    const writer = new BinaryWriter();
    for (const word of words) writer.byteString(word);
    const reader = new BinaryReader(writer.take());
    expect(words.map(() => reader.byteString())).toEqual(words);
  });
});

it('a byte string that is written or read past the end of its buffer is cut there', () => {
  const buffer = Buffer.alloc(40, '.');
  writeByteString(buffer, 20, 'x'.repeat(30));
  expect(readByteString(buffer, 19, 50)).toBe(`.${'x'.repeat(20)}`);
});
