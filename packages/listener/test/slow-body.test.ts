import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { limitBodyStall } from '../src/slow-body.ts';

it('lets a body take any time while it advances, and closes one that only drips', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  onTestFinished(() => {
    vi.useRealTimers();
    client.destroy();
    server.close();
  });
  client.write('POST / HTTP/1.1\r\nhost: x\r\ncontent-length: 100000\r\n\r\n');
  const [request] = (await once(server, 'request')) as [IncomingMessage];
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  limitBodyStall(request, 1000);
  for (const bytes of [1200, 1200, 1200, 10]) {
    client.write('x'.repeat(bytes));
    await once(request, 'data');
    vi.advanceTimersByTime(1000);
    expect(request.socket.destroyed).toBe(bytes === 10);
  }
});
