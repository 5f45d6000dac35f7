// @module-tag change

import { on, once } from 'node:events';
import { request as httpRequest, Server, type ServerResponse } from 'node:http';
import { connect } from 'node:net';
import { LockstepError } from '@lockstep/model';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { WebSocket } from 'ws';
import { ENUMS, MESSAGES } from '../src/gen/schema.ts';
import { fromJson, toJson } from '../src/session/gateway/json-codec.ts';
import { PATHS } from '../src/session/gateway/paths.ts';
import { sendJson } from '../src/session/gateway/responses.ts';
import { EtcdFixture } from './etcd-fixture.ts';

let server: EtcdFixture;

beforeEach(async () => {
  server = await EtcdFixture.open({ featureLevel: 2 });
});

afterEach(async () => {
  vi.restoreAllMocks();
  await server.close();
});

const base64 = (text: string) => Buffer.from(text).toString('base64');
const request = (path: string, body: unknown, method = 'POST') =>
  fetch(`http://127.0.0.1:${server.handle.port}${path}`, {
    method,
    ...(method === 'POST' && { body: typeof body === 'string' ? body : JSON.stringify(body) }),
  });
const post = async (path: string, body: unknown) => {
  const response = await request(path, body);
  return [response.status, (await response.json()) as Record<string, unknown>] as const;
};
/** Lines of a streamed answer, one at a time. */
async function* lines(response: Response): AsyncGenerator<unknown> {
  let text = '';
  for await (const bytes of response.body!) {
    text += Buffer.from(bytes).toString();
    for (let end = text.indexOf('\n'); end >= 0; end = text.indexOf('\n')) {
      yield JSON.parse(text.slice(0, end));
      text = text.slice(end + 1);
    }
  }
}

describe('requests', () => {
  it('answers targets that are no URL', async () => {
    for (const target of ['//[', '//', 'http://[::1', '/%', '*', 'x:y']) {
      const socket = connect(server.handle.port, '127.0.0.1');
      const answer = new Promise<string>((resolve) =>
        socket.once('data', (bytes) => resolve(bytes.toString('latin1'))),
      );
      socket.write(`GET ${target} HTTP/1.1\r\nHost: x\r\n\r\n`);
      expect(await answer).toMatch(/^HTTP\/1\.1 4\d\d /);
      socket.destroy();
    }
  });

  it('writes integers as strings and bytes in base64, and leaves zeros out', async () => {
    await post('/v3/kv/put', { key: base64('a'), value: base64('1') });
    const [status, body] = await post('/v3/kv/range', { key: base64('a') });
    expect(status).toBe(200);
    expect(body).toEqual({
      header: {
        cluster_id: '1311768467294899695',
        member_id: '65261',
        revision: '2',
        raft_term: '1',
      },
      kvs: [
        {
          key: base64('a'),
          create_revision: '2',
          mod_revision: '2',
          version: '1',
          value: base64('1'),
        },
      ],
      count: '1',
    });
    expect((await post('/v3/kv/range', { key: base64('b') }))[1]).not.toHaveProperty('count');
  });

  it('takes numbers or strings, names or numbers of enums, camel case, and unknown fields', async () => {
    for (const key of ['a', 'b']) await post('/v3/kv/put', { key: base64(key) });
    const all = { key: base64('a'), rangeEnd: base64('z'), unknown: 1 };
    for (const sort of [
      { limit: 1, sort_order: 'DESCEND', sort_target: 'CREATE' },
      { limit: '1', sort_order: 2, sort_target: 2 },
    ]) {
      const [, body] = await post('/v3/kv/range', { ...all, ...sort });
      expect(body).toMatchObject({ kvs: [{ key: base64('b') }], more: true, count: '2' });
    }
  });

  it('runs the nested transaction of Patroni', async () => {
    const compare = (key: string) => [
      { target: 'CREATE', result: 'EQUAL', key: base64(key), create_revision: '0' },
    ];
    const put = [{ request_put: { key: base64('leader'), value: base64('me') } }];
    const nested = [{ request_txn: { compare: compare('leader'), success: put, failure: [] } }];
    const lost = [{ target: 'VALUE', result: 'EQUAL', key: base64('leader'), value: base64('me') }];
    const txn = { compare: lost, success: put, failure: nested };
    const [, body] = await post('/v3/kv/txn', txn);
    expect(body.succeeded).toBeUndefined();
    expect(body.responses).toEqual([
      {
        response_txn: {
          header: {},
          succeeded: true,
          responses: [{ response_put: { header: { revision: '2' } } }],
        },
      },
    ]);
    expect((await post('/v3/kv/txn', txn))[1]).toMatchObject({ succeeded: true });
  });

  it('answers errors with the members of all generations', async () => {
    const message = 'etcdserver: authentication is not enabled';
    expect(await post('/v3/auth/authenticate', { name: 'a', password: 'b' })).toEqual([
      400,
      { error: message, message, code: 9 },
    ]);
    expect(await post('/v3/lease/revoke', { ID: '5' })).toMatchObject([404, { code: 5 }]);
  });

  it.each([
    ['illegal base64', { key: '***' }],
    ['an integer that is none', { key: base64('a'), limit: 'many' }],
    ['an integer out of range', { key: base64('a'), limit: '9223372036854775808' }],
    ['a fraction that a double would round away', '{"key":"YQ==","limit":1.00000000000000000001}'],
    ['a long number for bytes', '{"key":1234567890123456}'],
    ['an exponent out of range', '{"key":"YQ==","limit":1e999999}'],
    ['a list instead of an object', []],
    ['an object that has no text', { key: base64('a'), limit: { toString: 1, valueOf: 1 } }],
    ['a name that has none', { key: base64('a'), sort_order: { toString: 1, valueOf: 1 } }],
    ['a fraction in a deep list', `{"limit":${'['.repeat(50_000)}1.5${']'.repeat(50_000)}}`],
    ['a list too deep to be shown', `{"limit":${'['.repeat(50_000)}${']'.repeat(50_000)}}`],
    ['no JSON', '{"key":'],
  ])('refuses %s', async (_name, body) => {
    expect(await post('/v3/kv/range', body)).toMatchObject([400, { code: 3 }]);
  });

  it('reads base64 of any length, padded or not', () => {
    const read = (key: string) => () => fromJson('etcdserverpb.RangeRequest', { key }).key;
    for (const text of ['', 'YQ', 'YQ==', 'YWI', 'YWI=', 'YWJj', '-_+/']) {
      expect(read(text)()).toEqual(Buffer.from(text, 'base64'));
    }
    for (const text of ['Y', 'YQ=', 'YQ===', 'YWI==', 'YWJj=', '=', 'Y=Q=', 'YQ==YQ==', 'YW I']) {
      expect(read(text)).toThrow('illegal base64');
    }
    expect(read('A'.repeat(20_000_000))()).toHaveLength(15_000_000);
  });

  it('refuses transactions that nest without end', async () => {
    const depth = 5000;
    const body = `${'{"success":[{"request_txn":'.repeat(depth)}{}${'}]}'.repeat(depth)}`;
    expect(await post('/v3/kv/txn', body)).toMatchObject([400, { code: 3 }]);
  });

  it('refuses an operation that is two, and drops neither', async () => {
    const key = { key: base64('a') };
    const [status, body] = await post('/v3/kv/txn', {
      success: [{ request_put: key, request_range: key }],
    });
    expect([status, body.message]).toEqual([
      400,
      'request_range and request_put exclude each other',
    ]);
  });

  it('refuses a request of a million nothings, and takes the largest transaction', async () => {
    const [status, body] = await post('/v3/kv/txn', `{"compare":[${'{},'.repeat(1e6)}{}]}`);
    expect([status, body.message]).toEqual([400, expect.stringMatching(/^more than \d+ values/)]);
    const requestPut = (_: unknown, i: number) => ({
      request_put: { key: base64(`k${i}`), value: base64('v'), lease: 0, prev_kv: true },
    });
    const success = Array.from({ length: 128 }, requestPut);
    expect(await post('/v3/kv/txn', { success })).toMatchObject([200, { succeeded: true }]);
  });

  it('knows POST only, older paths, and nothing else', async () => {
    expect((await request('/v3/kv/range', {}, 'GET')).status).toBe(405);
    expect((await request('/v3alpha/kv/range', {})).status).toBe(404);
    expect((await post('/v3beta/kv/range', { key: base64('a') }))[0]).toBe(200);
    const options = await request('/v3/kv/range', {}, 'OPTIONS');
    expect([options.status, options.headers.get('access-control-allow-origin')]).toEqual([
      200,
      null,
    ]);
  });

  it('refuses a body larger than a request may be', async () => {
    const body = { key: base64('a'), value: 'A'.repeat(5_000_000) };
    expect(await post('/v3/kv/put', body)).toMatchObject([429, { code: 8 }]);
  });
});

describe('streams', () => {
  it('watch until the client leaves, one line per response', async () => {
    const create = { create_request: { key: base64('a'), range_end: base64('b'), filters: [] } };
    const response = await request('/v3/watch', create);
    const answers = lines(response);
    expect((await answers.next()).value).toMatchObject({
      result: { header: { revision: '1' }, created: true },
    });
    await post('/v3/kv/put', { key: base64('a'), value: base64('1') });
    await post('/v3/kv/deleterange', { key: base64('a') });
    expect((await answers.next()).value).toMatchObject({
      result: { events: [{ kv: { key: base64('a'), mod_revision: '2', value: base64('1') } }] },
    });
    expect((await answers.next()).value).toMatchObject({
      result: { events: [{ type: 'DELETE', kv: { key: base64('a'), mod_revision: '3' } }] },
    });
    await answers.return(undefined);
  });

  it('keep a lease alive with one line, where a TTL of 0 is left out', async () => {
    await post('/v3/lease/grant', { TTL: 60, ID: '7' });
    const alive = await request('/v3/lease/keepalive', { ID: '7' });
    expect(await alive.json()).toMatchObject({ result: { ID: '7', TTL: '60' } });
    const unknown = await request('/v3/lease/keepalive', { ID: 8 });
    const { result } = (await unknown.json()) as { result: object };
    expect(result).not.toHaveProperty('TTL');
  });

  it('end in an error line with the HTTP status when nothing was streamed before', async () => {
    const view = vi.spyOn(server.replica, 'viewCheckpoint');
    view.mockImplementationOnce((done) => done(new LockstepError('STOPPING'), undefined as never));
    const response = await request('/v3/maintenance/snapshot', {});
    expect(response.status).toBe(503);
    expect(await response.json()).toMatchObject({ error: { grpc_code: 14, http_code: 503 } });
  });
});

describe('what the gateway of etcd reads', () => {
  it('takes 64-bit numbers exactly, in every notation', async () => {
    for (const id of ['4101136880512699229', '9007199254740992', '9007199254740993']) {
      expect((await post('/v3/lease/grant', `{"TTL": 6e1, "ID": ${id}}`))[1]).toMatchObject({
        ID: id,
        TTL: '60',
      });
    }
    const put = '{"note": "\\":1.5", "key": "YQ==", "lease": 4.101136880512699229e18}';
    expect((await post('/v3/kv/put', put))[0]).toBe(200);
    await post('/v3/lease/revoke', '{"ID": 9007199254740993}');
    const { leases } = (await post('/v3/lease/leases', ''))[1] as { leases: { ID: string }[] };
    expect(leases.map(({ ID }) => ID).sort()).toEqual(['4101136880512699229', '9007199254740992']);
  });

  it('ignores unknown names of enums, line breaks in base64, and what follows a request', async () => {
    await post('/v3/kv/put', { key: base64('abcdef') });
    const body = { key: 'YWJj\r\nZGVm\r\n', sort_order: 'SIDEWAYS', sort_target: 'constructor' };
    expect(await post('/v3/kv/%72ange', `${JSON.stringify(body)} {]`)).toMatchObject([
      200,
      { count: '1' },
    ]);
  });

  it('takes several watch requests in one body', async () => {
    const create = (key: string) =>
      JSON.stringify({ create_request: { key: base64(key), '}': '"{' } });
    const answers = lines(
      await request('/v3/watch', `${create('a')}${create('b')}\n${create('c')},`),
    );
    for (const _ of 'abc')
      expect((await answers.next()).value).toMatchObject({ result: { created: true } });
    await post('/v3/kv/put', { key: base64('c') });
    expect((await answers.next()).value).toMatchObject({ result: { watch_id: '2', events: [{}] } });
    await answers.return(undefined);
  });

  it('renews a lease with each keep-alive of a body that is still open', async () => {
    await post('/v3/lease/grant', { TTL: 60, ID: 7 });
    const asked = httpRequest({
      host: '127.0.0.1',
      port: server.handle.port,
      path: '/v3/lease/keepalive',
      method: 'POST',
    });
    asked.write('{"ID": 7}{"I');
    const [response] = await once(asked, 'response');
    let text = '';
    response.on('data', (bytes: Buffer) => {
      text += bytes;
    });
    const renewals = () => text.split('"TTL":"60"').length - 1;
    await expect.poll(renewals).toBe(1);
    asked.write('D": 7}\n');
    await expect.poll(renewals).toBe(2);
    asked.end('{"ID":7}'.repeat(10_000));
    await once(response, 'end');
    expect(renewals()).toBe(10_002);
  });

  it('keeps idle connections open, until the member drains', async () => {
    server.replica.setContact(false);
    const silent = connect(server.handle.port, '127.0.0.1').resume();
    const socket = connect(server.handle.port, '127.0.0.1');
    socket.write('GET /version HTTP/1.1\r\nHost: x\r\n\r\n');
    const [head] = await once(socket, 'data');
    expect(String(head)).toMatch(/Connection: keep-alive/);
    expect(String(head)).not.toMatch(/timeout=/);
    socket.write('POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: 14\r\n\r\n{"key":"YQ=="}');
    await expect.poll(() => server.replica.status().pendingCommands).toBe(1);
    const drained = new Promise<void>((resolve) => server.handle.drain(resolve));
    server.replica.setContact(true);
    expect(String((await once(socket, 'data'))[0])).toMatch(/^HTTP\/1\.1 200 /);
    await drained;
    silent.destroy();
  });

  it('answers a write before it refuses the malformed input that follows', async () => {
    const socket = connect(server.handle.port, '127.0.0.1');
    socket.write(
      'POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: 14\r\n\r\n{"key":"YQ=="}\x01',
    );
    const received = String(Buffer.concat(await socket.toArray()));
    expect(received.match(/HTTP\/1\.1 \d+/g)).toEqual(['HTTP/1.1 200', 'HTTP/1.1 400']);
  });

  it('waits five minutes for headers, and then closes without a response', async () => {
    const emit = vi.spyOn(Server.prototype, 'emit');
    await request('/version', '', 'GET');
    const http = emit.mock.contexts[emit.mock.calls.findIndex(([name]) => name === 'request')];
    expect((http as Server).headersTimeout).toBe(300_000);
    // Node.js measures this time on a clock that a test cannot move.
    (http as Server).headersTimeout = 1;
    const socket = connect(server.handle.port, '127.0.0.1');
    socket.write('GET /version HTTP/1.1\r\nHo');
    expect(await socket.toArray()).toEqual([]);
  });

  it('keeps the deadline of Grpc-Timeout', async () => {
    server.replica.setContact(false);
    const response = await fetch(`http://127.0.0.1:${server.handle.port}/v3/kv/put`, {
      method: 'POST',
      headers: { 'Grpc-Timeout': '5m' },
      body: '{"key": "YQ=="}',
    });
    expect([response.status, await response.json()]).toMatchObject([504, { code: 4 }]);
  });

  it('takes a token as Grpc-Metadata-Token or Authorization', async () => {
    await post('/v3/auth/user/add', { name: 'root', password: 'r' });
    await post('/v3/auth/user/grant', { user: 'root', role: 'root' });
    await post('/v3/auth/enable', {});
    const [, { token }] = await post('/v3/auth/authenticate', { name: 'root', password: 'r' });
    const statuses = ['Grpc-Metadata-Token', 'Authorization', 'Token'].map(async (name) => {
      const init = { method: 'POST', headers: { [name]: String(token) }, body: '{"key":"YQ=="}' };
      return (await fetch(`http://127.0.0.1:${server.handle.port}/v3/kv/put`, init)).status;
    });
    expect(await Promise.all(statuses)).toEqual([200, 200, 400]);
  });
});

describe('the tables', () => {
  it('bind every path to an RPC and messages that exist', async () => {
    for (const [path, , stem] of PATHS) {
      const names = Object.keys(MESSAGES);
      expect(
        names.some((name) => name.endsWith(`.${stem}Request`)),
        path,
      ).toBe(true);
      const answer = await fetch(`http://127.0.0.1:${server.handle.port}${path}`, {
        method: 'GET',
      });
      expect(answer.status, path).toBe(405);
    }
  });

  it('read back what they write, for every message with every field set', () => {
    /** Members of a oneof: there may be one at a time. */
    const choices = (type: string): (string | undefined)[] =>
      MESSAGES[type]!.filter(([, , , flags]) => flags.includes('o')).map(([, key]) => key);
    const sample = (type: string, depth = 0, chosen = choices(type)[0]): object =>
      Object.fromEntries(
        MESSAGES[type]!.map(([, key, fieldType, flags]) => {
          let value: unknown;
          if (flags.includes('o') && key !== chosen) return [key, value];
          if (fieldType in MESSAGES) value = depth > 2 ? undefined : sample(fieldType, depth + 1);
          else if (fieldType in ENUMS) value = 1;
          else if (fieldType === 'bytes') value = Buffer.from([0, 255, 62, 63]);
          else if (fieldType === 'string') value = 'text';
          else if (fieldType === 'bool') value = true;
          else value = flags.includes('n') || fieldType === 'uint32' ? 12345 : 2n ** 62n;
          if (flags.includes('r')) value = value === undefined ? [] : [value, value];
          return [key, value];
        }),
      );
    for (const type of Object.keys(MESSAGES)) {
      for (const chosen of new Set([choices(type)[0], ...choices(type)])) {
        const message = sample(type, 0, chosen);
        const json = JSON.parse(JSON.stringify(toJson(type, message)));
        expect(fromJson(type, json), type).toEqual(message);
      }
    }
  });
});

it('refuses an answer that no text can hold, and goes on', () => {
  const sent: unknown[] = [];
  const response = {
    writeHead: (status: number) => sent.push(status),
    end: (text: string) => sent.push(JSON.parse(text)),
  };
  // What JSON.stringify throws beyond half a gigabyte, without the half gigabyte.
  const body = {
    toJSON() {
      throw new RangeError('Invalid string length');
    },
  };
  sendJson(response as unknown as ServerResponse, body);
  expect(sent).toEqual([429, expect.objectContaining({ code: 8 })]);
});

describe('WebSockets', () => {
  interface Answer {
    readonly kvs?: unknown;
    readonly result?: { readonly events?: unknown };
  }

  /** Opens one; what it is told can be taken in order. */
  const open = async (path: string, protocols: string[] = []) => {
    const socket = new WebSocket(`ws://127.0.0.1:${server.handle.port}${path}`, protocols);
    const told = on(socket, 'message', { close: ['close'] });
    await once(socket, 'open');
    const next = async (): Promise<unknown> => {
      const { value, done } = await told.next();
      return done ? 'closed' : JSON.parse(String(value[0]));
    };
    return { socket, next, ask: (body: unknown) => socket.send(JSON.stringify(body)) };
  };

  it('carry a stream in both directions', async () => {
    const { socket, next, ask } = await open('/v3/watch');
    ask({ create_request: { key: base64('a') } });
    expect(await next()).toMatchObject({ result: { created: true } });
    ask({ create_request: { key: base64('b') } });
    expect(await next()).toMatchObject({ result: { created: true, watch_id: '1' } });
    await post('/v3/kv/put', { key: base64('b') });
    expect(await next()).toMatchObject({ result: { events: [{ kv: { key: base64('b') } }] } });
    ask({ cancel_request: { watch_id: 1 } });
    expect(await next()).toMatchObject({ result: { canceled: true, watch_id: '1' } });
    socket.send('}');
    expect(await next()).toMatchObject({ error: { code: 3 } });
    expect(await next()).toBe('closed');
  });

  it('leave no watcher behind when the server ends them', async () => {
    const counting = await EtcdFixture.open({ metrics: (done) => done(undefined, '') });
    const { port } = counting.handle;
    const watchers = async () => {
      const response = await fetch(`http://127.0.0.1:${port}/metrics`);
      return /watcher_total \d+/.exec(await response.text())?.[0];
    };
    const socket = new WebSocket(`ws://127.0.0.1:${port}/v3/watch`);
    await once(socket, 'open');
    socket.send(JSON.stringify({ create_request: { key: base64('a') } }));
    await once(socket, 'message');
    expect(await watchers()).toBe('watcher_total 1');
    socket.send('}');
    await once(socket, 'close');
    await expect.poll(watchers).toBe('watcher_total 0');
    await counting.close();
  });

  it('end when an answer is longer than a text can be, as streams of lines do', async () => {
    await post('/v3/kv/put', { key: base64('a') });
    const stringify = JSON.stringify;
    // Beyond half a gigabyte, without the half gigabyte.
    vi.spyOn(JSON, 'stringify').mockImplementation((value: Answer) => {
      if (value.kvs ?? value.result?.events) throw new RangeError('Invalid string length');
      return stringify(value);
    });
    const range = await open('/v3/kv/range');
    range.ask({ key: base64('a') });
    expect(await range.next()).toMatchObject({ code: 8 });
    expect(await range.next()).toBe('closed');
    const create = { create_request: { key: base64('a'), start_revision: 1 } };
    const watch = await open('/v3/watch');
    watch.ask(create);
    expect(await watch.next()).toMatchObject({ result: { created: true } });
    expect(await watch.next()).toMatchObject({ error: { code: 8 } });
    expect(await watch.next()).toBe('closed');
    const answers = lines(await request('/v3/watch', create));
    expect((await answers.next()).value).toMatchObject({ result: { created: true } });
    expect((await answers.next()).value).toMatchObject({ error: { code: 8 } });
    expect((await answers.next()).done).toBe(true);
  });

  it('answer what has one response, and close', async () => {
    const { next, ask } = await open('/v3/kv/range', ['Bearer', 'a.token']);
    ask({});
    expect(await next()).toMatchObject({ message: 'etcdserver: key is not provided', code: 3 });
    expect(await next()).toBe('closed');
  });

  it('are ended by a member that stops, as lines of a plain stream are', async () => {
    const { next, ask } = await open('/v3/watch');
    ask({ create_request: { key: base64('a') } });
    await next();
    const plain = lines(await request('/v3/watch', { create_request: { key: base64('a') } }));
    await plain.next();
    server.handle.drain(() => undefined);
    const stopped = { error: { message: 'etcdserver: server stopped' } };
    expect(await next()).toMatchObject(stopped);
    expect((await plain.next()).value).toMatchObject(stopped);
  });

  it('leave other upgrades alone: those requests are answered as they are', async () => {
    const body = JSON.stringify({ key: base64('a') });
    const head = ['Host: x', 'Connection: Upgrade, HTTP2-Settings', 'Upgrade: h2c'];
    const socket = connect(server.handle.port, '127.0.0.1');
    socket.write(
      `POST /v3/kv/range HTTP/1.1\r\n${head.join('\r\n')}\r\n` +
        `HTTP2-Settings: AAMAAABkAAQAAP__\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
    );
    const [bytes] = await once(socket, 'data');
    expect(String(bytes)).toMatch(/^HTTP\/1\.1 200 /);
    socket.destroy();
    const refused = new WebSocket(`ws://127.0.0.1:${server.handle.port}/v3/nothing`);
    expect(String((await once(refused, 'error'))[0])).toContain('404');
  });
});
