// Why one member did not serve a request on its admin port.
import { connect } from 'node:tls';
import type { ApiFailure } from '@lockstep/admin/api';
import { parseAddress } from '../settings/option-value.ts';
import { explainFailure, isTlsFailure } from './connection-failure.ts';
import { adminTokenFor, tenantSecret } from './credentials.ts';

/** The most informative first. */
export const FAILURE_KINDS = [
  /** The request is invalid or conflicts with the state, so every member would reject it. */
  'rejected',
  'denied',
  'unavailable',
  'too-old',
  'tls',
  'wrong-port',
  'timeout',
  'unreachable',
] as const;

export type FailureKind = (typeof FAILURE_KINDS)[number];

export class AdminFailure extends Error {
  readonly kind: FailureKind;
  readonly address: string;
  /** The HTTP status, if there was an answer. */
  readonly status: number | undefined;
  /** True if a change that failed in this way was certainly not applied. */
  readonly notApplied: boolean;

  constructor(
    kind: FailureKind,
    address: string,
    message: string,
    notApplied = true,
    status?: number,
  ) {
    super(message);
    this.kind = kind;
    this.address = address;
    this.notApplied = notApplied;
    this.status = status;
  }
}

const TOO_OLD = 'this member is too old for this command; upgrade it';
const NOT_ADMIN = 'this is not a Lockstep admin port (the default is 7070)';

export const wrongPort = (address: string): AdminFailure =>
  new AdminFailure('wrong-port', address, NOT_ADMIN, false);

export function failureOfConnection(address: string, error: unknown): AdminFailure {
  if (error instanceof AdminFailure) return error;
  const { name, code, syscall, message } = error as NodeJS.ErrnoException;
  if (name === 'TimeoutError') return new AdminFailure('timeout', address, message, false);
  if (String(code).startsWith('HPE_')) return wrongPort(address);
  const why = explainFailure(error, address.startsWith('https://'), 'https://');
  const neverSent = syscall === 'connect' || syscall === 'getaddrinfo' || code === 'ECONNREFUSED';
  const kind = !neverSent && isTlsFailure(error) ? 'tls' : 'unreachable';
  return new AdminFailure(kind, address, why, neverSent);
}

const HANDSHAKE_MS_MAX = 2000;

/**
 * Finds out why a port closed a plain HTTP request without a response: it uses TLS, it serves
 * another protocol, or the member has just stopped. Sends only a TLS handshake.
 */
export async function failureOfPlainPort(address: string): Promise<AdminFailure> {
  const socket = connect({ ...parseAddress(address)!, timeout: HANDSHAKE_MS_MAX });
  const code = await new Promise<string>((resolve) => {
    socket.on('secureConnect', () => resolve('TLS')).on('timeout', () => resolve('ETIMEDOUT'));
    socket.on('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? ''));
  });
  socket.destroy();
  if (/^TLS$|CERT|UNABLE_TO|ALERT/.test(code)) {
    return new AdminFailure('tls', address, 'the port uses TLS: begin the address with https://');
  }
  return code === 'ECONNREFUSED'
    ? new AdminFailure('unreachable', address, code)
    : wrongPort(address);
}

export function failureOfAnswer(address: string, status: number, text: string): AdminFailure {
  const body = parseFailure(text);
  if (body === undefined) return wrongPort(address);
  const why = body.hint === undefined ? body.error : `${body.error}; ${body.hint}`;
  const failure = (kind: FailureKind, message: string, notApplied = true): AdminFailure =>
    new AdminFailure(kind, address, message, notApplied, status);
  if (status === 405 || (status === 404 && NO_SUCH_ROUTE.test(body.error))) {
    return failure('too-old', TOO_OLD);
  }
  if (status === 401 || status === 403) {
    const hasToken = adminTokenFor(address) !== undefined;
    const next =
      hasToken && adminTokenFor(address) === tenantSecret()
        ? "check the tenant's secret"
        : `${hasToken ? 'check' : 'give'} --admin-token-file or LOCKSTEP_ADMIN_TOKEN`;
    return failure('denied', status === 401 ? `${body.error}; ${next}` : why);
  }
  if (status === 421 || status === 429) return failure('denied', why);
  // 507: the cluster or the tenant is full, so every member would refuse it.
  if (status < 500 || status === 507) return failure('rejected', why);
  return failure('unavailable', why, body.outcome === 'failed');
}

/** Matches the 404 of an unknown route, but not that of a missing key or lock. */
const NO_SUCH_ROUTE = /^(no \/api\/\S+; there are|\/api\/\S+ not found;) /;

function parseFailure(text: string): ApiFailure | undefined {
  try {
    const body = JSON.parse(text) as ApiFailure;
    return typeof body.error === 'string' ? body : undefined;
  } catch {
    return undefined;
  }
}
