import { connect, type Socket } from 'node:net';
import { Metadata } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { HEALTH, KV, MAINTENANCE, WATCH } from '../src/wire/api.ts';
import { b, createWatch, EtcdFixture } from './etcd-fixture.ts';

let server: EtcdFixture;

beforeEach(async () => {
  server = await EtcdFixture.open({
    metrics: (done) => done(undefined, 'of_the_member 1\n'),
  });
});

afterEach(() => server.close());

const get = async (path: string, method = 'GET') => {
  const response = await fetch(`http://127.0.0.1:${server.handle.port}${path}`, { method });
  return [response.status, await response.text()];
};
const closed = (socket: Socket) =>
  new Promise<string>((resolve) => {
    let received = '';
    socket.on('data', (bytes) => {
      received += bytes.toString('latin1');
    });
    socket.on('error', () => undefined);
    socket.on('close', () => resolve(received));
  });
const stillServes = async () => {
  await server.call(KV.put, { key: b('alive') });
  expect((await server.call(KV.range, { key: b('alive') })).count).toBe(1);
};

describe('HTTP/1 on the same port', () => {
  it('answers health, version and metrics', async () => {
    expect(await get('/health')).toEqual([200, '{"health":"true","reason":""}']);
    expect(JSON.parse((await get('/version'))[1] as string)).toEqual({
      etcdserver: expect.stringMatching(/^3\.6\.\d+$/),
      etcdcluster: '3.6.0',
      storage: '3.6.0',
    });
    expect(await get('/readyz')).toEqual([200, 'ok\n']);
    const checks = 'serializable_read linearizable_read non_learner data_corruption'.split(' ');
    const passed = checks.map((name) => `[+]${name} ok\n`);
    expect(await get('/readyz?verbose')).toEqual([200, `${passed.join('')}ok\n`]);
    expect(await get('/readyz/non_learner?verbose')).toEqual([200, `${passed[2]}ok\n`]);
    expect((await get('/livez/linearizable_read'))[0]).toBe(404);
    expect((await get('/readyz', 'POST'))[0]).toBe(405);
    expect(await get('/v2/keys')).toEqual([404, '404 page not found\n']);
    expect((await get('/health', 'POST'))[0]).toBe(405);
  });

  it("shows what etcd's dashboards and alerts read", async () => {
    await server.call(KV.put, { key: b('a') });
    await server.call(KV.put, { key: b('b') });
    await server.call(KV.deleteRange, { key: b('b') });
    expect(await server.refusal(KV.put)).toMatch(/key is not provided/);
    for (const path of ['/health', '/readyz']) await get(path);
    const [status, text] = await get('/metrics');
    expect(status).toBe(200);
    const lines = (text as string).split('\n');
    const put = 'grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Put"';
    const watch = 'grpc_type="bidi_stream",grpc_service="etcdserverpb.Watch",grpc_method="Watch"';
    for (const line of [
      'etcd_server_has_leader 1',
      'etcd_server_leader_changes_seen_total 1',
      'etcd_server_proposals_failed_total 0',
      'etcd_server_health_success 1',
      'etcd_server_healthcheck{type="readyz",name="linearizable_read"} 1',
      'etcd_server_healthchecks_total{type="readyz",name="non_learner",status="success"} 1',
      'etcd_debugging_mvcc_keys_total 1',
      'etcd_mvcc_put_total 2',
      'etcd_mvcc_delete_total 1',
      `grpc_server_started_total{${put}} 3`,
      `grpc_server_handled_total{${put},grpc_code="OK"} 2`,
      `grpc_server_handled_total{${put},grpc_code="InvalidArgument"} 1`,
      `grpc_server_handled_total{${put},grpc_code="Unavailable"} 0`,
      `grpc_server_handled_total{${watch},grpc_code="OK"} 0`,
      'of_the_member 1',
    ]) {
      expect(lines).toContain(line);
    }
  });

  it('counts calls by the API version of their client, up to a limit', async () => {
    const from = (version: string) => Metadata.fromHttp2Headers({ 'client-api-version': version });
    const others = Array.from({ length: 40 }, (_, i) => `9.${i}`);
    for (const version of ['3.6', '3.6', 'a "b"', ...others])
      await server.call(KV.range, { key: b('a') }, from(version));
    const stream = server.stream(WATCH.watch, from('3.6'));
    stream.send(createWatch({ key: b('a') }));
    await stream.next();
    stream.cancel();
    const series = 'etcd_server_client_requests_total';
    expect(String((await get('/metrics'))[1]).split('\n')).toEqual(
      expect.arrayContaining([
        `${series}{client_api_version="3.6",type="unary"} 2`,
        `${series}{client_api_version="3.6",type="stream"} 1`,
        `${series}{client_api_version="unknown",type="unary"} 10`,
      ]),
    );
  });

  it('times calls when that is wanted', async () => {
    const other = await EtcdFixture.open({
      settings: { timesCalls: true },
      metrics: (done) => done(undefined, ''),
    });
    await other.call(KV.put, { key: b('a') });
    const response = await fetch(`http://127.0.0.1:${other.handle.port}/metrics`);
    const lines = (await response.text()).split('\n');
    await other.close();
    const put = 'grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Put"';
    expect(lines).toContain('# TYPE grpc_server_handling_seconds histogram');
    expect(lines).toContain(`grpc_server_handling_seconds_bucket{${put},le="+Inf"} 1`);
    expect(lines).toContain(`grpc_server_handling_seconds_count{${put}} 1`);
  });

  it('is unhealthy without a leader, but for those who do not need one', async () => {
    server.replica.setContact(false);
    expect(await get('/health')).toEqual([503, '{"health":"false","reason":"RAFT NO LEADER"}\n']);
    expect((await get('/health?serializable=true'))[0]).toBe(200);
    expect(await get('/livez')).toEqual([200, 'ok\n']);
    const [status, lines] = await get('/readyz');
    expect(status).toBe(503);
    expect(lines).toContain('[+]serializable_read ok\n[-]linearizable_read failed: etcdserver: no');
    expect((await get('/readyz?exclude=linearizable_read'))[0]).toBe(200);
  });
});

describe('gRPC health', () => {
  it('knows the empty service name only', async () => {
    expect((await server.call(HEALTH.check)).status).toBe(1);
    expect(await server.refusal(HEALTH.check, { service: 'x' })).toBe('5 unknown service');
  });
});

describe('bad input', () => {
  const open = () => connect(server.handle.port, '127.0.0.1');

  it('closes a connection that speaks neither protocol', async () => {
    const socket = open();
    socket.write(Buffer.from(Array.from({ length: 500 }, (_, at) => (at * 131 + 7) % 256)));
    expect(await closed(socket)).toMatch(/^HTTP\/1.1 400/);
    await stillServes();
  });

  it('closes an HTTP/2 connection whose frames are garbage', async () => {
    const socket = open();
    socket.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
    socket.write(Buffer.alloc(4000, 0xff));
    await closed(socket);
    await stillServes();
  });

  it('waits for the rest of a preface that comes byte by byte', async () => {
    const socket = open();
    socket.setNoDelay(true);
    for (const byte of 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n') {
      await new Promise<void>((resolve) => socket.write(byte, () => resolve()));
    }
    const settings = await new Promise<Buffer>((resolve) => socket.once('data', resolve));
    expect(settings[3]).toBe(4);
    socket.destroy();
  });

  it('survives clients that leave in the middle of a frame', async () => {
    for (let cut = 1; cut < 40; cut += 3) {
      const socket = open();
      const frame = Buffer.concat([
        Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
        Buffer.from([0, 0, 6, 4, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 100]),
      ]);
      await new Promise<void>((resolve) => socket.write(frame.subarray(0, cut), () => resolve()));
      socket.destroy();
    }
    await stillServes();
  });

  it('refuses a message over the limit with the RPC layer’s own error', async () => {
    const value = Buffer.alloc(3 * 1024 * 1024);
    expect(await server.refusal(KV.put, { key: b('a'), value })).toMatch(
      /^8 grpc: received message larger than max \(\d+ vs\. 2097152\)/,
    );
    await stillServes();
  });

  it('refuses a message that is no protobuf', async () => {
    const error = await new Promise<{ code: number }>((resolve) => {
      server.client.makeUnaryRequest(
        KV.put.path,
        () => Buffer.from([0xff, 0xff, 0xff, 0xff]),
        (bytes: Buffer) => bytes,
        {},
        (failed) => resolve(failed!),
      );
    });
    expect(error.code).toBe(13);
    await stillServes();
  });
});

describe('failures of the member', () => {
  it('says timed out when the outcome of a write is unknown', async () => {
    server.replica.setContact(false);
    const read = server.refusal(KV.range, { key: b('a') });
    const write = server.refusal(KV.put, { key: b('a') });
    // What came before on the same connection waits, too.
    while (server.replica.status().pendingCommands === 0) await new Promise(setImmediate);
    server.replica.failPending('UNKNOWN_OUTCOME');
    expect(await write).toBe('14 etcdserver: request timed out');
    expect(await read).toBe('14 etcdserver: request timed out');
  });

  it('sends clients elsewhere while it replays its log, but tells its status', async () => {
    server.replica.setServing(false);
    const noLeader = '14 etcdserver: no leader';
    expect(await server.refusal(KV.range, { key: b('a'), serializable: true })).toBe(noLeader);
    expect(await server.refusal(KV.put, { key: b('a') })).toBe(noLeader);
    // A watch that is told so would end for good.
    expect(await server.stream(WATCH.watch).ended).toBe('14 etcdserver: server stopped');
    expect(await server.refusal(MAINTENANCE.status)).toBe('no error');
    expect((await server.call(HEALTH.check)).status).toBe(2);
  });

  it('answers serializable reads without a leader', async () => {
    await server.call(KV.put, { key: b('a') });
    server.replica.setContact(false);
    expect((await server.call(KV.range, { key: b('a'), serializable: true })).count).toBe(1);
  });
});

describe('closing', () => {
  it('answers what is in flight, and tells streams that the member stops', async () => {
    server.replica.setContact(false);
    const write = server.refusal(KV.put, { key: b('a') });
    while (server.replica.status().pendingCommands === 0) await new Promise(setImmediate);
    const watch = server.stream(WATCH.watch);
    watch.send(createWatch({ key: b('a') }));
    await watch.next();
    const drained = new Promise<void>((resolve) => server.handle.drain(resolve));
    expect(await watch.ended).toBe('14 etcdserver: server stopped');
    server.replica.setContact(true);
    expect(await write).toBe('no error');
    await drained;
  });

  it('ends open streams and frees the port', async () => {
    const { port } = server.handle;
    await server.close();
    const socket = connect(port, '127.0.0.1');
    expect(
      await new Promise((resolve) => socket.once('error', ({ message }) => resolve(message))),
    ).toMatch(/ECONNREFUSED/);
    server = await EtcdFixture.open();
  });
});
