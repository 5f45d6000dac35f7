import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { holdRequest } from '../src/index.ts';

it('closes each pipelined response once when its connection closes', async () => {
  const closed: string[] = [];
  const server = createServer((request, response) => {
    holdRequest(request, response);
    response.on('close', () => closed.push(request.url!));
    if (request.url === '/3') request.socket.destroy();
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  connect((server.address() as AddressInfo).port, '127.0.0.1')
    .on('error', () => undefined)
    .write([1, 2, 3].map((n) => `GET /${n} HTTP/1.1\r\nHost: x\r\n\r\n`).join(''));
  await expect.poll(() => closed.toSorted(), { timeout: 20_000 }).toEqual(['/1', '/2', '/3']);
});
