import { gzipSync } from 'node:zlib';
import { MemoryBudget } from '@lockstep/listener';
import { beforeEach, expect, it, vi } from 'vitest';
import { ErrorCode } from '../src/http2/protocol.ts';
import { Http2Stream } from '../src/http2/stream.ts';
import { GrpcCall } from '../src/session/grpc/grpc-call.ts';
import { MessageReader } from '../src/session/grpc/message-reader.ts';
import type { Method } from '../src/session/grpc/methods.ts';
import type { Peer } from '../src/session/grpc/peer.ts';
import { framed } from './raw-call.ts';
import { newConnection } from './scheduled.ts';

let posted: (() => void)[];
let peer: Peer;
let nowMs = 0;

beforeEach(() => {
  posted = [];
  const scheduler = { post: (run: () => void) => void posted.push(run) };
  const connection = newConnection(scheduler, () => nowMs);
  const [unfinished, unread] = [new MemoryBudget(10_000), new MemoryBudget(10_000)];
  peer = { connection, shared: { unfinished, unread } } as Peer;
});

/** A call whose client takes no answer. */
function call(method: Partial<Method>, headers = {}): [GrpcCall, Http2Stream] {
  const output = { unsentBytes: 0, wake: () => undefined, control: () => undefined };
  const forget = (stream: Http2Stream): void => stream.listener.closed();
  const stream = new Http2Stream(1, { output, forget } as never);
  stream.hasEnded = true;
  const served = { requestBytesMax: 1000, takesOne: true, decode: String, run: () => undefined };
  const made = new GrpcCall(
    stream,
    new Map(Object.entries(headers)),
    { ...served, ...method },
    peer,
  );
  stream.listener = made;
  return [made, stream];
}

it('yields to other work after each costly request of a stream', () => {
  const taken: unknown[] = [];
  const take = (request: unknown): void => {
    taken.push(request);
    nowMs += 20;
  };
  const run = (one: GrpcCall): void => one.onRequest(take);
  const [one] = call({ takesOne: false, run }, { 'grpc-encoding': 'gzip' });
  one.data(Buffer.concat(['a', 'b', 'c'].map((text) => framed(gzipSync(text), 1))));
  one.ready();
  expect(taken).not.toContain('c');
  while (posted.length > 0) posted.shift()!();
  expect(taken).toEqual(['a', 'b', 'c']);
});

it('gives up the answers that have waited longest when all clients together read too little', () => {
  const calls = [1, 2, 3, 4].map(() => call({}));
  const resets = calls.map(([, stream]) => vi.spyOn(stream, 'reset'));
  for (const [one] of calls) one.answer(Buffer.alloc(4000));
  expect(calls.map(([, stream]) => stream.isOver)).toEqual([true, true, false, false]);
  expect(resets[0]).toHaveBeenCalledWith(ErrorCode.enhanceYourCalm);
  for (const [, stream] of calls) stream.close();
  expect(peer.shared.unread.bytes).toBe(0);
});

it('keeps requests that wait without a copy of all for each byte that comes', () => {
  const reader = new MessageReader();
  const allocated = vi.spyOn(Buffer, 'allocUnsafe');
  const sent = Buffer.concat(Array<Buffer>(100).fill(framed(Buffer.from('abc'))));
  for (const byte of sent) {
    reader.add(Buffer.from([byte]));
    reader.keep();
  }
  const copies = allocated.mock.calls.length;
  allocated.mockRestore();
  expect(copies).toBeLessThan(50);
  for (let at = 0; at < 100; at++) expect(reader.next().toString()).toBe('abc');
  expect(reader.length).toBe(0);
});
