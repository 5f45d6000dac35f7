import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { formatCountdown, formatDuration, sentence } from '../src/text/format.ts';
import { splitName, splitValue } from '../src/text/invisible.ts';
import { bytesOf, hexDump, indentJson } from '../src/text/value.ts';
import { diffValues } from '../src/text/value-diff.ts';

describe('invisible characters', () => {
  const marked = (parts) =>
    parts.map(({ text, escaped }) => (escaped ? `⟨${text}⟩` : text)).join('');

  it.each([
    ['a\u202eb', 'a⟨U+202E⟩b'],
    ['\u0000\u001b[0m', '⟨U+0000⟩⟨U+001B⟩[0m'],
    ['a\u200b\u00a0\u3164\u{e0041}\ud800', 'a⟨U+200B⟩⟨U+00A0⟩⟨U+3164⟩⟨U+E0041⟩⟨U+D800⟩'],
    ['a\r\n', 'a⟨\\r⟩\n'],
    ['größe 锁 🔒 قفل', 'größe 锁 🔒 قفل'],
  ])('in %j are shown as %s', (text, shown) => expect(marked(splitValue(text))).toBe(shown));

  it('are spelled in a name as the commands spell them', () => {
    expect(marked(splitName(' a\u200c\\xff\n'))).toBe('⟨\\x20⟩a⟨\\xe2\\x80\\x8c\\xff\\x0a⟩');
  });

  it('leave the lines of a value alone', () => {
    expect(splitValue('a\n\tb\r')).toEqual([
      { text: 'a\n\tb', escaped: false },
      { text: '\\r', escaped: true },
    ]);
  });
});

describe('values', () => {
  it('are indented as JSON.stringify indents them', async () => {
    const property = fc.property(fc.array(fc.jsonValue()), (value) => {
      expect(indentJson(JSON.stringify(value))).toBe(JSON.stringify(value, null, 2));
    });
    await fc.assert(property, { seed: 1 });
  });

  it('keep their large numbers and repeated keys', () => {
    expect(indentJson('{"id":9007199254740993,"id":1.0}')).toBe(
      '{\n  "id": 9007199254740993,\n  "id": 1.0\n}',
    );
    expect(indentJson('{"cut":')).toBeUndefined();
  });

  it('are dumped in hex', () => {
    expect(hexDump(bytesOf({ base64: '/0EA' }))).toMatch(/^000000 {2}ff 41 00 +\.A\.$/);
  });
});

describe('a diff', () => {
  const changes = (before, after) =>
    diffValues({ text: before }, { text: after })
      ?.filter(({ kind }) => kind !== 'same')
      .map(({ kind, text }) => `${kind} ${text.trim()}`);

  it('compares JSON field by field', () => {
    expect(changes('{"a":1,"b":2}', '{"a":1,"b":3}')).toEqual(['removed "b": 2', 'added "b": 3']);
  });

  it('is empty only for equal values', () => {
    expect(changes('a', 'a')).toEqual([]);
    expect(changes('a', 'a\n')).toEqual(['added ']);
    expect(changes('[1]', '[ 1]')).toEqual(['removed [1]', 'added [ 1]']);
    expect(changes('', 'a')).toEqual(['added a']);
    expect(diffValues({ base64: '/w==' }, { base64: '/g==' })).toHaveLength(2);
  });
});

it('formats times and messages', () => {
  expect([999, 1999, 59_999, 61_000, 3_660_000, 90e6].map(formatDuration)).toEqual([
    '999ms',
    '1.9s',
    '59s',
    '1m 01s',
    '1h 01m',
    '1d 01h',
  ]);
  expect([0, 1, 59_001].map(formatCountdown)).toEqual(['0s', '1s', '1m 00s']);
  expect(['the disk is full', 'n1 is down.'].map(sentence)).toEqual([
    'The disk is full.',
    'n1 is down.',
  ]);
});
