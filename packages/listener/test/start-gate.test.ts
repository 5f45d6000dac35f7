import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';
import { type Listener, listen, StartGate } from '../src/index.ts';

const open = (port: number, startGate?: StartGate): Promise<Listener> =>
  new Promise((resolve, reject) => {
    listen(
      { address: `127.0.0.1:${port}`, flag: '--listen-redis', startGate },
      (socket) => socket.on('error', () => undefined).end(),
      (error, listener) => (listener === undefined ? reject(error) : resolve(listener)),
    );
  });

const close = (listener: Listener): Promise<void> =>
  new Promise((done) => listener.close(done, 'destroy'));

const expectRefused = (port: number): Promise<void> =>
  expect(once(connect(port, '127.0.0.1'), 'connect')).rejects.toThrow('ECONNREFUSED');

it('refuses connections until the gate opens, and listens before `open` returns', async () => {
  const [port, gate] = [await freePort(), new StartGate()];
  const listener = await open(port, gate);
  onTestFinished(() => close(listener));
  await expectRefused(port);
  gate.open();
  // Another process connects before this one runs any callback.
  const program = `net.connect(${port}, '127.0.0.1', () => process.exit())`;
  execFileSync(process.execPath, ['-e', program]);
});

it('stays closed if it was closed before the gate opened', async () => {
  const [port, gate] = [await freePort(), new StartGate()];
  await close(await open(port, gate));
  gate.open();
  await expectRefused(port);
});

it('reports an address that is in use without waiting for the gate', async () => {
  const port = await freePort();
  const first = await open(port);
  onTestFinished(() => close(first));
  await expect(open(port, new StartGate())).rejects.toMatchObject({ code: 'ADDRESS_IN_USE' });
});
