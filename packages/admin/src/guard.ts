import type { IncomingMessage } from 'node:http';
import type { TLSSocket } from 'node:tls';

const LOOPBACK = /^(?:::ffff:)?127\.|^::1$/;

/** What tells of the doors' contents; every POST changes something. */
const CONTENTS: readonly string[] = ['/snapshot', '/locks'];

export const GUARDED = {
  error: 'clients must log in at the doors, so other machines need a certificate here',
  hint: 'ask on a machine of the cluster; docs/operations/security.md tells how to let others in',
};

/** Whether a request is for what a door may ask a password for, and nothing shows who sends it. */
export function needsTrust(request: IncomingMessage, path: string): boolean {
  const isGuarded = request.method === 'POST' || CONTENTS.includes(path);
  return isGuarded && !isTrusted(request);
}

/** Sent on this machine, or by whoever shows a certificate. */
export function isTrusted({ socket }: IncomingMessage): boolean {
  const { authorized } = socket as Partial<TLSSocket>;
  return authorized === true || LOOPBACK.test(socket.remoteAddress ?? '');
}
