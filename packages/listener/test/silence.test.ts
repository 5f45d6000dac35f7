// @module-tag change

import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { TestAuthority } from '../../../test/support/certificates.ts';
import {
  bind,
  Credentials,
  closeWhenVanished,
  createHttpServer,
  type Listener,
  listen,
} from '../src/index.ts';

/** The kernel's timers of the connections at a local port: 02 waits to ask a silent client. */
function timersAt(port: number): string[] {
  const end = `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  return readFileSync('/proc/net/tcp', 'utf8')
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
    .filter(([, local, , state]) => local?.endsWith(end) && state === '01')
    .map((fields) => fields[5]!);
}

const authority = new TestAuthority();
afterAll(() => authority.remove());

describe.runIf(process.platform === 'linux').each(['TCP', 'TLS'])('a silent %s client', (kind) => {
  /** Connects, and returns the seconds until the kernel's first probe. */
  async function firstProbe(port: 'socket' | 'HTTP', prepare = (_: Socket) => {}) {
    const { cert: certFile, key: keyFile } = await authority.issueLocal('member');
    const credentials =
      kind === 'TLS' ? new Credentials({ certFile, keyFile, log() {} }) : undefined;
    const options = { address: '127.0.0.1:0', flag: '--listen-x', credentials };
    const accepted: Socket[] = [];
    const accept = (socket: Socket) => accepted.push(socket.on('error', () => {}));
    const listener = await new Promise<Listener>((resolve, reject) => {
      const done = (error: unknown, opened?: Listener) =>
        opened ? resolve(opened) : reject(error);
      if (port === 'socket') listen(options, accept, done);
      else
        bind(
          createHttpServer({}, credentials, ({ socket }) => accept(socket)),
          options,
          done,
        );
    });
    onTestFinished(() => new Promise<void>((done) => listener.close(done, 'destroy')));
    const to = { host: '127.0.0.1', port: listener.port, ca: readFileSync(authority.ca) };
    const client = kind === 'TLS' ? connectTls(to) : connect(to);
    client.on('error', () => {}).write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
    await expect.poll(() => accepted.length).toBe(1);
    prepare(accepted[0]!);
    // The timer 01 runs until the client has acknowledged the handshake.
    await expect.poll(() => timersAt(listener.port)[0]).toMatch(/^0[02]/);
    const [timer, centiseconds] = timersAt(listener.port)[0]!.split(':');
    return timer === '02' ? Number.parseInt(centiseconds!, 16) / 100 : undefined;
  }

  /** The kernel rounds a timer up by as much as an eighth. */
  function expectAbout(seconds: number | undefined, wanted: number) {
    expect(seconds).toBeGreaterThan((wanted * 2) / 3);
    expect(seconds).toBeLessThan(wanted * 1.135);
  }

  it.each(['socket', 'HTTP'] as const)('is probed on a %s port', async (port) => {
    expectAbout(await firstProbe(port), 30);
  });

  it.each([180, 300])('is probed after %i s if its adapter asks for that', async (seconds) => {
    const ask = (socket: Socket) => closeWhenVanished(socket, () => seconds * 1000);
    expectAbout(await firstProbe('socket', ask), seconds);
  });

  it('is never probed if its adapter asks for 0', async () => {
    const ask = (socket: Socket) => closeWhenVanished(socket, () => 0);
    expect(await firstProbe('socket', ask)).toBeUndefined();
  });
});
