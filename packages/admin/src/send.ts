import type { ServerResponse } from 'node:http';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { chunksOf, jsonPieces } from '@lockstep/model';
import { countBytes, inFlow } from './clients/admin-client.ts';

/** A client that reads nothing for this long is disconnected, because others wait for it. */
const STALLED_MS = 10_000;
/** Node.js reports only the end of a write, so a large one gets the time that 128 kbit/s need. */
const BYTES_PER_MS_MIN = 16;

/** Answers with JSON, or with Prometheus text for a string. */
export function send(response: ServerResponse, status: number, body: object | string): void {
  if (response.headersSent || response.destroyed) return;
  if (status === 401) response.setHeader('www-authenticate', 'Bearer');
  const text = typeof body === 'string';
  response.writeHead(status, {
    'content-type': text ? 'text/plain; version=0.0.4; charset=utf-8' : 'application/json',
  });
  response.end(text ? body : `${JSON.stringify(body)}\n`);
}

/** Call it before long work: the headers show clients that the member is responding. */
export function sendHeaders(response: ServerResponse): void {
  response.writeHead(200, { 'content-type': 'application/json' }).flushHeaders();
}

/** Responds with 200 and JSON of any length, one chunk per iteration of the event loop. */
export async function sendSliced(response: ServerResponse, body: object): Promise<undefined> {
  if (!response.headersSent) sendHeaders(response);
  const chunks = chunksOf(jsonPieces(body))[Symbol.iterator]();
  for (;;) {
    const chunk = await inFlow(response.req.socket, () => chunks.next());
    if (chunk === undefined || response.destroyed) return;
    if (chunk.done === true) break;
    if (!response.write(chunk.value)) await drained(response);
    await nextIteration();
  }
  response.end('\n');
  countBytes(response.req.socket);
}

/** Resolves when the client has read the buffered output or has disconnected. */
export function drained(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      clearTimeout(timer);
      response.off('drain', done).off('close', done);
      resolve();
    };
    const timer = setTimeout(
      () => {
        response.destroy();
        done();
      },
      Math.max(STALLED_MS, response.writableLength / BYTES_PER_MS_MIN),
    );
    response.on('drain', done).on('close', done);
  });
}
