import type { IncomingMessage, ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { backupBytes, type Replica } from '@lockstep/replica';
import { type Audit, auditOf, reasonOf } from './audit.ts';

/**
 * Streams a backup of all protocols with at least everything committed before the request. Without
 * a quorum it streams this member's local state. A slow reader delays only itself.
 */
export function sendSnapshot(
  replica: Replica,
  request: IncomingMessage,
  response: ServerResponse,
  reply: (status: number, body: object) => void,
  audit?: Audit,
): void {
  const record = auditOf(request, audit);
  const reason = reasonOf(new URLSearchParams(request.url?.replace(/^[^?]*/, '')).get('reason'));
  const send = (): void =>
    replica.viewCheckpoint((error, view) => {
      if (error !== undefined) {
        reply(503, { error: error.message, hint: error.hint });
        return;
      }
      record({ action: 'download snapshot', subject: '', reason });
      response.writeHead(200, { 'content-type': 'application/octet-stream' });
      // A truncated backup lacks its final hash, so readers detect it.
      pipeline(Readable.from(backupBytes(view)), response)
        .catch(() => response.destroy())
        .finally(() => view.close());
    });
  if (replica.status().leader === 0) send();
  else replica.readIndex({ reached: send, failed: send });
}
