import { expect, it } from 'vitest';
import { guardedCommand, guardedUpdate, parseToken, raiseMark, TokenSigner } from '../src/index.ts';
import { NOT_TOKENS } from './suite.ts';

it('takes tokens as the clients of all protocols give them', () => {
  expect(parseToken(42)).toBe(42);
  expect(parseToken(42n)).toBe(42);
  expect(parseToken('9007199254740991')).toBe(Number.MAX_SAFE_INTEGER);
  expect(parseToken(Buffer.from('0000000100000002', 'hex'))).toBe(2 ** 32 + 2);
});

it('refuses what no lock can have given', () => {
  const wrong = [0, -1, 1.5, Number.NaN, 2 ** 53, '', ' 7', '7e3', '0x10', '9007199254740992', -3n];
  for (const value of [...wrong, Buffer.alloc(4), Buffer.alloc(8, 0xff), null, undefined]) {
    expect(() => parseToken(value as never), String(value)).toThrow(TypeError);
  }
});

it('every function that takes a token refuses those values', () => {
  const entries = [
    (token: never) => guardedUpdate('mysql', { table: 't', set: {}, where: { id: 1 }, token }),
    (token: never) => raiseMark('mysql', 'stock', token),
    (token: never) => guardedCommand({ mark: 'mark', command: ['DEL', 'stock'], token }),
    (token: never) => new TokenSigner('secret').sign('stock', token),
  ];
  for (const entry of entries) {
    for (const token of NOT_TOKENS) expect(() => entry(token), String(token)).toThrow(TypeError);
  }
});

it('statements carry the token as a number, so that 10 is above 9', () => {
  const row = { table: 't', set: {}, where: { id: 1 } };
  expect(guardedUpdate('sqlite', { ...row, token: '10' }).values).toEqual([10, 1, 10]);
  expect(raiseMark('sqlite', 'stock', 10n)[0]?.values).toEqual(['stock', 10]);
});

it('a Redis command cannot overwrite its own mark', () => {
  const command = ['SET', 'stock', 1] as const;
  expect(() => guardedCommand({ mark: 'stock', command, token: 7 })).toThrow('key of its own');
});
