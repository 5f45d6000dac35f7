// The HTTP routes. Every request is validated before it is proposed.
import { isUtf8 } from 'node:buffer';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import { NodeError, type RaftNode } from '@lockstep/node';
import { values, type Write } from './state.ts';

type Reply = readonly [status: number, text?: string];

const VALUE_BYTES_MAX = 1024 * 1024;
const DONE: Reply = [204];

export function createHttpServer(node: RaftNode<void>): Server {
  return createServer(async (request, response) => {
    const [status, text] = await replyTo(request, node).catch(replyToError);
    response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' }).end(text);
  });
}

function replyToError(error: Error): Reply {
  if (!(error instanceof NodeError) || error.code === 'INVALID_ARGUMENT')
    return [400, error.message];
  if (error.code === 'REFUSED') return [409, error.message];
  return [error.outcome === 'failed' ? 503 : 504, error.message];
}

async function replyTo(request: IncomingMessage, node: RaftNode<void>): Promise<Reply> {
  const [, resource, ...rest] = (request.url ?? '').split('/');
  const name = rest.join('/');
  const body = await readBody(request);
  if (body === undefined) return [413, `send at most ${VALUE_BYTES_MAX} bytes`];
  if (!isUtf8(body)) return [400, 'the body must be UTF-8 text'];
  const write = (command: Write): Promise<void> => node.propose(JSON.stringify(command));
  const route = `${request.method} /${resource}`;
  switch (route) {
    case 'GET /keys':
      await node.read();
      return values.has(name) ? [200, values.get(name)!] : [404, 'no such key'];
    case 'PUT /keys':
      return write({ key: name, value: body.toString() }).then(() => DONE);
    case 'DELETE /keys':
      return write({ key: name }).then(() => DONE);
    case 'PUT /members':
      return node.addMember(Number(name), body.toString()).then(() => DONE);
    case 'PUT /voters':
      return node.promoteMember(Number(name)).then(() => DONE);
    case 'DELETE /members':
      return node.removeMember(Number(name)).then(() => DONE);
    case 'GET /status':
      return [200, JSON.stringify(node.status())];
    default:
      return [400, `${route} is not a route; see README.md`];
  }
}

async function readBody(request: IncomingMessage): Promise<Buffer | undefined> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request) {
    bytes += chunk.length;
    if (bytes <= VALUE_BYTES_MAX) chunks.push(chunk);
  }
  return bytes <= VALUE_BYTES_MAX ? Buffer.concat(chunks) : undefined;
}
