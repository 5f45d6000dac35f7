import type { IncomingMessage } from 'node:http';
import { isTrustedSocket } from '@lockstep/listener';

/** Routes that show what clients have stored. Every POST changes something. */
const CONTENTS: readonly string[] = ['/snapshot', '/locks'];

export const GUARDED = {
  error: 'this cluster requires authentication, so remote clients need a client certificate here',
  hint: "run the command on a member's own machine, or see docs/operations/security.md",
};

/** Whether a request changes the cluster or reads clients' data. */
export const isSensitive = (request: IncomingMessage, path: string): boolean =>
  request.method === 'POST' || CONTENTS.includes(path) || path.startsWith('/api/');

/** Whether a request is sensitive and comes from an unauthenticated remote client. */
export function needsTrust(request: IncomingMessage, path: string): boolean {
  return isSensitive(request, path) && !isTrusted(request);
}

export const isTrusted = ({ socket }: IncomingMessage): boolean => isTrustedSocket(socket);

/** Who sent a request, as the audit log names them. */
export const callerOf = ({ socket }: IncomingMessage): string => socket.remoteAddress ?? 'unknown';
