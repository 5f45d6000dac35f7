import type { ClientHttp2Session, ClientHttp2Stream } from 'node:http2';
import { per } from './etcd-fixture.ts';

/** A message as it stands in a call. */
export const framed = (message: Buffer, compressed = 0): Buffer => {
  const prefix = Buffer.from([compressed, 0, 0, 0, 0]);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
};

/** Begins a call. */
export const open = (
  session: ClientHttp2Session,
  path: string,
  headers: Record<string, string> = {},
): ClientHttp2Stream =>
  session.request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    te: 'trailers',
    ...headers,
  });

/** Headers that came first, bytes, and the status from wherever it stood. */
export function answer(stream: ClientHttp2Stream) {
  return new Promise<{ head: object; body: Buffer; status: string }>((resolve, reject) => {
    const chunks: Buffer[] = [];
    let head: Record<string, unknown> = {};
    let last: Record<string, unknown> = {};
    stream.on('response', (headers) => {
      head = last = { ...headers };
    });
    stream.on('trailers', (headers) => {
      last = { ...headers };
    });
    stream.on('data', (chunk: Buffer) => chunks.push(chunk));
    stream.on('error', reject);
    stream.on('end', () => {
      // grpc-js adds the message OK to status 0.
      const status = `${last['grpc-status']} ${last['grpc-message'] ?? ''}`
        .replace(/^0 OK$/, '0')
        .trim();
      resolve({ head, body: Buffer.concat(chunks), status });
    });
  });
}

/** Response headers of the selected server. */
export const expectedHead = (): RegExp =>
  per(
    /^:status,200 content-type,application\/grpc$/,
    /^:status,200 content-type,application\/grpc\+proto /,
  );
