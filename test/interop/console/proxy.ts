// A reverse proxy that serves one member's console under a path, and that can spoil a change.
import { once } from 'node:events';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { splice } from '../../support/relay.ts';
import { plainSite, type Site } from './site.ts';

const PATH = '/ops/lockstep/';

/** `forward` sends the request on, and resolves with a function that passes its answer back. */
export type Meddler = (forward: () => Promise<() => void>, response: ServerResponse) => unknown;

export interface ProxiedSite extends Site {
  /** Gets the next POST. */
  meddle(meddler: Meddler): void;
}

export async function proxiedSite(): Promise<ProxiedSite> {
  const site = await plainSite(1);
  const target = { host: '127.0.0.1', port: site.cluster.members[0]!.ports.admin };
  const pathOf = ({ url = '' }: IncomingMessage) => url.slice(PATH.length - 1);
  const meddlers: Meddler[] = [];
  const sockets = new Set<Socket>();

  const server = createServer(async (incoming, response) => {
    if (!incoming.url!.startsWith(PATH)) return void response.writeHead(404).end();
    const { method, headers } = incoming;
    const body = await buffer(incoming).catch(() => undefined);
    const forward = async () => {
      const outgoing = request({ ...target, method, headers, path: pathOf(incoming) });
      outgoing.end(body).on('error', () => response.destroy());
      const [answer] = await once(outgoing, 'response');
      answer.on('error', () => response.destroy());
      return () => void answer.pipe(response.writeHead(answer.statusCode, answer.headers));
    };
    const meddler = (method === 'POST' && meddlers.shift()) || (async () => (await forward())());
    Promise.resolve(meddler(forward, response)).catch(() => response.destroy());
  });
  server.on('connection', (socket) => sockets.add(socket));
  server.on('upgrade', (incoming, client: Socket) => {
    if (!incoming.url!.startsWith(PATH)) return void client.destroy();
    const lines = Object.entries(incoming.headers).map(([name, value]) => `${name}: ${value}\r\n`);
    const member = connect(target);
    member.write(`GET ${pathOf(incoming)} HTTP/1.1\r\n${lines.join('')}\r\n`);
    splice(client, member);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    ...site,
    urlOf: () => `http://127.0.0.1:${(server.address() as AddressInfo).port}${PATH}`,
    meddle: (meddler) => void meddlers.push(meddler),
    stop() {
      server.close();
      for (const socket of sockets) socket.destroy();
      return site.stop();
    },
  };
}
