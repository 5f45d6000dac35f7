import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import type { TLSSocket } from 'node:tls';

/**
 * Checks the Host header, to prevent DNS rebinding. Rebinding works neither with an IP address nor
 * over TLS, and a browser always names a host, so those requests pass.
 */
export function isMeant({ socket, headers }: IncomingMessage, names: readonly string[]): boolean {
  if ((socket as Partial<TLSSocket>).encrypted === true) return true;
  const host = (headers.host ?? '').replace(/:\d*$/, '').toLowerCase();
  if (host === '' || isIP(host.replace(/^\[|\]$/g, '')) !== 0) return true;
  return /^(.+\.)?localhost$/.test(host) || names.some((name) => name.toLowerCase() === host);
}
