import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { fenceRequests, MemoryFenceStore } from '../src/index.ts';
import { BOOKS, type Resource } from './resource.ts';

export const httpServer: Resource = {
  name: 'an HTTP server',

  async start(guarded) {
    let stock = String(BOOKS);
    const handle = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
      if (request.method === 'PUT') stock = await text(request);
      response.end(stock);
    };
    const fence = fenceRequests({ store: new MemoryFenceStore(), resource: () => 'stock' });
    const server = createServer((request, response) => {
      if (guarded) void fence(request, response, () => handle(request, response));
      else void handle(request, response);
    });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    return {
      address: `http://127.0.0.1:${port}/stock`,
      stop: async () => {
        server.close();
        server.closeAllConnections();
      },
    };
  },

  async open(url) {
    return {
      read: async () => Number(await (await fetch(url)).text()),
      write: async (books, token) => {
        const headers = { 'Fencing-Token': String(token) };
        const response = await fetch(url, { method: 'PUT', headers, body: String(books) });
        const answer = await response.text();
        if (!response.ok) throw new Error(`${response.status} ${answer.trim()}`);
      },
      close: async () => undefined,
    };
  },
};
