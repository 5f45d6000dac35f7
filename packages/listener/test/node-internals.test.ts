import { once } from 'node:events';
import { createServer, Server } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import {
  connectionStarterOf,
  hasReadHooks,
  listenNow,
  redirectConnections,
  trustIntermediates,
} from '../src/node-internals.ts';

const ANY_PORT = { address: '127.0.0.1', port: 0, family: 'IPv4' };
const spyOnWarnings = () => vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
afterEach(() => vi.restoreAllMocks());

it('this Node.js has every undocumented part that the listeners use', () => {
  const [warn, server, secure] = [spyOnWarnings(), createServer(), createTlsServer()];
  onTestFinished(() => void server.close());
  listenNow(server, ANY_PORT, 1);
  expect(redirectConnections(server, secure)).toBeUndefined();
  trustIntermediates(secure);
  expect(connectionStarterOf(secure)).toBeTypeOf('function');
  expect(hasReadHooks()).toBe(true);
  expect(warn.mock.calls).toEqual([]);
});

it('names a missing part and its consequence, and serves where it can', async () => {
  const [warn, server] = [spyOnWarnings(), createServer()];
  onTestFinished(() => void server.close());
  listenNow({ listen: server.listen.bind(server) } as Server, ANY_PORT, 1);
  await once(server, 'listening');
  const secure = Object.assign(createTlsServer(), { _sharedCreds: undefined as never });
  trustIntermediates(secure);
  trustIntermediates(secure);
  expect(warn.mock.calls.flat()).toEqual([
    expect.stringContaining(`${process.version} lacks _listen2, so a port may open`),
    expect.stringContaining('must include its root CA'),
  ]);
  expect(redirectConnections(new Server(), server)?.message).toContain('only one address');
  expect(() => connectionStarterOf(new Server())).toThrow('TLS and HTTP cannot be served');
});
