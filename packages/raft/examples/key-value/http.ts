// The HTTP interface, for clients and peers. Every request is validated before it is proposed.
import { isUtf8 } from 'node:buffer';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import { deserialize } from 'node:v8';
import type { Member, Reply } from './member.ts';
import type { Packet } from './peers.ts';

const VALUE_BYTES_MAX = 1024 * 1024;
const PACKET_BYTES_MAX = 256 * 1024 * 1024;
const TIMEOUT_MS = 30_000;

export const isAddress = (text: string): boolean =>
  /^[\w.-]+:[1-9]\d*$/.test(text) && URL.canParse(`http://${text}`);
export const isPositiveInteger = (text: string): boolean => /^[1-9]\d{0,8}$/.test(text);

export function createHttpServer(member: Member, cluster: string): Server {
  // An error from Raft or the disk is not caught: it must end the process.
  return createServer(async (request, response) => {
    const { status, text, leader } = await replyTo(request, member, cluster);
    if (leader !== undefined) response.setHeader('location', `http://${leader}${request.url}`);
    response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' }).end(text);
  }).setTimeout(TIMEOUT_MS);
}

async function replyTo(request: IncomingMessage, member: Member, cluster: string): Promise<Reply> {
  const [, resource, ...rest] = (request.url ?? '').split('/');
  const route = `${request.method} /${resource}`;
  const name = rest.join('/');
  const bytesMax = route === 'POST /raft' ? PACKET_BYTES_MAX : VALUE_BYTES_MAX;
  const body = await readBody(request, bytesMax).catch(() => undefined);
  if (body === undefined) return { status: 413, text: `send at most ${bytesMax} bytes` };
  if (route === 'POST /raft') {
    const packet = decodePacket(body);
    if (packet?.sender?.cluster !== cluster) return { status: 400, text: 'not from this cluster' };
    member.receive(packet);
    return { status: 204 };
  }
  if (!isUtf8(body)) return { status: 400, text: 'the body must be UTF-8 text' };
  if ((resource === 'members' || resource === 'voters') && !isPositiveInteger(name)) {
    return { status: 400, text: "a member's id must be a positive integer" };
  }
  return replyToClient(member, route, name, body.toString());
}

async function replyToClient(
  member: Member,
  route: string,
  name: string,
  text: string,
): Promise<Reply> {
  switch (route) {
    case 'GET /keys':
      return member.read(name);
    case 'PUT /keys':
      return member.write({ key: name, value: text });
    case 'DELETE /keys':
      return member.write({ key: name });
    case 'PUT /members':
      if (!isAddress(text)) return { status: 400, text: 'the body must be HOST:PORT' };
      return member.change({ kind: 'add', id: Number(name), address: text });
    case 'PUT /voters':
      return member.change({ kind: 'promote', id: Number(name) });
    case 'DELETE /members':
      return member.change({ kind: 'remove', id: Number(name) });
    case 'GET /status':
      return { status: 200, text: JSON.stringify(member.raft.status()) };
    default:
      return { status: 400, text: `${route} is not a route; see README.md` };
  }
}

async function readBody(request: IncomingMessage, bytesMax: number): Promise<Buffer | undefined> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request) {
    bytes += chunk.length;
    if (bytes <= bytesMax) chunks.push(chunk);
  }
  return bytes <= bytesMax ? Buffer.concat(chunks) : undefined;
}

function decodePacket(body: Buffer): Packet | undefined {
  try {
    return deserialize(body);
  } catch {
    return undefined;
  }
}
