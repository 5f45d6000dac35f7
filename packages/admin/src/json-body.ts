import type { IncomingMessage } from 'node:http';
import { holdBody } from '@lockstep/listener/internal';
import { isTrusted, untrusted } from './guard.ts';

export type Answer = (status: number, body: object) => void;

const BODY_BYTES_MAX = 64 * 1024;

/**
 * Reads the JSON object of a write request. The caller must be trusted. The content type must be
 * JSON, which a cross-origin page cannot send without a preflight. A non-object is read as `{}`.
 */
export function readJsonBody(
  request: IncomingMessage,
  answer: Answer,
  take: (body: Readonly<Record<string, unknown>>) => void,
  bytesMax = BODY_BYTES_MAX,
): void {
  if (!isTrusted(request)) {
    const error =
      "admin writes require a connection from the member's own machine, or a client certificate";
    answer(...untrusted(request, { error }));
    return;
  }
  readJson(request, answer, take, bytesMax);
}

/** Like `readJsonBody`, but for any caller. */
export function readJson(
  request: IncomingMessage,
  answer: Answer,
  take: (body: Readonly<Record<string, unknown>>) => void,
  bytesMax = BODY_BYTES_MAX,
): void {
  if (request.headers['content-type']?.split(';')[0]?.trim() !== 'application/json') {
    answer(415, { error: 'send content-type: application/json' });
    return;
  }
  const chunks: Buffer[] = [];
  let size = 0;
  request.on('data', (chunk: Buffer) => {
    size += chunk.length;
    if (size > bytesMax) return;
    chunks.push(chunk);
    holdBody(request, chunk.length);
  });
  request.on('end', () => {
    if (size > bytesMax) answer(413, { error: `more than ${bytesMax} bytes` });
    else take(parseObject(Buffer.concat(chunks).toString()));
  });
}

function parseObject(text: string): Readonly<Record<string, unknown>> {
  try {
    const parsed: unknown = JSON.parse(text);
    return typeof parsed === 'object' && parsed !== null
      ? (parsed as Readonly<Record<string, unknown>>)
      : {};
  } catch {
    return {};
  }
}
