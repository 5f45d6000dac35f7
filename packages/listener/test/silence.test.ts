import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { expect, it } from 'vitest';
import { type Listener, listen } from '../src/index.ts';

/** The kernel's timers of the connections at a local port: 02 waits to ask a silent client. */
function timersAt(port: number): string[] {
  const end = `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  return readFileSync('/proc/net/tcp', 'utf8')
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
    .filter(([, local, , state]) => local?.endsWith(end) && state === '01')
    .map((fields) => fields[5]!);
}

it.runIf(process.platform === 'linux')('silent clients are asked whether they live', async () => {
  const accepted: Socket[] = [];
  const listener = await new Promise<Listener>((resolve, reject) =>
    listen(
      { address: '127.0.0.1:0', flag: '--listen-x' },
      (socket) => accepted.push(socket),
      (error, opened) => (opened === undefined ? reject(error) : resolve(opened)),
    ),
  );
  const client = connect(listener.port, '127.0.0.1');
  await expect.poll(() => accepted.length).toBe(1);
  const [kind, centiseconds] = timersAt(listener.port)[0]!.split(':');
  expect(kind).toBe('02');
  // After three minutes. The kernel rounds a timer up by as much as an eighth.
  expect(Number.parseInt(centiseconds!, 16)).toBeGreaterThan(12_000);
  expect(Number.parseInt(centiseconds!, 16)).toBeLessThan(20_500);
  client.destroy();
  accepted[0]!.destroy();
  await new Promise<void>((done) => listener.close(done));
});
