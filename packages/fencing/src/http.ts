import type { IncomingMessage, ServerResponse } from 'node:http';
import type { FenceStore } from './fenced-resource.ts';
import { HandlerRun } from './handler-run.ts';
import type { HeldResponse } from './held-response.ts';
import { canonicalPath, fullPath, legacyNames } from './http-path.ts';
import { resourceName } from './resource-name.ts';
import { checkToken, parseToken, StaleTokenError } from './token.ts';
import type { TokenSigner } from './token-signer.ts';

export interface HttpFence {
  readonly store: FenceStore;
  /**
   * Names the data that a request changes. All routes that change the same data must give it the
   * same name. `'path'` is the request's `canonicalPath`, for a service in which each piece of data
   * has exactly one path, such as a file store.
   */
  readonly resource: ((request: IncomingMessage) => string) | 'path';
  /** Accept only tokens that were signed for the resource. */
  readonly signer?: TokenSigner;
  /** With `'path'`: letter case tells resources apart. Default: false, as in Express. */
  readonly caseSensitive?: boolean;
  /** Whether a response with this status rolls the work back. Default: 400 and above. */
  readonly rollbackOn?: (status: number) => boolean;
  /** How long a handler keeps the resource after its client has disconnected. Default: 30 s. */
  readonly abortGraceMs?: number;
}

/** Requests that change nothing may come without a token. */
const SAFE = new Set(['GET', 'HEAD', 'OPTIONS']);

/** How much of a response waits in memory for the commit. */
const BUFFER_BYTES = 16 * 2 ** 20;

/** Thrown into the store to roll back the work of a handler that failed without throwing. */
const ROLLBACK = new Error('The request failed');

/** The guards that a request has entered. Entering one again would deadlock. */
const entered = new WeakMap<IncomingMessage, Target[]>();

interface Target {
  readonly store: FenceStore;
  readonly name: string;
  readonly token: number;
  /** Other names under which a mark of this resource may be stored. They are only read. */
  readonly legacy: readonly string[];
}

/**
 * Middleware for node:http, Connect and Express: lets a request through unless its `Fencing-Token`
 * is stale. The resource is reserved until the handler has ended the response and the promise that
 * `next` returned has settled. The response is sent after the store has committed.
 *
 * The returned promise rejects with what the handler threw, but never as an unhandled rejection:
 * if the caller does not answer at once, the client gets a 500.
 */
export function fenceRequests(options: HttpFence) {
  if (typeof options.resource !== 'function' && options.resource !== 'path') {
    throw new TypeError(RESOURCE_NEEDED);
  }
  let hasWarned = false;

  function targetOf(request: IncomingMessage, header: string): Target {
    const { store, resource, signer } = options;
    if (resource !== 'path') {
      const name = resourceName(resource(request));
      if (name === request.url && !hasWarned) {
        hasWarned = true;
        process.emitWarning(RAW_URL_WARNING);
      }
      return { store, name, token: tokenOf(header, signer, [name]), legacy: [] };
    }
    const path = fullPath(request);
    const name = canonicalPath(path, options);
    const legacy = legacyNames(request).filter((each) => each !== name);
    const signedFor = [name, path, canonicalPath(path, { caseSensitive: true }), ...legacy];
    return { store, name, token: tokenOf(header, signer, signedFor), legacy };
  }

  async function handle(
    request: IncomingMessage,
    response: ServerResponse,
    next: () => unknown,
  ): Promise<unknown> {
    const header = request.headers['fencing-token'];
    if (header === undefined) {
      if (SAFE.has(request.method ?? '')) return next();
      return refuse(response, 428, 'This resource is changed with a Fencing-Token header only');
    }
    let target: Target;
    try {
      target = targetOf(request, String(header));
    } catch (error) {
      return refuse(response, 400, (error as Error).message);
    }
    const outer = entered.get(request) ?? [];
    if (outer.some(({ store, name }) => store === target.store && name === target.name)) {
      return next();
    }
    entered.set(request, [...outer, target]);
    return runGuarded(target, response, next, options);
  }

  return (
    request: IncomingMessage,
    response: ServerResponse,
    next: () => unknown,
  ): Promise<void> => {
    const handled = handle(request, response, next).then(() => undefined);
    handled.catch((error: unknown) => {
      setImmediate(() => {
        if (response.writableEnded) return;
        warn(error);
        refuse(response, 500, 'The request failed');
      });
    });
    return handled;
  };
}

const RESOURCE_NEEDED =
  'fenceRequests needs `resource`: a function that names the data that a request changes, ' +
  "such as (request) => 'stock:' + Number(request.params.id). If no two paths change the " +
  "same data, pass resource: 'path'.";

const RAW_URL_WARNING =
  'fenceRequests: `resource` returns request.url, so a stale token passes with another query ' +
  "string or spelling of the path. Name the data instead, or pass resource: 'path'.";

function tokenOf(header: string, signer: TokenSigner | undefined, names: string[]): number {
  if (!signer) return parseToken(header);
  let refusal: unknown;
  for (const name of new Set(names)) {
    try {
      return signer.verify(name, header);
    } catch (error) {
      refusal ??= error;
    }
  }
  throw refusal;
}

async function runGuarded(
  { store, name, token, legacy }: Target,
  response: ServerResponse,
  next: () => unknown,
  { rollbackOn = (status) => status >= 400, abortGraceMs = 30_000 }: HttpFence,
): Promise<void> {
  // Downloads and event streams change nothing: they stream at once and end with their client.
  const isSafe = SAFE.has(response.req.method ?? '');
  const maxBytes = store.transactional === false ? undefined : isSafe ? 0 : BUFFER_BYTES;
  let held: HeldResponse | undefined;
  let thrown: { readonly error: unknown } | undefined;
  try {
    for (const other of legacy) checkToken(name, token, await readMark(store, other));
    await store.guard(name, token, async () => {
      // The client disconnected while the request was queued, so the request body is gone.
      if (response.destroyed) return;
      const run = new HandlerRun(response, next, maxBytes, isSafe ? 0 : abortGraceMs);
      held = run.held;
      await run.done.catch((error: unknown) => {
        thrown = { error };
        throw error;
      });
      if (!held.isEnded || rollbackOn(held.status)) throw ROLLBACK;
    });
  } catch (error) {
    if (thrown !== undefined) {
      held?.reset();
      throw thrown.error;
    }
    if (error !== ROLLBACK) return refuseForStore(response, held, error);
  }
  try {
    held?.release();
  } catch (error) {
    // Node has rejected a status or a header that the handler passed to `writeHead`.
    warn(error);
    response.destroy();
  }
}

/** Reads a mark without raising it. A store without `highest` reveals it by refusing token 1. */
async function readMark(store: FenceStore, name: string): Promise<number> {
  if (store.highest !== undefined) return store.highest(name);
  // That probe stores a mark of 1, which must not happen for every query string.
  if (name.includes('?')) return 0;
  return store
    .guard(name, 1, async () => 0)
    .catch((error: unknown) => {
      if (error instanceof StaleTokenError) return error.highest;
      throw error;
    });
}

function refuseForStore(
  response: ServerResponse,
  held: HeldResponse | undefined,
  error: unknown,
): void {
  if (held === undefined && error instanceof StaleTokenError) {
    refuse(response, 412, error.message);
    return;
  }
  warn(error);
  held?.reset();
  const why =
    held === undefined
      ? 'The fencing token cannot be checked now'
      : 'The commit failed or was not confirmed. Repeat it only if it is safe to run twice';
  refuse(response, 503, why);
}

function refuse(response: ServerResponse, status: number, why: string): void {
  if (response.writableEnded) return;
  if (response.headersSent) {
    response.destroy();
    return;
  }
  const body = `${why}\n`;
  const length = Buffer.byteLength(body);
  response.writeHead(status, {
    'content-type': 'text/plain; charset=utf-8',
    'content-length': length,
  });
  response.end(body);
}

const warn = (error: unknown): void =>
  process.emitWarning(error instanceof Error ? error : String(error));
