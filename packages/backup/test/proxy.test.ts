import { once } from 'node:events';
import { createServer } from 'node:http';
import { get } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { fakeOwnTimers } from '../../../test/support/own-timers.ts';
import { proxyAgent } from '../src/target/proxy.ts';

it('gives the tunnel and the TLS handshake one time limit together', async () => {
  const proxy = createServer();
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  fakeOwnTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const HTTPS_PROXY = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const request = get(`https://${HTTPS_PROXY}`, { agent: proxyAgent({ HTTPS_PROXY }, 1000) });
  const failed = once(request, 'error');

  const [, tunnel] = (await once(proxy, 'connect')) as [unknown, Socket];
  onTestFinished(() => void tunnel.destroy());
  vi.advanceTimersByTime(600);
  tunnel.write('HTTP/1.1 200 OK\r\n\r\n');
  await once(tunnel, 'data');
  const ended = once(tunnel, 'end');
  vi.advanceTimersByTime(400);

  expect(vi.getTimerCount()).toBe(0);
  expect((await failed)[0].message).toBe('the TLS handshake through HTTPS_PROXY gets no answer');
  await ended;
});
