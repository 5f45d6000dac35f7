import type { IncomingMessage, ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { backupBytes, type Replica } from '@lockstep/replica';
import { type Audit, auditOf, reasonOf } from './audit.ts';

/**
 * Streams a backup of all doors: what was committed when it was asked for, and perhaps more.
 * Without a majority it is what this member has. A reader that is slow holds nothing up but itself.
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
    replica.viewImage((error, view) => {
      if (error !== undefined) {
        reply(503, { error: error.message, hint: error.hint });
        return;
      }
      record({ action: 'download snapshot', subject: '', reason });
      response.writeHead(200, { 'content-type': 'application/octet-stream' });
      // What is cut does not end in its hash: whoever reads it knows.
      pipeline(Readable.from(backupBytes(view)), response)
        .catch(() => response.destroy())
        .finally(() => view.close());
    });
  if (replica.status().leader === 0) send();
  else replica.barrier({ reached: send, failed: send });
}
