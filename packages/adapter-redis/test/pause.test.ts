import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { expect, it } from 'vitest';
import { connected } from './connected.ts';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

it('holds reads too in a pause of everything', async () => {
  const { server, client } = await connected();
  client.write('CLIENT PAUSE 5000\r\nINFO server\r\n');
  expect(await client.next()).toBe('+OK\r\n');
  server.clock.advance(5000);
  expect(await client.next()).toContain('uptime_in_seconds:5\r\n');
});

function nextAccepted(): Promise<Socket> {
  return new Promise((resolve) => {
    subscribe('net.server.socket', function accepted(message) {
      unsubscribe('net.server.socket', accepted);
      resolve((message as { socket: Socket }).socket);
    });
  });
}

it('sees the end of a blocked client that it has stopped reading', async () => {
  const server = await openServer();
  const other = await RawClient.open(server.port);
  await other.call('PING');
  const accepted = nextAccepted();
  const client = connect(server.port, '127.0.0.1').on('error', () => {});
  const served = await accepted;
  client.write(`BLPOP list 0\r\n${'PING\r\n'.repeat(400_000)}`);
  await once(served, 'pause');
  while (served._handle.reading) await other.call('PING');
  server.clock.advance(1000);
  expect(await other.call('INFO', 'clients')).toContain('blocked_clients:1');
  client.resetAndDestroy();
  while ((await other.call('INFO', 'clients')).includes('blocked_clients:1')) {
    server.clock.advance(1000);
  }
  expect(served.destroyed).toBe(true);
  other.close();
  await server.close();
});
