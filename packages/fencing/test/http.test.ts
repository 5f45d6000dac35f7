import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import {
  type FenceStore,
  fenceRequests,
  type HttpFence,
  MemoryFenceStore,
  TokenSigner,
} from '../src/index.ts';

let close = (): void => undefined;
afterEach(() => close());

type Handler = (response: ServerResponse) => unknown;

async function serve(
  handler: Handler,
  store: FenceStore = new MemoryFenceStore(),
  options: Partial<HttpFence> = {},
) {
  const fence = fenceRequests({ store, resource: 'path', ...options });
  const server = createServer((request, response) => {
    void fence(request, response, () => handler(response));
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  close = () => {
    server.close();
    server.closeAllConnections();
  };
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/stock`;
  return async (method: string, token?: string, query = '') => {
    const headers = token === undefined ? {} : { 'Fencing-Token': token };
    const response = await fetch(url + query, { method, headers });
    return { status: response.status, text: await response.text() };
  };
}

it('takes signed tokens only when it is told to', async () => {
  const signer = new TokenSigner('secret');
  const send = await serve((response) => response.end('done'), undefined, { signer });
  expect((await send('PUT', signer.sign('/stock', 7))).status).toBe(200);
  expect((await send('PUT', '1788888888888')).status).toBe(400);
  expect((await send('PUT', signer.sign('/orders', 8))).status).toBe(400);
  expect((await send('PUT', signer.sign('/stock', 6))).status).toBe(412);
});

it('412 for a stale token, 428 without one, 400 for none that a lock gives', async () => {
  const send = await serve((response) => response.end('done'));
  expect(await send('PUT', '7')).toEqual({ status: 200, text: 'done' });
  expect(await send('PUT', '7', '?again')).toEqual({ status: 200, text: 'done' });
  expect(await send('PUT', '6')).toEqual({
    status: 412,
    text: "Stale token 6 for '/stock', highest is 7\n",
  });
  expect((await send('DELETE')).status).toBe(428);
  expect((await send('PUT', 'seven')).status).toBe(400);
  expect((await send('GET')).status).toBe(200);
  expect((await send('GET', '6')).status).toBe(412);
});

it('a newer token waits for the handler of an older one', async () => {
  const open: ServerResponse[] = [];
  let arrived = (): void => undefined;
  const first = new Promise<void>((resolve) => {
    arrived = resolve;
  });
  const send = await serve((response) => {
    open.push(response);
    arrived();
    if (open.length > 1) response.end('newer');
  });
  const older = send('PUT', '1');
  await first;
  const newer = send('PUT', '2');
  // A request without a token is not held up, so the newer one has had its chance to pass.
  expect((await send('DELETE')).status).toBe(428);
  expect(open.length).toBe(1);
  open[0]?.end('older');
  expect([(await older).text, (await newer).text]).toEqual(['older', 'newer']);
});

it('503, and no handler, when the marks cannot be read', async () => {
  const broken: FenceStore = { guard: () => Promise.reject(new Error('no database')) };
  const warn = vi.spyOn(process, 'emitWarning');
  onTestFinished(() => warn.mockRestore());
  const send = await serve((response) => response.end('written'), broken);
  expect((await send('PUT', '7')).status).toBe(503);
  expect(warn).toHaveBeenCalledWith(expect.objectContaining({ message: 'no database' }));
});
