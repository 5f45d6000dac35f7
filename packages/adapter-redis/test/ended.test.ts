import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { nodeScheduler } from './node-ports.ts';
import { type OpenServer, openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

describe('a connection that one side has ended', () => {
  let server: OpenServer;
  let socket: Socket;

  beforeEach(async () => {
    server = await openServer({ scheduler: nodeScheduler });
    // Such a client leaves its own half open.
    socket = connect({ port: server.port, host: '127.0.0.1', allowHalfOpen: true });
    socket.on('error', () => {});
    await once(socket, 'connect');
  });

  afterEach(async () => {
    socket.destroy();
    await server.close();
  });

  async function received(): Promise<string> {
    let text = '';
    socket.on('data', (chunk) => {
      text += chunk;
    });
    await once(socket, 'end');
    return text;
  }

  it('is cut off when its client never stops sending', async () => {
    socket.write('*x\r\n');
    expect(await received()).toBe('-ERR Protocol error: invalid multibulk length\r\n');
    const chunk = Buffer.alloc(65_536, 'A');
    const closed = new Promise((resolve) => socket.once('close', resolve));
    const write = () => {
      while (!socket.destroyed && socket.write(chunk));
    };
    socket.on('drain', write);
    write();
    await closed;
  });

  it('is over for everybody else, whatever its client still does', async () => {
    const other = await RawClient.open(server.port);
    socket.write('CLIENT SETNAME leaver\r\nQUIT\r\n');
    expect(await received()).toBe('+OK\r\n+OK\r\n');
    expect(await other.call('CLIENT', 'LIST')).not.toContain('name=leaver');
    other.close();
  });

  it('has all that its client sent before done and answered', async () => {
    socket.end(`${'INCR n\r\nSTRLEN none\r\n'.repeat(50)}*2\r\n$3\r\nGET`);
    const replies = Array.from({ length: 50 }, (_, i) => `:${i + 1}\r\n:0\r\n`);
    expect(await received()).toBe(replies.join(''));
  });

  it.each([
    ['a queue', 'INCR n\r\nGET n\r\nBLPOP l 0\r\nINCR n\r\n', ':1\r\n$1\r\n1\r\n'],
    ['a pause', 'CLIENT PAUSE 9000 WRITE\r\nINCR n\r\n', '+OK\r\n'],
  ])('does not wait in %s for a client that may be gone', async (_, requests, replies) => {
    socket.end(requests);
    expect(await received()).toBe(replies);
  });
});
