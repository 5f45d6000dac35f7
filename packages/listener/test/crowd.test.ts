import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { connect as connectTls, TLSSocket } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { TestAuthority } from '../../../test/support/certificates.ts';
import { VirtualTime } from '../../replica/test/virtual-time.ts';
import { Credentials, dismissCrowd, type Listener, listen, onDismissal } from '../src/index.ts';

const CROWD = 60;

/** An echo server with one client, and a crowd that has connected but sent nothing. */
async function gather() {
  const authority = new TestAuthority();
  onTestFinished(() => authority.remove());
  const { cert, key } = await authority.issueLocal('server');
  const credentials = new Credentials({ certFile: cert, keyFile: key, log: () => {} });
  const steps = { begun: 0, done: 0, failed: 0 };
  const listener = await new Promise<Listener>((resolve, reject) =>
    listen(
      {
        address: '127.0.0.1:0',
        flag: '--listen-x',
        credentials,
        onHandshake: (step) => steps[step]++,
      },
      (socket) => socket.on('error', () => {}).pipe(socket),
      (error, opened) => (opened === undefined ? reject(error) : resolve(opened)),
    ),
  );
  const target = { host: '127.0.0.1', port: listener.port };
  const crowd = Array.from({ length: CROWD }, () => connect(target).resume());
  const holder = connectTls({ ...target, ca: readFileSync(authority.ca) }).setNoDelay();
  for (const socket of [holder, ...crowd]) socket.on('error', () => {});
  onTestFinished(() => new Promise<void>((done) => listener.close(done, 'destroy')));
  await expect.poll(() => steps).toEqual({ begun: CROWD + 1, done: 1, failed: 0 });
  const hello = await new Promise<Buffer>((write) =>
    connectTls({ socket: new Duplex({ read() {}, write }) }),
  );
  const answered = (): number => crowd.filter((socket) => socket.bytesRead > 0).length;
  return { crowd, holder, hello, answered };
}

it('serves a connected client between the handshakes of a crowd', async () => {
  const { crowd, holder, hello, answered } = await gather();
  for (const socket of crowd) socket.write(hello);
  for (let round = 0; round < 2; round++) {
    holder.write('renew');
    await once(holder, 'data');
  }
  expect(answered()).toBeLessThan(CROWD / 2);
  await expect.poll(answered).toBe(CROWD);
});

it('spends no handshake on a client that gave up while it waited', async () => {
  const { crowd, hello, answered } = await gather();
  await Promise.all(
    crowd.map((socket) => new Promise((closed) => socket.end(hello).on('close', closed))),
  );
  expect(answered()).toBe(0);
});

it.each([
  { clients: 100, isSecure: true, dismissed: 0, withinMs: 0, togetherMax: 0 },
  { clients: 1000, isSecure: false, dismissed: 0, withinMs: 0, togetherMax: 0 },
  { clients: 300, isSecure: true, dismissed: 200, withinMs: 2000, togetherMax: 2 },
  { clients: 1500, isSecure: true, dismissed: 1400, withinMs: 14_000, togetherMax: 2 },
  { clients: 5100, isSecure: true, dismissed: 5000, withinMs: 20_000, togetherMax: 5 },
])('dismisses $dismissed of $clients clients in $withinMs ms', (row) => {
  const time = new VirtualTime();
  const counts = new Map<number, number>();
  for (let i = 0; i < row.clients; i++) {
    const socket = new Socket();
    if (row.isSecure) Object.setPrototypeOf(socket, TLSSocket.prototype);
    onDismissal(socket, () =>
      counts.set(time.monotonicMs(), (counts.get(time.monotonicMs()) ?? 0) + 1),
    );
    onTestFinished(() => void socket.emit('close'));
  }
  let isDone = false;
  dismissCrowd(time, () => (isDone = true));
  time.advance(row.withinMs);
  expect(isDone).toBe(true);
  expect([...counts.values()].reduce((a, b) => a + b, 0)).toBe(row.dismissed);
  expect(Math.max(0, ...counts.values())).toBe(row.togetherMax);
});
