import type { ServerResponse } from 'node:http';

/** Answers with JSON, or with Prometheus text for a string. */
export function send(response: ServerResponse, status: number, body: object | string): void {
  if (response.headersSent || response.destroyed) return;
  const text = typeof body === 'string';
  response.writeHead(status, {
    'content-type': text ? 'text/plain; version=0.0.4; charset=utf-8' : 'application/json',
  });
  response.end(text ? body : `${JSON.stringify(body)}\n`);
}
