// Requests to the member that served this page. Addresses are relative, for reverse proxies.
import type { ApiFailure } from '@lockstep/admin/api';

const TIMEOUT_MS = 20_000;
/** The pause before a request is repeated after a transient failure. */
export const RETRY_MS = 2000;

export type Query = Readonly<Record<string, string | number | undefined>>;

export class RequestError extends Error {
  /** The HTTP status, or 0 if no answer came. */
  readonly status: number;
  readonly hint: string | undefined;
  /** Whether the requested change may have been applied despite the error. */
  readonly outcomeUnknown: boolean;
  /** Whether the same request can succeed once the member or the cluster has recovered. */
  readonly isTransient: boolean;

  constructor(status: number, failure: ApiFailure) {
    super(failure.error);
    this.status = status;
    this.hint = failure.hint;
    this.outcomeUnknown = failure.outcome === 'unknown';
    // A long answer sends its status before it can fail.
    this.isTransient = status < 400 || status === 429 || status >= 500;
  }
}

export function withQuery(path: string, query: Query): string {
  const entries = Object.entries(query).filter(([, value]) => value !== undefined);
  const text = new URLSearchParams(entries.map(([name, value]) => [name, String(value)]));
  // Slashes and colons are legal in a query, and keep shared links readable.
  return text.size === 0 ? path : `${path}?${String(text).replace(/%2F|%3A/g, decodeURIComponent)}`;
}

async function request<T>(path: string, init: RequestInit): Promise<T> {
  const outcome = init.method === 'POST' ? { outcome: 'unknown' } : {};
  let response: Response;
  try {
    response = await fetch(`api/${path}`, { ...init, signal: AbortSignal.timeout(TIMEOUT_MS) });
  } catch {
    throw new RequestError(0, { error: 'this member does not answer', ...outcome });
  }
  const body = await response.json().catch(() => undefined);
  if (response.ok && body !== undefined) return body as T;
  if (response.status === 431)
    throw new RequestError(431, { error: 'the name is too long for a URL' });
  const unexpected = { error: `unexpected answer with status ${response.status}`, ...outcome };
  const failure: ApiFailure = typeof body?.error === 'string' ? body : unexpected;
  // A proxy that got no answer from the member cannot know the outcome.
  const isFromProxy = response.status === 502 || response.status === 504;
  throw new RequestError(response.status, isFromProxy ? { ...outcome, ...failure } : failure);
}

export const get = <T>(path: string): Promise<T> => request(path, { cache: 'no-store' });

/** Undefined if there is no such thing. */
export const find = <T>(path: string): Promise<T | undefined> =>
  get<T>(path).catch((error: RequestError) => {
    if (error.status !== 404) throw error;
    return undefined;
  });

export const post = <T>(path: string, body: object): Promise<T> =>
  request(path, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
