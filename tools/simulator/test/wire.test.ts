import { expect, it } from 'vitest';
import { FrameSplitter } from '../src/wire/jute.ts';
import { decodeReply, ReplySplitter } from '../src/wire/resp.ts';

/** The stream in chunks of each possible size. */
const chunkings = (bytes: Buffer): Buffer[][] =>
  Array.from(bytes, (_, at) => at + 1).map((size) =>
    Array.from({ length: Math.ceil(bytes.length / size) }, (_, i) =>
      bytes.subarray(i * size, (i + 1) * size),
    ),
  );

it('finds the ends of RESP replies, wherever the stream is cut', () => {
  const replies = [
    ...['+OK\r\n', '$-1\r\n', '*-1\r\n', '*0\r\n', '$0\r\n\r\n', '$4\r\n*1\r\n\r\n'],
    ...['*2\r\n*1\r\n:7\r\n-ERR\r\n', '%1\r\n+k\r\n~1\r\n_\r\n', '>1\r\n=5\r\ntxt:a\r\n'],
  ];
  for (const chunks of chunkings(Buffer.from(replies.join('')))) {
    const splitter = new ReplySplitter();
    const found: string[] = [];
    for (const chunk of chunks) {
      splitter.push(chunk);
      for (let one = splitter.next(); one; one = splitter.next()) found.push(one.toString());
    }
    expect(found).toEqual(replies);
  }
});

it('decodes RESP2, and refuses anything else', () => {
  const decode = (text: string) => decodeReply(Buffer.from(text), 'utf8', Error);
  const reply = '*4\r\n$2\r\né\r\n*1\r\n:-7\r\n$-1\r\n-ERR no\r\n';
  expect(decode(reply)).toEqual(['é', [-7], null, new Error('ERR no')]);
  expect(() => decode('_\r\n')).toThrow('no RESP2 reply begins with _');
});

it('finds the ends of ZooKeeper frames, wherever the stream is cut', () => {
  for (const chunks of chunkings(Buffer.from('\0\0\0\x02ab\0\0\0\0\0\0\0\x01c'))) {
    const splitter = new FrameSplitter();
    const found = chunks.flatMap((chunk) => {
      splitter.push(chunk);
      return Array.from(splitter.take(), String);
    });
    expect(found).toEqual(['ab', '', 'c']);
  }
});
