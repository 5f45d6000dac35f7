import type { IncomingMessage } from 'node:http';
import { holdBody } from '@lockstep/listener';
import { countWork, WORK } from '@lockstep/model';
import { inFlow } from './clients/admin-client.ts';
import { isTrusted, REMOTE_WRITE, tenantOfRequest, untrusted } from './guard.ts';

export type Answer = (status: number, body: object) => void;

const BODY_BYTES_MAX = 64 * 1024;
/** Parsing cannot be interrupted. This is enough for a value of 1 MiB in base64. */
const TENANT_BODY_BYTES_MAX = 1536 * 1024;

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
    answer(...untrusted(request, REMOTE_WRITE));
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
  const isTenant = tenantOfRequest(request) !== undefined;
  const limit = isTenant ? Math.min(bytesMax, TENANT_BODY_BYTES_MAX) : bytesMax;
  const chunks: Buffer[] = [];
  let size = 0;
  request.on('data', (chunk: Buffer) => {
    size += chunk.length;
    if (size > limit) return;
    chunks.push(chunk);
    holdBody(request, chunk.length);
  });
  const parse = (): void => take(parseObject(Buffer.concat(chunks).toString()));
  request.on('end', () => {
    if (size > limit) answer(413, { error: `more than ${limit} bytes` });
    else if (!isTenant) parse();
    else {
      void inFlow(request.socket, () => {
        countWork(size * WORK.byte);
        parse();
      });
    }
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
