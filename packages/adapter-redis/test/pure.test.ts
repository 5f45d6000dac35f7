import { createHash } from 'node:crypto';
import { BinaryReader, BinaryWriter } from '@lockstep/model';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { reportFigure } from '../../../test/support/figures.ts';
import { isTuning } from '../src/local/settings.ts';
import { type RedisValue, valueCodec } from '../src/state/value.ts';
import { formatFloat, parseFloatStrict } from '../src/wire/float.ts';
import { Matcher } from '../src/wire/glob.ts';
import { addIntegers, parseInteger } from '../src/wire/integer.ts';
import { sha1 } from '../src/wire/sha1.ts';

const bytes = fc.uint8Array().map((array) => Buffer.from(array).toString('latin1'));

describe('SHA-1', () => {
  it('is that of the platform', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300 }), (array) => {
        const text = Buffer.from(array).toString('latin1');
        expect(sha1(text)).toBe(createHash('sha1').update(array).digest('hex'));
      }),
    );
  });
});

describe('integers', () => {
  it('add as 64-bit integers do', async () => {
    const int64 = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
    await fc.assert(
      fc.property(int64, int64, (a, b) => {
        const [x, y] = [parseInteger(String(a))!, parseInteger(String(b))!];
        expect([String(x), String(y)]).toEqual([String(a), String(b)]);
        const sum = a + b;
        const fits = BigInt.asIntN(64, sum) === sum;
        expect(addIntegers(x, y)?.toString()).toBe(fits ? String(sum) : undefined);
      }),
    );
  });

  it.each(['', ' 1', '+1', '01', '-0', '1.5', '1e3', '-', '9223372036854775808'])(
    'refuse %j',
    (text) => {
      expect(parseInteger(text)).toBeUndefined();
    },
  );
});

describe('floats', () => {
  it.each([
    [1e21, '1000000000000000000000'],
    [1.5e-7, '0.00000015'],
    [-2.5e22, '-25000000000000000000000'],
    [3, '3'],
  ])('%d prints as %s', (value, text) => {
    expect(formatFloat(value)).toBe(text);
  });
});

// Every member reads them where the command stands in the log.
it.each([
  ['number', () => parseFloatStrict(`${'1'.repeat(300_000)}x`)],
  ['directive', () => isTuning(`${'-max-listpack-'.repeat(30_000)}\n`)],
])('a long text that is no %s is refused at once', (_, read) => {
  const began = performance.now();
  expect(read()).toBeFalsy();
  reportFigure('long text as a Redis argument, ms', performance.now() - began);
});

describe('glob patterns', () => {
  it.each([
    ['h?llo', 'hello', true],
    ['h*llo', 'heeeello', true],
    ['h[ae]llo', 'hillo', false],
    ['h[^e]llo', 'hallo', true],
    ['h[a-c]llo', 'hbllo', true],
    ['h[c-a]llo', 'hbllo', true],
    ['a\\*c', 'a*c', true],
    ['a\\*c', 'abc', false],
    ['*a*b', 'xxaxxbxxb', true],
    ['[abc', 'a', true],
    ['', '', true],
    ['**', '', true],
  ])('%s against %s: %s', (pattern, text, matches) => {
    expect(new Matcher().matches(pattern, text)).toBe(matches);
  });

  it('match what a regular expression matches', async () => {
    const sources = { a: 'a', b: 'b', '*': '.*', '?': '.', '[^a]': '[^a]', '\\*': '\\*' };
    const parts = fc.array(fc.constantFrom(...Object.entries(sources)), { maxLength: 6 });
    const texts = fc.string({ unit: fc.constantFrom('a', 'b', '*'), maxLength: 6 });
    const agrees = fc.property(parts, texts, (row, text) => {
      const [pattern, source] = [0, 1].map((at) => row.map((part) => part[at]).join(''));
      return new Matcher().matches(pattern!, text) === new RegExp(`^${source}$`).test(text);
    });
    await fc.assert(agrees, { numRuns: 3000 });
  });

  it('match nothing once their steps are used up', () => {
    const matcher = new Matcher(100);
    expect(matcher.matches(`[${'b'.repeat(100)}a]`, 'a')).toBe(false);
    expect([matcher.isSpent, matcher.matches('*', 'a')]).toEqual([true, false]);
  });

  it('do not take exponential time', () => {
    expect(new Matcher().matches(`${'*a'.repeat(50)}b`, 'a'.repeat(2000))).toBe(false);
  });
});

describe('stored values', () => {
  it('survive the checkpoint', async () => {
    await fc.assert(
      fc.property(bytes, fc.option(fc.nat(), { nil: undefined }), (text, deadline) => {
        const absolute = deadline === undefined ? {} : { absolute: { wallMs: 1.8e12, deadline } };
        const value: RedisValue = { kind: 'string', text, ...absolute };
        const writer = new BinaryWriter();
        valueCodec.encode(writer, value);
        expect(valueCodec.decode(new BinaryReader(writer.take()))).toEqual(value);
      }),
    );
  });
});
