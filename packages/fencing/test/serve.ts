import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';

/** A server for one test, and a client that sends request targets exactly as they are written. */
export async function serve(listener: RequestListener) {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => {
    server.close();
    server.closeAllConnections();
  });
  const { port } = server.address() as AddressInfo;
  const start = (path: string, token: string | number, method = 'PUT') => {
    const headers = { 'Fencing-Token': token };
    return request({ host: '127.0.0.1', port, path, method, headers, agent: false })
      .on('error', () => undefined)
      .end();
  };
  const send = async (path: string, token: string | number, method = 'PUT') => {
    const [response] = (await once(start(path, token, method), 'response')) as [IncomingMessage];
    return { status: response.statusCode, headers: response.headers, text: await text(response) };
  };
  const status = async (path: string, token: string | number) => (await send(path, token)).status;
  return { server, port, start, send, status };
}

export function signal<Value = void>() {
  let resolve!: (value: Value) => void;
  const promise = new Promise<Value>((settle) => {
    resolve = settle;
  });
  return { promise, resolve };
}
