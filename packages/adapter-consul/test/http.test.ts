import { once } from 'node:events';
import type { Socket } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { REQUESTS_BYTES_MAX, UPLOAD_HOLD_MS } from '../src/session/http.ts';
import { UNREAD_BYTES_MAX } from '../src/session/send.ts';
import { openPort } from './open-port.ts';

const VALUE_BYTES_MAX = 512 * 1024;

describe('a bad request', () => {
  it('gets its status and cause, and writes nothing', async () => {
    const { ask, replica } = await openPort();
    const txn = (KV: unknown) => [{ KV }];
    const mistakes: [string, unknown, number, string][] = [
      ['PUT kv/', '', 400, 'Missing key name'],
      [`PUT kv/${'k'.repeat(8193)}`, '', 400, 'at most 8192 bytes'],
      ['PUT kv/a%zz', '', 400, '%25'],
      ['PUT kv/a?cas=1&acquire=s', '', 400, 'Conflicting flags'],
      ['PUT kv/a?flags=18446744073709551616', '', 500, 'flags'],
      ['PUT kv/a?acquire=', '', 500, 'missing session'],
      ['PUT kv/a?dc=other', '', 500, 'No path to datacenter'],
      ['DELETE kv/a?datacenter=other&dc=dc1', '', 500, 'No path to datacenter'],
      ['PUT kv/a?flags=1;dc=other', '', 500, 'semicolon'],
      ['PUT kv/a?namespace=team', '', 400, 'Namespaces'],
      ['PUT kv/a?ap=team', '', 400, 'partitions'],
      ['GET kv/a?peer=other', '', 400, 'peering'],
      ['GET kv/a?max_stale=5', '', 400, 'Invalid max_stale'],
      ['PUT kv/a', 'v'.repeat(VALUE_BYTES_MAX + 1), 413, 'too large, max size: 524288'],
      ['POST kv/a', '', 405, 'POST'],
      ['GET kv/a?wait=5', '', 400, 'Invalid wait time'],
      ['GET kv/a?index=-1', '', 400, 'Invalid index'],
      ['GET kv/a?stale&consistent', '', 400, 'conflicting'],
      ['PUT session/create', '{', 400, 'decode failed'],
      ['PUT session/create', { TTL: 10 }, 400, 'TTL'],
      ['PUT session/create', { TTL: '9s' }, 500, "Invalid Session TTL '9000000000'"],
      ['PUT session/create', { LockDelay: {} }, 400, 'LockDelay'],
      ['PUT session/create', { Behavior: 'keep' }, 500, 'Behavior'],
      ['PUT session/create', { Checks: ['web'] }, 500, "Missing check 'web'"],
      ['PUT session/create', { Node: 'elsewhere' }, 500, 'Missing node'],
      ['PUT txn', '['.repeat(100_000), 400, 'parse'],
      ['PUT txn', txn({ Verb: 'set', Key: 'a', Value: '*' }), 400, 'base64'],
      ['PUT txn', txn({ Verb: 'set', Key: 'a', Flags: 1.5 }), 400, 'Flags'],
      ['PUT txn', txn({ Verb: 'toString', Key: 'a' }), 409, 'unknown KV verb'],
      ['PUT txn', Array(129).fill(txn({})[0]), 413, '(129 > 128)'],
      ['PUT txn', ' '.repeat(VALUE_BYTES_MAX + 1), 413, 'is too large'],
      ['PUT txn', [{ Node: { Verb: 'set' } }], 501, 'not supported'],
      ['PUT agent/service/register', {}, 400, 'Missing service name'],
      ['GET snapshot', '', 501, 'lockstep snapshot'],
    ];
    for (const [line, body, status, cause] of mistakes) {
      const answer = await ask(line, body);
      expect([answer.status, answer.text], line).toEqual([status, expect.stringContaining(cause)]);
    }
    expect(replica.state.revision).toBe(1);
  });

  it('is redirected to its cleaned path, which stays text in the header', async () => {
    const { ask } = await openPort();
    const { status, headers } = await ask('GET kv//a%0D%0Ab/../c%0D%0Ad?raw');
    expect([status, headers.location]).toEqual([301, '/v1/kv/c%0D%0Ad?raw']);
  });
});

describe('a key', () => {
  it('can be named in the ways that release 0.3.0 accepts', async () => {
    const { ask } = await openPort();
    const lines = [
      'PUT kv/a%09;b?wait=5',
      'GET kv/a%09?keys&separator=;',
      'DELETE kv/a%09;b?index=x',
    ];
    const statuses: number[] = [];
    for (const line of lines) statuses.push((await ask(line)).status);
    expect(statuses).toEqual([200, 200, 200]);
  });

  it.each([
    [3, 0],
    [4, 1],
  ])('that one txn creates and deletes takes at level %i revisions: %i', async (level, count) => {
    const { txn, replica } = await openPort({}, level);
    const { revision } = replica.state;
    await txn({ Verb: 'set', Key: 'a' }, { Verb: 'delete', Key: 'a' });
    expect(replica.state.revision - revision).toBe(count);
  });
});

describe('a target in unescaped UTF-8', () => {
  const put = (key: string, value: string) =>
    `PUT /v1/kv/${key} HTTP/1.1\r\nHost: a\r\nContent-Length: ${Buffer.byteLength(value)}\r\n\r\n${value}`;
  const get = (target: string, header = '') =>
    `GET /v1/kv/${target} HTTP/1.1\r\nHost: a\r\n${header}\r\n`;
  const CLOSE = 'Connection: close\r\n';
  const bodiesOf = async (socket: Socket) =>
    String(Buffer.concat(await socket.toArray()))
      .split(/HTTP\/1\.1 .*?\r\n\r\n/s)
      .slice(1);

  it('is served among other requests of its connection, with its body unchanged', async () => {
    const { raw, server } = await openPort();
    const large = 'é\n'.repeat(150_000);
    const requests = [
      put('a', 'PUT é'),
      put('é/ü', large),
      put('日本', 'ß'),
      get('é/ü?raw'),
      get('a?raw'),
    ];
    const socket = raw([...requests, get('?keys&separator=本', CLOSE)].join(''));
    const keys = '["a","é/ü","日本"]';
    expect(await bodiesOf(socket)).toEqual(['true', 'true', 'true', large, 'PUT é', keys]);
    await expect.poll(() => server.counts!().connections).toBe(0);
  });

  it('may wait for longer than a request may take to arrive, and ends with its client', async () => {
    const { ask, raw, queries } = await openPort({ receiveTimeoutMs: 1000 });
    const [staying, leaving] = [raw(get('é?raw&index=1', CLOSE)), raw(get('ü?index=1'))];
    await expect.poll(queries).toBe(2);
    expect(await bodiesOf(raw('GET /v1/kv/é HTTP/1.1\r\nHo'))).toEqual([
      expect.stringContaining('in time'),
    ]);
    leaving.end();
    await expect.poll(queries).toBe(1);
    await ask('PUT kv/%C3%A9', 'v');
    expect(await bodiesOf(staying)).toEqual(['v']);
  });

  it('needs the token, and has no control characters', async () => {
    const { raw } = await openPort({ token: 'the-token-of-this-test' });
    expect(await bodiesOf(raw(get('é', CLOSE)))).toEqual(['Permission denied']);
    expect(await bodiesOf(raw(get('é\x01')))).toEqual([expect.stringContaining('Percent-encode')]);
  });
});

describe('each response belongs to the oldest open request', () => {
  const statusesOf = async (socket: Socket) =>
    String(Buffer.concat(await socket.toArray())).match(/HTTP\/1\.1 \d+/g);
  const PUT = 'PUT /v1/kv/a HTTP/1.1\r\nHost: a\r\n';

  it('a connection that a pool has not used yet gets no 408', async () => {
    const { raw } = await openPort({ receiveTimeoutMs: 200 });
    const [spare, stalling] = [raw(''), raw('')];
    await Promise.all([once(spare, 'connect'), once(stalling, 'connect')]);
    expect(await statusesOf(raw('GET /v1/k'))).toEqual(['HTTP/1.1 408']);
    spare.write(`${PUT}Connection: close\r\n\r\n`);
    stalling.write('GET /v1/k');
    expect(await statusesOf(spare)).toEqual(['HTTP/1.1 200']);
    expect(await statusesOf(stalling)).toEqual(['HTTP/1.1 408']);
  });

  it.each([
    ['the rest of its body', '\x01\x02'],
    ['a request with a malformed body', `${PUT}Transfer-Encoding: chunked\r\n\r\nzz\r\n`],
  ])('a write is answered before %s is refused', async (_, rest) => {
    const { raw, text } = await openPort();
    const socket = raw(`${PUT}Content-Length: 1\r\n\r\nv${rest}`);
    expect(await statusesOf(socket)).toEqual(['HTTP/1.1 200', 'HTTP/1.1 400']);
    expect(await text('GET kv/a?raw')).toBe('v');
  });

  it('a query before malformed input still ends with its client', async () => {
    const { raw, queries } = await openPort();
    const socket = raw('GET /v1/kv/a?index=1 HTTP/1.1\r\nHost: a\r\n\r\n\x01');
    await expect.poll(queries).toBe(1);
    socket.end('\x01');
    expect(await statusesOf(socket)).toBeNull();
    await expect.poll(queries).toBe(0);
  });
});

describe('access', () => {
  it('needs the token, in any of its forms', async () => {
    const token = 'the-token-of-this-test';
    const { ask } = await openPort({ token });
    const forms = [{ 'X-Consul-Token': token }, { Authorization: `Bearer ${token}` }];
    for (const headers of forms) expect((await ask('PUT kv/a', '', headers)).text).toBe('true');
    expect((await ask(`GET kv/a?token=${token}`)).status).toBe(200);
    for (const line of ['GET kv/a', 'PUT txn', 'GET session/list', 'GET agent/self']) {
      expect(await ask(line)).toMatchObject({ status: 403, text: 'Permission denied' });
    }
    expect(await ask(`GET kv/a?token=${token}x`)).toMatchObject({
      status: 403,
      text: 'ACL not found',
    });
    expect((await ask('GET status/%2E%2E/kv/a')).status).toBe(301);
    expect((await ask('GET status/leader')).status).toBe(200);
  });

  it('is refused to pages of other origins, and under other host names', async () => {
    const { ask, raw } = await openPort({ corsOrigins: ['https://ok.test'], hosts: ['127.0.0.1'] });
    expect((await ask('PUT kv/a', '', { Origin: 'https://other.test' })).status).toBe(403);
    expect((await ask('GET kv/a', '', { Host: 'rebound.test' })).status).toBe(421);
    const absolute = raw('GET http://rebound.test/v1/kv/a HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n');
    expect(String(await once(absolute, 'data'))).toContain(' 421 ');
    expect(await ask('GET kv/a', '', { Origin: 'https://ok.test' })).toMatchObject({
      status: 404,
      headers: { 'access-control-allow-origin': 'https://ok.test' },
    });
  });
});

describe('memory', () => {
  const head = (length: number) =>
    `PUT /v1/kv/a HTTP/1.1\r\nHost: a\r\nContent-Length: ${length}\r\n\r\n`;
  const closed = (socket: Socket) => new Promise((done) => socket.resume().once('close', done));

  it('is not kept for a slow sender, while a query may wait longer', async () => {
    const { ask, raw, queries } = await openPort({ receiveTimeoutMs: 1000 });
    const waiting = ask('GET kv/a?index=1');
    await expect.poll(queries).toBe(1);
    await Promise.all([raw('PUT /v1/kv/a HTTP/1.1\r\nHo'), raw(`${head(10)}12345`)].map(closed));
    await ask('PUT kv/a', 'v');
    expect((await waiting).text).toContain(btoa('v'));
  });

  it('is not kept for a body without a length beyond the limit', async () => {
    const { ask } = await openPort();
    const body = Buffer.alloc(2 * VALUE_BYTES_MAX);
    expect((await ask('PUT kv/a', body, { 'Transfer-Encoding': 'chunked' })).status).toBe(413);
  });

  it('is kept for a body whose length follows a thousand other headers', async () => {
    const { raw, text } = await openPort();
    const headers = `Host: a\r\n${'a: b\r\n'.repeat(1100)}Content-Length: 5`;
    await once(raw(Buffer.from(`PUT /v1/kv/a HTTP/1.1\r\n${headers}\r\n\r\nhello`)), 'data');
    expect(await text('GET kv/a?raw')).toBe('hello');
  });

  it('is kept, or the request is refused, if its headers exceed the limit of Node.js', async () => {
    const { ask, raw, text } = await openPort();
    await ask('PUT kv/a', 'old');
    const headers = `Host: a\r\n${'a: b\r\n'.repeat(4200)}Content-Length: 5`;
    const request = Buffer.from(`PUT /v1/kv/a HTTP/1.1\r\n${headers}\r\n\r\nhello`);
    const status = String(await once(raw(request), 'data')).split(' ')[1];
    expect(['200 hello', '431 old']).toContain(`${status} ${await text('GET kv/a?raw')}`);
  });

  it('is bounded for unfinished bodies, which do not keep locks from passing', async () => {
    const { ask, clock, raw, session, text } = await openPort();
    const unfinished = Buffer.from(head(VALUE_BYTES_MAX) + 'v'.repeat(VALUE_BYTES_MAX - 1));
    const count = REQUESTS_BYTES_MAX / VALUE_BYTES_MAX + 8;
    const sockets = Array.from({ length: count }, () => raw(unfinished));
    // Only as senders stall are further bodies read.
    const time = setInterval(() => clock.advance(UPLOAD_HOLD_MS), 10);
    onTestFinished(() => clearInterval(time));
    const [refusal] = await Promise.race(sockets.map((socket) => once(socket, 'data')));
    expect(String(refusal)).toContain('429');
    expect(await text(`PUT kv/l?acquire=${await session()}`, 'me')).toBe('true');
    for (const socket of sockets) socket.destroy();
    const put = async () => (await ask('PUT kv/a', unfinished.subarray(100))).status;
    await expect.poll(put).toBe(200);
  });

  it('is bounded for replies that are not read, and for pipelined requests', async () => {
    const { ask, raw, server } = await openPort();
    await ask('PUT kv/a', Buffer.alloc(VALUE_BYTES_MAX));
    const read = 'GET /v1/kv/a?raw HTTP/1.1\r\nHost: a\r\n\r\n';
    const kept = Math.floor(UNREAD_BYTES_MAX / (120 * VALUE_BYTES_MAX));
    const sockets = Array.from({ length: kept + 2 }, () => raw(read.repeat(120)));
    await Promise.all(sockets.map((one) => new Promise((began) => one.once('readable', began))));
    await expect.poll(() => server.counts!().connections).toBeLessThanOrEqual(kept + 1);
    await closed(raw('GET /v1/kv/b?index=9 HTTP/1.1\r\nHost: a\r\n\r\n'.repeat(129)));
    expect((await ask('GET kv/a?raw')).text).toHaveLength(VALUE_BYTES_MAX);
  });
});
