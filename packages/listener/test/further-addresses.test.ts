import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../../test/support/ports.ts';
import { bind, type Listener } from '../src/index.ts';

const at = (port: number): string => `127.0.0.1:${port}`;

/** Resolves to the connection's first event. */
function attempt(port: number): Promise<string> {
  const socket = connect(port, '127.0.0.1');
  onTestFinished(() => void socket.destroy());
  return new Promise((resolve) => {
    socket.on('data', () => resolve('served')).on('close', () => resolve('closed'));
    socket.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code!));
  });
}

function open(first: number, second: number) {
  const server = createServer((socket) => socket.on('error', () => {}).write('hello'));
  server.maxConnections = 2;
  return new Promise<Listener>((resolve, reject) =>
    bind(server, { address: at(first), others: [at(second)], flag: '--x' }, (error, listener) =>
      listener === undefined ? reject(error) : resolve(listener),
    ),
  );
}

it("a server's addresses share its connection limit, and close together", async () => {
  const [first = 0, second = 0] = await freePorts(2);
  const listener = await open(first, second);
  const results = [await attempt(second), await attempt(second), await attempt(first)];
  expect(results.map((one) => one === 'served')).toEqual([true, true, false]);
  await new Promise<void>((closed) => listener.close(closed, 'destroy'));
  expect(await attempt(second)).toBe('ECONNREFUSED');
});

it('a second address that is in use fails the bind, and frees the first', async () => {
  const other = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void other.close());
  await once(other, 'listening');
  const [[first = 0], { port }] = [await freePorts(1), other.address() as AddressInfo];
  await expect(open(first, port)).rejects.toThrow(`${at(port)} is in use`);
  expect(await attempt(first)).toBe('ECONNREFUSED');
});
