import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { headerBlock } from '../src/http2/header-block.ts';
import { HeaderDecoder } from '../src/http2/header-decoder.ts';
import { HeaderReader } from '../src/http2/header-reader.ts';
import { ErrorCode } from '../src/http2/protocol.ts';
import type { Field } from '../src/http2/static-table.ts';

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');

function decode(decoder: HeaderDecoder, block: Buffer): string[] {
  const fields: string[] = [];
  decoder.decode(block, ([name, value]) => fields.push(`${name}: ${value}`));
  return fields;
}

const request = (path: string, scheme: string): string[] => [
  ...[':method: GET', `:scheme: ${scheme}`, `:path: ${path}`, ':authority: www.example.com'],
];
const requests = [
  request('/', 'http'),
  [...request('/', 'http'), 'cache-control: no-cache'],
  [...request('/index.html', 'https'), 'custom-key: custom-value'],
];
const date = (second: number): string => `date: Mon, 21 Oct 2013 20:13:${second} GMT`;
const location = 'location: https://www.example.com';
const cookie = 'set-cookie: foo=ASDJKHQKBZXOQWEOPIUAXQWEOIU; max-age=3600; version=1';
const responses = [
  [':status: 302', 'cache-control: private', date(21), location],
  [':status: 307', 'cache-control: private', date(21), location],
  [':status: 200', 'cache-control: private', date(22), location, 'content-encoding: gzip', cookie],
];
/** The examples of responses are for a table of 256 bytes. */
const SMALL_TABLE = '3fe101';

describe('examples of RFC 7541, appendix C', () => {
  it.each([
    [
      'C.2.1',
      '400a 6375 7374 6f6d 2d6b 6579 0d63 7573 746f 6d2d 6865 6164 6572',
      'custom-key: custom-header',
    ],
    ['C.2.2', '040c 2f73 616d 706c 652f 7061 7468', ':path: /sample/path'],
    ['C.2.3', '1008 7061 7373 776f 7264 0673 6563 7265 74', 'password: secret'],
    ['C.2.4', '82', ':method: GET'],
  ])('%s', (_, block, field) => {
    expect(decode(new HeaderDecoder(), hex(block))).toEqual([field]);
  });

  it.each([
    [
      'C.3, requests',
      requests,
      [
        '8286 8441 0f77 7777 2e65 7861 6d70 6c65 2e63 6f6d',
        '8286 84be 5808 6e6f 2d63 6163 6865',
        '8287 85bf 400a 6375 7374 6f6d 2d6b 6579 0c63 7573 746f 6d2d 7661 6c75 65',
      ],
    ],
    [
      'C.4, requests in Huffman code',
      requests,
      [
        '8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff',
        '8286 84be 5886 a8eb 1064 9cbf',
        '8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf',
      ],
    ],
    [
      'C.5, responses',
      responses,
      [
        `${SMALL_TABLE} 4803 3330 3258 0770 7269 7661 7465 611d 4d6f 6e2c 2032 3120 4f63 7420 3230 3133
         2032 303a 3133 3a32 3120 474d 546e 1768 7474 7073 3a2f 2f77 7777 2e65 7861 6d70 6c65 2e63 6f6d`,
        '4803 3330 37c1 c0bf',
        `88c1 611d 4d6f 6e2c 2032 3120 4f63 7420 3230 3133 2032 303a 3133 3a32 3220 474d 54c0 5a04 677a
         6970 7738 666f 6f3d 4153 444a 4b48 514b 425a 584f 5157 454f 5049 5541 5851 5745 4f49 553b 206d
         6178 2d61 6765 3d33 3630 303b 2076 6572 7369 6f6e 3d31`,
      ],
    ],
    [
      'C.6, responses in Huffman code',
      responses,
      [
        `${SMALL_TABLE} 4882 6402 5885 aec3 771a 4b61 96d0 7abe 9410 54d4 44a8 2005 9504 0b81 66e0 82a6
         2d1b ff6e 919d 29ad 1718 63c7 8f0b 97c8 e9ae 82ae 43d3`,
        '4883 640e ffc1 c0bf',
        `88c1 6196 d07a be94 1054 d444 a820 0595 040b 8166 e084 a62d 1bff c05a 839b d9ab 77ad 94e7 821d
         d7f2 e6c7 b335 dfdf cd5b 3960 d5af 2708 7f36 72c1 ab27 0fb5 291f 9587 3160 65c0 03ed 4ee5 b106
         3d50 07`,
      ],
    ],
  ])('%s', (_, expected, blocks) => {
    const decoder = new HeaderDecoder();
    expect(blocks.map((block) => decode(decoder, hex(block.replace(/\s/g, ''))))).toEqual(expected);
  });
});

describe('header blocks', () => {
  it('are read as they were written, whatever came before', async () => {
    const name = fc.stringMatching(/^[a-z][a-z0-9-]{0,20}$/);
    const field = fc.tuple(name, fc.stringMatching(/^[ -~]{0,200}$/));
    const decoder = new HeaderDecoder();
    await fc.assert(
      fc.property(fc.array(field), (fields: Field[]) => {
        const expected = fields.map(([key, value]) => `${key}: ${value}`);
        expect(decode(decoder, headerBlock(fields))).toEqual(expected);
      }),
    );
  });

  it('mean something or end the connection, whatever their bytes', async () => {
    const decoder = new HeaderDecoder();
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300 }), (bytes) => {
        try {
          decode(decoder, Buffer.from(bytes));
        } catch (error) {
          expect(error).toMatchObject({ code: expect.any(Number) });
        }
      }),
    );
  });

  it('that name a large field again and again are refused, and later ones understood', () => {
    const reader = new HeaderReader();
    const large = Buffer.alloc(4000, 'x');
    reader.read(Buffer.concat([hex('4001 61 7fa11e'), large]));
    expect(reader.read(Buffer.alloc(16_000, 0xbe))).toBe(ErrorCode.enhanceYourCalm);
    expect(reader.read(hex('be'))).toEqual(new Map([['a', large.toString()]]));
  });

  it('are not taken for earlier ones of the same bytes once the table has changed', () => {
    const reader = new HeaderReader();
    const newest = hex('be');
    reader.read(hex('4001 61 01 31'));
    const read = () => [0, 1, 2].map(() => (reader.read(newest) as Map<string, string>).get('a'));
    expect(read()).toEqual(['1', '1', '1']);
    reader.read(hex('4001 61 01 32'));
    expect(read()).toEqual(['2', '2', '2']);
  });
});
