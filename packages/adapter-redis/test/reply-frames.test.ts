import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { ReplyFrames } from '../src/migration/forward/reply-frames.ts';

const FRAMES = [
  '+OK\r\n',
  `-ERR ${'long '.repeat(20)}\r\n`,
  ':12\r\n',
  '$-1\r\n',
  '*-1\r\n',
  '*0\r\n',
  '$0\r\n\r\n',
  '$8\r\n*2\r\n$1\r\n\r\n',
  '*2\r\n*2\r\n:5\r\n$1\r\n\n\r\n_\r\n',
  '%2\r\n+a\r\n,1.5\r\n+b\r\n~1\r\n#t\r\n',
  '>2\r\n$10\r\ninvalidate\r\n_\r\n',
  '|1\r\n+ttl\r\n:3\r\n=7\r\ntxt:a\r\n\r\n',
  '!3\r\nERR\r\n',
  '(12345678901234567890123456789012345678901234567890\r\n',
];

it('cuts replies at their ends, wherever the chunks end', async () => {
  const sizes = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1 });
  await fc.assert(
    fc.property(fc.array(fc.constantFrom(...FRAMES)), sizes, (sent, sizes) => {
      const [bytes, frames] = [Buffer.from(sent.join('')), new ReplyFrames()];
      const found: string[] = [];
      for (let at = 0, i = 0; at < bytes.length; at += sizes[i++ % sizes.length]!) {
        found.push(...frames.push(bytes.subarray(at, at + sizes[i % sizes.length]!)).map(String));
      }
      expect([found, frames.buffered]).toEqual([sent, 0]);
    }),
  );
});
