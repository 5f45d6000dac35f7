import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { type ConnectionOptions, createSecureContext } from 'node:tls';
import type { ClusterStatus, LockTable, MemberTable, OptionTable } from '@lockstep/admin';
import { LockstepError } from '@lockstep/model';
import { expandHome } from '../settings/text-file.ts';
import { explainFailure } from './connection-failure.ts';
import { withDeadline } from './deadline.ts';
import { openHttp, textOf } from './http-client.ts';

/** Asks the members in turn for a JSON document. Throws one line that names all that were tried. */
export function askAny<T>(addresses: readonly string[], path: string): Promise<T> {
  return fetchAny<T>(addresses, path, undefined, ANSWER_MS_MAX);
}

/** Sends a JSON document to the first member that answers and gives its answer. */
export function sendAny<T>(
  addresses: readonly string[],
  path: string,
  body: object,
  withinMs = ANSWER_MS_MAX,
): Promise<T> {
  return fetchAny<T>(addresses, path, body, withinMs);
}

const ANSWER_MS_MAX = 3000;
/** A member with many keys sends the headers of `/locks` at once and the list much later. */
const LISTING_MS_MAX = 300_000;

let security: ConnectionOptions = {};

/** The CA and the client certificate for TLS connections to members. */
export const memberSecurity = (): ConnectionOptions => security;

/** Takes the certificate files that the command line names; empty: none. Throws INVALID_OPTION. */
export function trustMembers(
  files: Partial<Record<'cacert' | 'cert' | 'key', string | undefined>>,
): void {
  const read = (flag: 'cacert' | 'cert' | 'key'): Buffer | undefined => {
    const file = files[flag];
    if (file === undefined) return undefined;
    try {
      return readFileSync(expandHome(file));
    } catch (error) {
      throw new LockstepError('INVALID_OPTION', `--${flag}`, file, (error as Error).message);
    }
  };
  const [ca, cert, key] = [read('cacert'), read('cert'), read('key')];
  if (cert !== undefined) {
    try {
      if (key === undefined) throw new Error('it needs --key');
      createSecureContext({ cert, key });
    } catch (error) {
      const { reason, message } = error as Error & { reason?: string };
      const why = reason === undefined ? message : `with --key ${files.key}: ${reason}`;
      throw new LockstepError('INVALID_OPTION', '--cert', files.cert!, why);
    }
  }
  security = { ...(ca && { ca }), ...(cert && { cert }), ...(key && { key }) };
}

const urlOf = (address: string, path: string): string =>
  `${address.includes('://') ? '' : 'http://'}${address}${path}`;

/** Opens an answer of any length and duration from the first member that gives one. */
export async function openAny(
  addresses: readonly string[],
  path: string,
): Promise<IncomingMessage> {
  const failures: string[] = [];
  const { signal } = new AbortController();
  for (const address of addresses) {
    try {
      const response = await openHttp(urlOf(address, path), { signal, security });
      if (response.statusCode === 200) return response;
      failures.push(`${address}: ${reasonOf(await textOf(response))}`);
    } catch (error) {
      failures.push(describeFailure(address, error));
    }
  }
  throw nobody(failures);
}

function describeFailure(address: string, error: unknown): string {
  if ((error as Error).name === 'TimeoutError') {
    return `${address}: timed out; the cluster may have no leader`;
  }
  return `${address}: ${explainFailure(error, address.startsWith('https://'), 'https://')}`;
}

function nobody(failures: readonly string[]): Error {
  const noneRuns = failures.every((failure) => failure.endsWith('ECONNREFUSED'));
  const start = noneRuns ? 'start one (lockstep demo, lockstep serve), or ' : '';
  return new Error(
    `no member answered (${failures.join('; ')}); ${start}name one with --admin HOST:PORT`,
  );
}

async function fetchAny<T>(
  addresses: readonly string[],
  path: string,
  body: object | undefined,
  withinMs: number,
): Promise<T> {
  const failures: string[] = [];
  let refusal: string | undefined;
  for (const address of addresses) {
    try {
      const url = urlOf(address, path);
      const response = await withDeadline(withinMs, (signal) =>
        openHttp(url, { signal, body, security }),
      );
      const silenceMs = path === '/locks' ? LISTING_MS_MAX : withinMs;
      const late = new DOMException(`no answer in ${silenceMs} ms`, 'TimeoutError');
      response.setTimeout(silenceMs, () => response.destroy(late));
      const [status, text] = [response.statusCode, await textOf(response)];
      if (status === 200) return JSON.parse(text) as T;
      // Another member would decide no otherwise.
      if (status === 409 || status === 403) refusal = reasonOf(text);
      else failures.push(`${address}: ${reasonOf(text)}`);
    } catch (error) {
      failures.push(describeFailure(address, error));
    }
    if (refusal !== undefined) throw new Error(refusal);
  }
  throw nobody(failures);
}

/** Why a member refuses, as it says; something else may listen there. */
function reasonOf(text: string): string {
  try {
    const { error, hint } = JSON.parse(text) as { error: string; hint?: string };
    return hint === undefined ? error : `${error}; ${hint}`;
  } catch {
    return 'this is not a Lockstep admin port';
  }
}

export const askStatus = (addresses: readonly string[]) =>
  askAny<ClusterStatus>(addresses, '/status');
export const askLocks = (addresses: readonly string[]) => askAny<LockTable>(addresses, '/locks');
export const askMembers = (addresses: readonly string[]) =>
  askAny<MemberTable>(addresses, '/members');
export const askOptions = (addresses: readonly string[]) =>
  askAny<OptionTable>(addresses, '/options');
