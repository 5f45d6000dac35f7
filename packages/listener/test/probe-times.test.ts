import { Socket } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { closeWhenVanished } from '../src/index.ts';

it.each([
  [30, 10],
  [33, 33],
])('the probes after %i s of silence last %i s', (idle, lasting) => {
  const setKeepAlive = vi.spyOn(Socket.prototype, 'setKeepAlive');
  onTestFinished(() => setKeepAlive.mockRestore());
  const socket = Object.defineProperty(new Socket(), 'remotePort', { value: 1 });
  closeWhenVanished(socket, () => idle * 1000);
  socket.destroy();
  const [, idleMs, intervalMs, count] = setKeepAlive.mock.lastCall as number[];
  expect([idleMs, intervalMs! * count!]).toEqual([idle * 1000, lasting * 1000]);
});
