// @module-tag change

import { once } from 'node:events';
import { type ClientHttp2Session, connect } from 'node:http2';
import { connect as connectTcp } from 'node:net';
import { gzipSync } from 'node:zlib';
import { invariant } from '@lockstep/model';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { PutRequest, RangeResponse } from '../src/gen/rpc.ts';
import { HTTP2_LIMITS } from '../src/http2/limits.ts';
import { Http2Stream } from '../src/http2/stream.ts';
import { KV } from '../src/wire/api.ts';
import { encodeMessage } from '../src/wire/rpc.ts';
import { b, EtcdFixture, per } from './etcd-fixture.ts';
import { answer, expectedHead, framed, open as openOn } from './raw-call.ts';

let server: EtcdFixture;
let session: ClientHttp2Session;

beforeEach(async () => {
  server = await EtcdFixture.open();
  session = connect(`http://127.0.0.1:${server.handle.port}`);
});

afterEach(async () => {
  session.destroy();
  await server.close();
});

const put = (key: string, value = b('v')): Buffer =>
  encodeMessage(PutRequest, { ...PutRequest.decode(b('')), key: b(key), value });

const open = (path: string, headers?: Record<string, string>) => openOn(session, path, headers);

const ask = (path: string, frame: Buffer, headers?: Record<string, string>) => {
  const stream = open(path, headers);
  stream.end(frame);
  return answer(stream);
};
const stored = async (key: string): Promise<string | undefined> =>
  (await server.call(KV.range, { key: b(key) })).kvs[0]?.value.toString();

it('answers with headers, a message and a status, as etcd does', async () => {
  await server.call(KV.put, { key: b('a'), value: b('1') });
  const { head, body, status } = await ask(KV.range.path, framed(b('\n\x01a')));
  expect(Object.entries(head).join(' ')).toMatch(expectedHead());
  expect(body.readUInt32BE(1)).toBe(body.length - 5);
  expect(RangeResponse.decode(body.subarray(5)).kvs[0]?.value).toEqual(b('1'));
  expect(status).toBe('0');
});

it('refuses in the headers', async () => {
  const { head, body } = await ask(KV.put.path, framed(b('')));
  expect(head).toMatchObject({
    ':status': 200,
    'content-type': per('application/grpc', 'application/grpc+proto'),
    'grpc-status': '3',
    'grpc-message': 'etcdserver:%20key%20is%20not%20provided',
  });
  expect(body.length).toBe(0);
});

it('takes a message in parts, a large one and a compressed one', async () => {
  const frame = framed(put('parts'));
  const stream = open(KV.put.path);
  const answered = answer(stream);
  for (const byte of frame) {
    await new Promise((sent) => stream.write(Buffer.from([byte]), sent));
  }
  stream.end();
  expect((await answered).status).toBe('0');
  expect(await stored('parts')).toBe('v');

  const large = Buffer.alloc(200_000, 'x');
  expect((await ask(KV.put.path, framed(put('large', large)))).status).toBe('0');
  expect(await stored('large')).toBe(large.toString());

  const zipped = framed(gzipSync(put('zipped')), 1);
  const { status } = await ask(KV.put.path, zipped, { 'grpc-encoding': 'gzip' });
  expect(status).toBe('0');
  expect(await stored('zipped')).toBe('v');
});

it('refuses a compressed message that is too large, or that it cannot unpack', async () => {
  const bomb = framed(gzipSync(Buffer.alloc(3_000_000)), 1);
  const send = async (frame: Buffer, encoding: string): Promise<string> =>
    (await ask(KV.put.path, frame, { 'grpc-encoding': encoding })).status;
  expect(await send(bomb, 'gzip')).toMatch(/^8 .*larger/);
  expect(await send(framed(put('a'), 1), 'gzip')).toMatch(/^13 /);
  expect(await send(bomb, 'zstd')).toMatch(/^12 .*zstd/);
});

it('refuses what is not gRPC, and methods that it does not have', async () => {
  const other = open('/', { 'content-type': 'text/plain' });
  other.end('?');
  expect((await answer(other)).head).toMatchObject({ ':status': 415 });
  expect((await ask('/a.B/C', framed(b('')))).status).toMatch(/^12 .*\/a\.B\/C$/);
});

it('gives up the request that has waited longest for its end when all take too much', async () => {
  const begun = framed(Buffer.alloc(2_000_000)).subarray(0, -1);
  const streams = Array.from({ length: 40 }, () => open(KV.put.path));
  const first = answer(streams[0]!).then(
    ({ status }) => status,
    () => 'undefined',
  );
  session.on('error', () => undefined);
  for (const stream of streams) stream.on('error', () => undefined);
  for (const stream of streams) await new Promise((sent) => stream.write(begun, sent));
  // With grpc-js the whole connection is closed, without a status.
  expect(await first).toMatch(per(/too%20many%20requests$/, /^undefined$/));
  if (per(false, true)) session = connect(`http://127.0.0.1:${server.handle.port}`);
  expect((await ask(KV.put.path, framed(put('other')))).status).toBe('0');
});

it('refuses a request of no message, or of two', async () => {
  expect((await ask(KV.put.path, b(''))).status).toMatch(per(/^13 /, /^12 /));
  const twice = Buffer.concat([framed(put('a')), framed(put('b'))]);
  expect((await ask(KV.put.path, twice)).status).toMatch(/^12 /);
  const stream = open(KV.put.path);
  const answered = answer(stream);
  await new Promise((sent) => stream.write(framed(put('a')), sent));
  stream.end(framed(put('b')));
  expect((await answered).status).toMatch(/^12 /);
  expect(await stored('a')).toBeUndefined();
});

/** After DEADLINE_EXCEEDED, clientv3 would send even a write again. */
const TIMED_OUT = '14 etcdserver:%20request%20timed%20out';

it('keeps a deadline, also of a request without end', async () => {
  server.replica.setContact(false);
  const frame = framed(put('a'));
  expect((await ask(KV.put.path, frame, { 'grpc-timeout': '5m' })).status).toBe(TIMED_OUT);
  const stream = open(KV.put.path, { 'grpc-timeout': '5000u' });
  stream.write(frame);
  expect((await answer(stream)).status).toBe(TIMED_OUT);
  stream.end(frame);
});

it.each([
  ['1S', 1000],
  ['2592000S', 1.7e9],
])('lets the client end a call of %s first', async (timeout, ms) => {
  server.replica.setContact(false);
  const roundTrip = () => ask('/no/Method', framed(b('')));
  await roundTrip();
  // With grpc-js the deadline is a date, so a pause of this process would shorten the time left.
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] });
  onTestFinished(() => void vi.useRealTimers());
  const answered = vi.fn();
  const late = ask(KV.put.path, framed(put('a')), { 'grpc-timeout': timeout }).finally(answered);
  await roundTrip();
  // The member's clock may run 10 % fast, and the client's 10 % slow.
  vi.advanceTimersByTime(1.225 * ms);
  await roundTrip();
  await roundTrip();
  expect(answered).not.toHaveBeenCalled();
  vi.advanceTimersByTime(0.1 * ms);
  expect((await late).status).toBe(TIMED_OUT);
  vi.useRealTimers();
});

it('does nothing for a call whose deadline it cannot read', async () => {
  const { status } = await ask(KV.put.path, framed(put('a')), { 'grpc-timeout': 'soon' });
  expect(status).toBe('13 Invalid%20grpc-timeout%20value%20%22soon%22');
  expect(await stored('a')).toBeUndefined();
});

it('takes tokens as long as the gateway does, and no longer ones', async () => {
  const ranged = (length: number) =>
    ask(KV.range.path, framed(b('\n\x01a')), { token: 'x'.repeat(length) });
  expect((await ranged(15_000)).status).toBe('0');
  // Node's own limit of 64 KiB applies with grpc-js.
  if (per(true, false)) await expect(ranged(17_000)).rejects.toThrow('NGHTTP2_ENHANCE_YOUR_CALM');
});

it('tells that a write was made also to whoever leaves too much unread', async () => {
  await server.call(KV.put, { key: b('large'), value: Buffer.alloc(5000) });
  const { unsentBytesMax } = HTTP2_LIMITS;
  onTestFinished(() => void Object.assign(HTTP2_LIMITS, { unsentBytesMax }));
  const room = vi.spyOn(Http2Stream.prototype, 'hasRoom', 'get').mockReturnValue(false);
  if (per(false, true)) Object.assign(HTTP2_LIMITS, { unsentBytesMax: -1 });
  const written = await ask(KV.put.path, framed(put('a')));
  const read = await ask(KV.range.path, framed(b('\n\x05large')));
  room.mockRestore();
  expect([written.status, read.status]).toEqual(['0', '2 etcdserver:%20too%20many%20requests']);
});

it('forgets a client that left before the answer', async () => {
  server.replica.setContact(false);
  const stream = open(KV.put.path);
  stream.end(framed(put('left')));
  while (server.replica.status().pendingCommands === 0) await new Promise(setImmediate);
  await new Promise<void>((closed) => stream.once('close', closed).close(8));
  server.replica.setContact(true);
  expect(await stored('left')).toBe('v');
});

it('reads nothing for a client that has gone', async () => {
  server.replica.setContact(false);
  const stream = open(KV.range.path);
  stream.end(framed(b('\n\x01a\x12\x01b')));
  const serializable = framed(b('\n\x01a\x38\x01'));
  await ask(KV.range.path, serializable);
  await new Promise<void>((closed) => stream.once('close', closed).close(8));
  await ask(KV.range.path, serializable);
  const read = vi.spyOn(server.replica.state, 'range');
  server.replica.setContact(true);
  await stored('a');
  expect(read).not.toHaveBeenCalled();
});

it('takes no notice of a stream that is reset by the bytes that open it', async () => {
  const frame = (type: number, flags: number, id: number, payload: Buffer): Buffer =>
    Buffer.concat([Buffer.from([0, 0, payload.length, type, flags, 0, 0, 0, id]), payload]);
  const header = (name: string, value: string): Buffer =>
    Buffer.concat([Buffer.from([0, name.length]), b(name), Buffer.from([value.length]), b(value)]);
  const calls = [
    [KV.put.path, 'application/grpc'],
    // For these grpc-js throws what only a real member lets pass: test/interop/etcd/grpc-js.test.ts.
    ...per(
      [
        [KV.put.path, 'text/plain'],
        ['/nothing', 'application/grpc'],
      ],
      [],
    ),
  ].map(([path, type]) => [
    ...[header(':method', 'POST'), header(':scheme', 'http'), header(':path', path!)],
    ...[header(':authority', 'x'), header('content-type', type!)],
  ]);
  const socket = connectTcp(server.handle.port, '127.0.0.1');
  const reset = b('\0\0\0\b');
  const sent = calls.flatMap((headers, i) => [
    frame(1, 4, 2 * i + 1, Buffer.concat(headers)),
    frame(3, 0, 2 * i + 1, reset),
  ]);
  const opening = [b('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'), frame(4, 0, 0, b(''))];
  socket.write(Buffer.concat([...opening, ...sent, frame(6, 0, 0, b('all seen'))]));
  let received = '';
  while (!received.includes('all seen')) received += String((await once(socket, 'data'))[0]);
  socket.destroy();
  expect(await stored('a')).toBeUndefined();
});

it('stops a member that finds itself wrong, whatever its client is told', async () => {
  const reason = 'command 7 stands behind command 9';
  vi.spyOn(server.replica, 'submit').mockImplementation(() => {
    invariant(false, reason);
    return 0;
  });
  const listeners = process.listeners('uncaughtException');
  process.removeAllListeners('uncaughtException');
  try {
    for (const value of [b('plain'), Buffer.alloc(200_000)]) {
      const stopped = once(process, 'uncaughtException');
      const { status } = await ask(KV.put.path, framed(put('a', value)));
      expect(status).toBe('2 Unknown%20error');
      expect((await stopped)[0]).toMatchObject({ name: 'InvariantError', message: reason });
    }
  } finally {
    process.removeAllListeners('uncaughtException');
    for (const listener of listeners) process.on('uncaughtException', listener);
  }
});
