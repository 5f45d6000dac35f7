import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import type { EtcdServerSettings } from '../src/local/server.ts';
import { KV } from '../src/wire/api.ts';
import { b, EtcdFixture } from './etcd-fixture.ts';

let server: EtcdFixture;
afterEach(() => server.close());

const start = async (settings: Partial<EtcdServerSettings> = {}) => {
  server = await EtcdFixture.open({ settings, metrics: (done) => done(undefined, '') });
};

const UPGRADE =
  'Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n' +
  'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n';

/** The first bytes of the response. Every request goes to the fixture, whatever `host` says. */
async function ask(line: string, host: string, origin?: string, more = '', body = '') {
  const socket = connect(server.handle.port, '127.0.0.1');
  const from = origin === undefined ? '' : `Origin: ${origin}\r\n`;
  socket.write(
    `${line} HTTP/1.1\r\nHost: ${host}\r\n${from}${more}Content-Type: text/plain\r\n` +
      `Content-Length: ${body.length}\r\n\r\n${body}`,
  );
  const [bytes] = await once(socket, 'data');
  socket.destroy();
  return String(bytes);
}
const put = (host: string, origin?: string) =>
  ask('POST /v3/kv/put', host, origin, '', '{"key":"YQ=="}');
const upgrade = (host: string, origin?: string) => ask('GET /v3/watch', host, origin, UPGRADE);
const status = async (response: Promise<string>) => Number((await response).split(' ')[1]);

const LOCAL = '127.0.0.1:2379';
const MINE = { corsOrigins: ['https://mine.example'] };

it.each([
  ['a foreign page', {}, LOCAL, 'https://other.example'],
  ['a sandboxed page or a file', {}, LOCAL, 'null'],
  ['an empty origin', { corsOrigins: [''] }, LOCAL, ''],
  ['another port of this machine', {}, LOCAL, 'http://127.0.0.1:8080'],
  ['a page whose name was rebound', {}, 'rebound.example:2379', 'http://rebound.example:2379'],
  ['a name that begins like an address', {}, '127.0.0.1.example', 'http://127.0.0.1.example'],
  ['a page that --cors does not list', MINE, LOCAL, 'https://mine.example.org'],
  ['a listed page in another scheme', MINE, LOCAL, 'http://mine.example'],
  ['null beside a listed file', { corsOrigins: ['file:///a.html'] }, LOCAL, 'null'],
])('refuses %s on every route, and runs nothing', async (_name, settings, host, origin) => {
  await start(settings);
  const refused = await put(host, origin);
  expect(refused).toMatch(/^HTTP\/1\.1 403 [\s\S]*--cors/);
  expect(refused).not.toContain('Access-Control');
  expect((await server.call(KV.range, { key: b('a') })).count).toBe(0);
  expect(await upgrade(host, origin)).toMatch(/^HTTP\/1\.1 403 [\s\S]*--cors/);
  const lines = ['POST /v3beta/kv/range', 'POST /v3/cluster/member/add', 'OPTIONS /v3/kv/put'];
  for (const line of [...lines, 'GET /health', 'GET /metrics', 'GET /version', 'GET /readyz']) {
    expect(await status(ask(line, host, origin)), line).toBe(403);
  }
});

// Python's websocket-client sends the server's own address as its origin.
it.each([
  ['a client without an origin, by any name', {}, 'etcd.example:2379', undefined],
  ['its own address', {}, LOCAL, `http://${LOCAL}`],
  ['its own IPv6 address', {}, '[::1]:2379', 'http://[::1]:2379'],
  ['localhost', {}, 'localhost:2379', 'http://localhost:2379'],
  [
    'a name of --host-whitelist',
    { hosts: ['Etcd.example'] },
    'etcd.example',
    'http://etcd.example',
  ],
  ['a listed page', MINE, LOCAL, 'https://mine.example'],
  [
    'a page listed as a URL',
    { corsOrigins: [' HTTPS://A.example:443/'] },
    LOCAL,
    'https://a.example',
  ],
  ['any page with *', { corsOrigins: ['*'] }, 'rebound.example', 'null'],
])('serves %s', async (_name, settings, host, origin) => {
  await start(settings);
  expect(await status(put(host, origin))).toBe(200);
  expect((await server.call(KV.range, { key: b('a') })).count).toBe(1);
  expect(await status(upgrade(host, origin))).toBe(101);
});

it.each([
  ['https://mine.example', MINE],
  ['*', { corsOrigins: ['*'] }],
])('tells a browser that %s may read the response', async (allowed, settings) => {
  await start(settings);
  const response = await ask('OPTIONS /v3/kv/put', LOCAL, 'https://mine.example');
  expect(response).toContain(`Access-Control-Allow-Origin: ${allowed}\r\n`);
});

it("OPTIONS checks health, unless it is a browser's preflight", async () => {
  await start(MINE);
  server.replica.setContact(false);
  expect(await ask('OPTIONS /readyz', LOCAL)).toMatch(/^HTTP\/1\.1 503 /);
  const preflight = 'Access-Control-Request-Method: GET\r\n';
  const response = await ask('OPTIONS /readyz', LOCAL, 'https://mine.example', preflight);
  expect(response).toMatch(/^HTTP\/1\.1 200 /);
});

it('refuses names that --host-whitelist does not list', async () => {
  await start({ hosts: ['etcd.example'] });
  expect(await put('rebound.example')).toMatch(/^HTTP\/1\.1 421 [\s\S]*--host-whitelist/);
  expect(await status(upgrade('rebound.example'))).toBe(403);
});
