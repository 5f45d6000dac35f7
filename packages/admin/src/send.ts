import type { ServerResponse } from 'node:http';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { chunksOf, jsonPieces } from '@lockstep/model';

/** A client that takes nothing for so long is disconnected, because others wait behind it. */
const STALLED_MS = 10_000;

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

/** Call it before long work: clients take the headers as the sign that a member answers. */
export function sendHeaders(response: ServerResponse): void {
  response.writeHead(200, { 'content-type': 'application/json' }).flushHeaders();
}

/** Answers 200 with JSON that may be long, one chunk per turn of the event loop. */
export async function sendSliced(response: ServerResponse, body: object): Promise<undefined> {
  if (!response.headersSent) sendHeaders(response);
  for (const chunk of chunksOf(jsonPieces(body))) {
    if (response.destroyed) return;
    if (!response.write(chunk)) await drained(response);
    await nextTurn();
  }
  response.end('\n');
}

/** Resolves when the client has taken what was written, or is gone. */
export function drained(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      clearTimeout(timer);
      response.off('drain', done).off('close', done);
      resolve();
    };
    const timer = setTimeout(() => {
      response.destroy();
      done();
    }, STALLED_MS);
    response.on('drain', done).on('close', done);
  });
}
