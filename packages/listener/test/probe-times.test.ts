import { Socket } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';

/** Node.js 26 declares four parameters. Older versions ignore the last two, and probe for 10 s. */
it.each([
  [4, 30, 10],
  [4, 33, 33],
  [2, 33, 10],
])('with %i parameters, the probes after %i s last %i s', async (length, idle, lasting) => {
  const setKeepAlive = vi.spyOn(Socket.prototype, 'setKeepAlive');
  onTestFinished(() => setKeepAlive.mockRestore());
  Object.defineProperty(setKeepAlive, 'length', { value: length });
  vi.resetModules();
  const { closeWhenVanished } = await import('../src/keep-alive.ts');
  const socket = Object.defineProperty(new Socket(), 'remotePort', { value: 1 });
  closeWhenVanished(socket, () => idle * 1000);
  socket.destroy();
  const [, idleMs, intervalMs, count] = setKeepAlive.mock.lastCall as number[];
  expect([idleMs, intervalMs! * count!]).toEqual([idle * 1000, lasting * 1000]);
});
