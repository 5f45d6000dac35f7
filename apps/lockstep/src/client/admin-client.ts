// Requests to the admin ports of a cluster. A read goes to whichever member answers. A change goes
// to one member, and to a second one only if the first certainly did not apply it.
import type { IncomingMessage } from 'node:http';
import type { LookupFunction } from 'node:net';
import type { ClusterStatus, LockTable, MemberTable, OptionTable } from '@lockstep/admin';
import { ERRORS } from '@lockstep/model';
import {
  AdminFailure,
  FAILURE_KINDS,
  failureOfAnswer,
  failureOfConnection,
  failureOfPlainPort,
  wrongPort,
} from './admin-failure.ts';
import { adminTokenFor, memberSecurity } from './credentials.ts';
import { withDeadline } from './deadline.ts';
import { openHttp, textOf } from './http-client.ts';
import { openWithLocalLogin } from './local-login.ts';

export { trustMembers } from './credentials.ts';

const ANSWER_MS_MAX = 5000;
/** A member answers a change only after applying it, or after its own timeout. */
const CHANGE_MS_MAX = 20_000;
/** A large body gets the time that 128 kbit/s need. Its progress is hidden in the socket. */
const UPLOAD_BYTES_PER_SECOND = 16_000;
/** A member with many keys sends the headers of a list at once and the list much later. */
const LISTING_MS_MAX = 300_000;
/** A read without a response after this long is also sent to the next address. */
const PATIENCE_MS = 500;
/** A cheap linearizable read that every release has: a member that answers it has a quorum. */
const QUORUM_PROBE = '/options';
/** The same for a tenant, to which the options are closed. */
const TENANT_PROBE = '/api/tenants';

/** Reads a JSON document from any member. Throws an AdminFailure that names the cause. */
export async function askAny<T>(
  addresses: readonly string[],
  path: string,
  withinMs = ANSWER_MS_MAX,
): Promise<T> {
  const failures: AdminFailure[] = [];
  // A member may also fail in the middle of its answer.
  for (let left = addresses; left.length > 0;) {
    const opened = await openFirst(left, path, withinMs, failures);
    if (opened === undefined) break;
    try {
      return await readJson<T>(opened.address, opened.response, LISTING_MS_MAX);
    } catch (error) {
      failures.push(failureOfConnection(opened.address, error));
      left = left.filter((address) => !failures.some((failure) => failure.address === address));
    }
  }
  throw await summarize(failures);
}

/** Reads a JSON document from one member. Throws that member's own AdminFailure. */
export async function askOne<T>(
  address: string,
  path: string,
  withinMs = ANSWER_MS_MAX,
  lookup?: LookupFunction,
): Promise<T> {
  return readJson<T>(address, await openOne(address, path, withinMs, { lookup }), withinMs);
}

/** Sends a change to one member, which needs no quorum. Throws that member's own AdminFailure. */
export async function sendOne<T>(
  address: string,
  path: string,
  body: object,
  withinMs: number,
): Promise<T> {
  return readJson<T>(address, await openOne(address, path, withinMs, { body }), withinMs);
}

/** Opens a streaming response from any member. Only the wait for its headers is limited. */
export async function openAny(
  addresses: readonly string[],
  path: string,
  withinMs = ANSWER_MS_MAX,
): Promise<Opened> {
  const failures: AdminFailure[] = [];
  const opened = await openFirst(addresses, path, withinMs, failures);
  if (opened === undefined) throw await summarize(failures);
  return opened;
}

/** Sends a change to a member that has a quorum. Never repeats one whose outcome is unknown. */
export async function sendAny<T>(
  addresses: readonly string[],
  path: string,
  body: object,
  withinMs = CHANGE_MS_MAX,
): Promise<T> {
  const failures: AdminFailure[] = [];
  for (let left = addresses; left.length > 0;) {
    const address = await findQuorum(left, failures);
    if (address === undefined) break;
    try {
      return await sendOne<T>(address, path, body, withinMs);
    } catch (error) {
      const failure = failureOfConnection(address, error);
      if (failure.kind === 'rejected') throw failure;
      if (!failure.notApplied) throw unknownOutcome(failure);
      failures.push(failure);
      left = left.filter((each) => !failures.some((one) => one.address === each));
    }
  }
  throw await summarize(failures);
}

/** A member with a quorum, or else one that answers at all. */
export async function chooseMember(
  addresses: readonly string[],
): Promise<{ address: string; quorum: boolean }> {
  const failures: AdminFailure[] = [];
  const best = await findQuorum(addresses, failures);
  const address = best ?? (await findAnswering(addresses, '/status', []));
  if (address === undefined) throw await summarize(failures);
  return { address, quorum: best !== undefined };
}

/** Only a member knows whether a certificate is a tenant's. */
async function findQuorum(
  addresses: readonly string[],
  failures: AdminFailure[],
): Promise<string | undefined> {
  const own: AdminFailure[] = [];
  const address = await findAnswering(addresses, QUORUM_PROBE, own);
  const isTenant = own.some(({ status, message }) => status === 403 && /^tenant /.test(message));
  if (address === undefined && isTenant) return findAnswering(addresses, TENANT_PROBE, failures);
  failures.push(...own);
  return address;
}

async function findAnswering(
  addresses: readonly string[],
  path: string,
  failures: AdminFailure[],
): Promise<string | undefined> {
  const opened = await openFirst(addresses, path, ANSWER_MS_MAX, failures);
  opened?.response.destroy();
  return opened?.address;
}

export interface Opened {
  readonly address: string;
  readonly response: IncomingMessage;
}

/** The first successful response. Undefined if all members fail or one rejects the request. */
function openFirst(
  addresses: readonly string[],
  path: string,
  withinMs: number,
  failures: AdminFailure[],
): Promise<Opened | undefined> {
  return new Promise((resolve) => {
    const waiting = [...addresses];
    const running = new Set<AbortController>();
    let timer: NodeJS.Timeout | undefined;
    const settle = (opened?: Opened): void => {
      clearTimeout(timer);
      for (const request of running) request.abort();
      running.clear();
      resolve(opened);
    };
    const startNext = (): void => {
      clearTimeout(timer);
      const address = waiting.shift();
      if (address === undefined) {
        if (running.size === 0) settle();
        return;
      }
      const request = new AbortController();
      running.add(request);
      timer = setTimeout(startNext, PATIENCE_MS);
      openOne(address, path, withinMs, { cancel: request.signal }).then(
        (response) =>
          running.delete(request) ? settle({ address, response }) : response.destroy(),
        (failure: AdminFailure) => {
          if (!running.delete(request)) return;
          failures.push(failure);
          if (failure.kind === 'rejected') settle();
          else startNext();
        },
      );
    };
    startNext();
  });
}

/** Resolves when the headers of a successful response arrive. Rejects with an AdminFailure. */
async function openOne(
  address: string,
  path: string,
  withinMs: number,
  {
    body,
    cancel,
    lookup,
  }: { body?: object; cancel?: AbortSignal; lookup?: LookupFunction | undefined } = {},
): Promise<IncomingMessage> {
  const url = `${address.includes('://') ? '' : 'http://'}${address}${path}`;
  const credentials = { security: memberSecurity(), token: adminTokenFor(address) };
  const uploadMs = Math.floor(JSON.stringify(body ?? '').length / UPLOAD_BYTES_PER_SECOND) * 1000;
  try {
    return await withDeadline(withinMs + uploadMs, async (late) => {
      const signal = cancel === undefined ? late : AbortSignal.any([late, cancel]);
      const open = credentials.token === undefined ? openWithLocalLogin : openHttp;
      const response = await open(url, { signal, body, lookup, ...credentials });
      const { statusCode = 0, headers } = response;
      if (statusCode !== 200) throw failureOfAnswer(address, statusCode, await textOf(response));
      if (!headers['content-type']?.startsWith('text/html')) return response;
      response.destroy();
      throw wrongPort(address);
    });
  } catch (error) {
    const failure = failureOfConnection(address, error);
    const wasCut = failure.kind === 'tls' && !address.startsWith('https://') && body === undefined;
    throw wasCut ? await failureOfPlainPort(address) : failure;
  }
}

async function readJson<T>(
  address: string,
  response: IncomingMessage,
  silenceMs: number,
): Promise<T> {
  const late = new DOMException(`no answer in ${silenceMs} ms`, 'TimeoutError');
  response.setTimeout(silenceMs, () => response.destroy(late));
  try {
    return JSON.parse(await textOf(response)) as T;
  } catch (error) {
    throw error instanceof SyntaxError ? wrongPort(address) : failureOfConnection(address, error);
  }
}

function unknownOutcome({ kind, address, status, message }: AdminFailure): AdminFailure {
  const { hint } = ERRORS.UNKNOWN_OUTCOME;
  // Drop the TLS advice for a closed connection: the probe has just shown that TLS works.
  const cause = status === undefined ? message.split(',')[0] : message.replace(`; ${hint}`, '');
  const why = `the change may or may not have been applied (${address}: ${cause})`;
  return new AdminFailure(kind, address, `${why}; ${hint}`, false, status);
}

/** One failure for all addresses, with the most informative cause first. */
async function summarize(failures: readonly AdminFailure[]): Promise<AdminFailure> {
  const rank = ({ kind }: AdminFailure): number => FAILURE_KINDS.indexOf(kind);
  const sorted = failures.toSorted((a, b) => rank(a) - rank(b));
  const first = sorted[0]!;
  if (first.kind === 'rejected') return first;
  const all = sorted.map(({ address, message }) => `${address}: ${message}`);
  const summary = (message: string): AdminFailure =>
    new AdminFailure(first.kind, first.address, message, true, first.status);
  if (first.kind === 'unreachable') {
    const noneRuns = sorted.every(({ message }) => message === 'ECONNREFUSED');
    const start = noneRuns ? 'start one (lockstep demo, lockstep serve), or ' : '';
    return summary(
      `no member answered (${all.join('; ')}); ${start}name one with --admin HOST:PORT`,
    );
  }
  const stuck = sorted.filter(({ kind }) => kind === 'unavailable' || kind === 'timeout');
  const leaderless = first.kind === 'denied' ? undefined : await findLeaderless(stuck);
  if (leaderless !== undefined) {
    return summary(
      `the cluster has no quorum: ${leaderless} is running but cannot reach a majority of the ` +
        'members; `lockstep doctor` shows which are missing, and `lockstep history` still works',
    );
  }
  const others = sorted.filter(
    ({ message }) => message !== first.message && message !== 'ECONNREFUSED',
  );
  const rest = others.map(({ address, message }) => `${address}: ${message}`).join('; ');
  const silent =
    first.kind === 'timeout' ? '; it may be paused, overloaded or behind a firewall' : '';
  return summary(`${all[0]}${silent}${rest === '' ? '' : ` (${rest})`}`);
}

/** `/status` needs no quorum, so it distinguishes a leaderless member from an unresponsive one. */
async function findLeaderless(failures: readonly AdminFailure[]): Promise<string | undefined> {
  const views = await Promise.all(
    failures.map(({ address }) =>
      askOne<ClusterStatus>(address, '/status', 2000).catch(() => undefined),
    ),
  );
  const selves = views.flatMap((view) => view?.self ?? []);
  return selves.some(({ leader }) => leader) ? undefined : selves[0]?.name;
}

export const askStatus = (addresses: readonly string[]) =>
  askAny<ClusterStatus>(addresses, '/status');
export const askLocks = (addresses: readonly string[]) => askAny<LockTable>(addresses, '/locks');
export const askMembers = (addresses: readonly string[]) =>
  askAny<MemberTable>(addresses, '/members');
export const askOptions = (addresses: readonly string[]) =>
  askAny<OptionTable>(addresses, '/options');

/** A path with its query. Parameters that are undefined are left out. */
export function pathWith(
  path: string,
  query: Readonly<Record<string, string | number | undefined>>,
): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined);
  const text = new URLSearchParams(
    given.map(([name, value]): [string, string] => [name, String(value)]),
  );
  return given.length === 0 ? path : `${path}?${text}`;
}
