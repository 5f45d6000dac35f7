import { type ClientHttp2Session, connect, constants } from 'node:http2';
import { gzipSync } from 'node:zlib';
import { LIMITS } from '@lockstep/model';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { LeaseKeepAliveRequest, LeaseKeepAliveResponse } from '../src/gen/rpc.ts';
import { LEASE, REFLECTION, WATCH } from '../src/wire/api.ts';
import { encodeMessage } from '../src/wire/rpc.ts';
import { b, EtcdFixture, per } from './etcd-fixture.ts';
import { answer, expectedHead, framed, open } from './raw-call.ts';

let server: EtcdFixture;
let session: ClientHttp2Session;

beforeEach(async () => {
  server = await EtcdFixture.open({ metrics: (done) => done(undefined, '') });
  session = connect(`http://127.0.0.1:${server.handle.port}`);
});

afterEach(async () => {
  session.destroy();
  await server.close();
});

const keepAlive = (ID: number): Buffer => encodeMessage(LeaseKeepAliveRequest, { ID: BigInt(ID) });
const stream = (headers?: Record<string, string>) => open(session, LEASE.keepAlive.path, headers);

/** Leases named in the answers, one after the other. */
function leasesIn(body: Buffer): number[] {
  const leases: number[] = [];
  for (let at = 0; at < body.length;) {
    const end = at + 5 + body.readUInt32BE(at + 1);
    leases.push(Number(LeaseKeepAliveResponse.decode(body.subarray(at + 5, end)).ID));
    at = end;
  }
  return leases;
}

it('takes requests in parts and several at once', async () => {
  const call = stream();
  const answered = answer(call);
  const last = framed(keepAlive(4));
  const many = [1, 2, 3].map((lease) => framed(keepAlive(lease)));
  await new Promise((sent) => call.write(Buffer.concat([...many, last.subarray(0, 3)]), sent));
  for (const byte of last.subarray(3)) {
    await new Promise((sent) => call.write(Buffer.from([byte]), sent));
  }
  call.end();
  const { head, body, status } = await answered;
  expect(Object.entries(head).join(' ')).toMatch(expectedHead());
  expect([leasesIn(body), status]).toEqual([[1, 2, 3, 4], '0']);
});

it('takes compressed requests', async () => {
  const call = stream({ 'grpc-encoding': 'gzip' });
  call.end(framed(gzipSync(keepAlive(7)), 1));
  const { body, status } = await answer(call);
  expect([leasesIn(body), status]).toEqual([[7], '0']);
});

it.each([
  ['is no message of its kind', framed(b('\xff')), /^13 /, /^13 /],
  [
    'is larger than any may be, before it is all there',
    b('\0\x7f\xff\xff\xff'),
    /^8 grpc:%20received/,
    /^8 Received%20message%20larger/,
  ],
])('ends with a status when a request %s', async (_, frame, builtin, grpcJs) => {
  const status = per(builtin, grpcJs);
  const call = stream();
  call.write(Buffer.concat([framed(keepAlive(5)), frame, framed(keepAlive(6))]));
  const ended = await answer(call);
  expect(ended.status).toMatch(status);
  expect(leasesIn(ended.body)).not.toContain(6);
  call.end();
});

it('takes a message that only claims to be compressed as its server does', async () => {
  const call = stream();
  call.end(framed(keepAlive(1), 1));
  expect((await answer(call)).status).toMatch(per(/^13 /, /^0$/));
});

it('does not answer more than may wait for a client that reads nothing', async () => {
  const sentBytes = async (): Promise<number> => {
    const response = await fetch(`http://127.0.0.1:${server.handle.port}/metrics`);
    return Number(/grpc_sent_bytes_total (\d+)/.exec(await response.text())?.[1]);
  };
  const idle = connect(`http://127.0.0.1:${server.handle.port}`, {
    settings: { initialWindowSize: 0 },
  });
  const call = open(idle, REFLECTION.v1.path);
  const request = framed(b('\x22\x0fetcdserverpb.KV'));
  call.end(Buffer.concat(Array<Buffer>(100).fill(request)));
  const ended = answer(call);
  while ((await sentBytes()) === 0) await new Promise(setImmediate);
  expect(await sentBytes()).toBeLessThan(1.1 * LIMITS.connectionBytesUnsentMax);
  idle.settings({ initialWindowSize: 1024 * 1024 });
  const { body, status } = await ended;
  const length = 5 + body.readUInt32BE(1);
  expect([body.length / length, status]).toEqual([100, '0']);
  idle.destroy();
});

it('forgets a client that says goodbye while it is not read', async () => {
  const watchers = async (): Promise<string | undefined> => {
    const response = await fetch(`http://127.0.0.1:${server.handle.port}/metrics`);
    return /mvcc_watcher_total (\d+)/.exec(await response.text())?.[1];
  };
  const idle = connect(`http://127.0.0.1:${server.handle.port}`, {
    settings: { initialWindowSize: 0 },
  });
  const call = open(idle, WATCH.watch.path);
  const emptyRange = framed(b('\n\x06\n\x01b\x12\x01a'));
  call.write(Buffer.concat([framed(b('\n\x03\n\x01a')), ...Array(9000).fill(emptyRange)]));
  while ((await watchers()) !== '1') await new Promise(setImmediate);
  call.close(constants.NGHTTP2_NO_ERROR);
  while ((await watchers()) !== '0') await new Promise(setImmediate);
  idle.destroy();
});

it('keeps a deadline', async () => {
  const call = stream({ 'grpc-timeout': '5m' });
  expect((await answer(call)).status).toBe('14 etcdserver:%20request%20timed%20out');
  call.end();
});
