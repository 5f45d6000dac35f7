import { describe, expect, it } from 'vitest';
import { reportFigure } from '../../../test/support/figures.ts';
import { resolveCommand } from '../src/commands/command-table.ts';
import { decodeFunctions, encodeFunctions } from '../src/values/dump/functions.ts';
import { withFooter } from '../src/values/dump/payload.ts';
import { CommandError } from '../src/wire/errors.ts';
import { connected } from './connected.ts';

const library = (name: string, first: string): string =>
  `#!lua name=${name}\n${first}\nredis.register_function('${name}', function() return 1 end)`;

it.each([8, 9])('at level %i, counts what reading new libraries takes', async (level) => {
  const { client } = await connected({}, undefined, level);
  const codes = Array.from({ length: 40 }, (_, i) =>
    library(`lib${i}`, 'for i = 1, 120000 do end'),
  );
  const over = 'exceeds its budget';
  expect(await client.call('FUNCTION', 'RESTORE', encodeFunctions(codes))).toContain(over);
  expect(await client.call('FUNCTION', 'RESTORE', encodeFunctions(codes.slice(30)))).toBe(
    '+OK\r\n',
  );
  await client.call('MULTI');
  const failing = library('lib', "for i = 1, 120000 do end error('no')");
  for (let i = 0; i < 40; i++) await client.call('FUNCTION', 'LOAD', failing);
  // From level 9 on, each command has its own budget.
  expect(await client.call('EXEC')).toContain(level < 9 ? over : '*40');
});

it('refuses a library that ends in a long error at once', async () => {
  const { client } = await connected();
  const code = library('lib', "error(string.rep(' script: ', 40000) .. '\\n')");
  const began = performance.now();
  expect(await client.call('FUNCTION', 'LOAD', code)).toContain('Error registering functions');
  reportFigure('library with a long error, ms', performance.now() - began);
});

it('takes no library while there is no space', () => {
  expect(resolveCommand(['FUNCTION', 'LOAD', 'x'], 2)).toMatchObject({
    flags: expect.arrayContaining(['denyoom']),
  });
});

describe('FUNCTION RESTORE', () => {
  /** Of Redis 7.0.15, for a function that returns 600 letters: compressed. */
  const PACKED =
    'f5c3404e429d1f23216c7561206e616d653d6c69620a72656469732e72656769737465725f66750b6e6374696f6e' +
    '282766272c20e0000d0b292072657475726e20276162e0ff01e0ff01e03d01052720656e64290a001c189cdb622b' +
    '083e';

  it('takes what Redis compressed, and refuses it with any byte changed', () => {
    const payload = Buffer.from(PACKED, 'hex').toString('latin1');
    const letters = 'ab'.repeat(300);
    const text = `#!lua name=lib\nredis.register_function('f', function() return '${letters}' end)`;
    expect(decodeFunctions(payload)).toEqual([text]);
    for (let i = 0; i < payload.length; i++) {
      const other = String.fromCharCode(payload.charCodeAt(i) ^ 1);
      const changed = payload.slice(0, i) + other + payload.slice(i + 1);
      expect(() => decodeFunctions(changed)).toThrow(CommandError);
    }
  });

  it('refuses libraries that are short in the payload and long outside', () => {
    // One letter, then 12,000 times 264 letters like those before them.
    const packed = `\x00x${'\xe0\xff\x00'.repeat(12_000)}`;
    const long = (bytes: number) =>
      `\x80${String.fromCharCode(bytes >>> 24, (bytes >> 16) & 255, (bytes >> 8) & 255, bytes & 255)}`;
    const library = `\xf5\xc3${long(packed.length)}${long(1 + 264 * 12_000)}${packed}`;
    expect(decodeFunctions(withFooter(library))[0]).toHaveLength(3_168_001);
    expect(() => decodeFunctions(withFooter(library + library))).toThrow('longer than 4 MiB');
  });

  it('takes what FUNCTION DUMP gives, however long', () => {
    const codes = ['', 'x'.repeat(63), 'y'.repeat(64), 'z'.repeat(16_384), 'ÿ'];
    expect(decodeFunctions(encodeFunctions(codes))).toEqual(codes);
  });
});
