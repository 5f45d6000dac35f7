import type { ByteString } from '@lockstep/model';
import { looksLikeSecret } from '@lockstep/tenants';
import { noPermission } from '../acl/access.ts';
import { permissionsOf } from '../acl/user-table.ts';
import { commandTable, resolveCommand } from '../commands/command-table.ts';
import { NOT_GUARDED } from '../commands/guard.ts';
import type { ClientSession, SessionCommand } from '../local/client-session.ts';
import type { Denial } from '../state/command.ts';
import { arityFits, hasFlag } from '../state/command.ts';
import { WRAPPERS_MAX } from '../state/command-keys.ts';
import { BASIC_LIMITS, type RequestLimits, requestLimits } from '../state/request-limits.ts';
import type { Request } from '../wire/codec.ts';
import { NO_AUTH, tooLarge, tooMany } from '../wire/errors.ts';
import { type ErrorReply, error } from '../wire/reply.ts';
import { administrationRefusal } from './administration.ts';
import { asGuest } from './guest-commands.ts';
import { redirect } from './redirect.ts';

/** Commands that run at once inside MULTI. The session handles EXEC itself. */
export const RUNS_IN_MULTI: ReadonlySet<string> = new Set([
  'multi',
  'discard',
  'watch',
  'quit',
  'reset',
]);

const RUNS_SUBSCRIBED: ReadonlySet<string> = new Set([
  'ping',
  'quit',
  'reset',
  'subscribe',
  'psubscribe',
  'ssubscribe',
  'unsubscribe',
  'punsubscribe',
  'sunsubscribe',
  'lock|watch',
]);

const TENANT_LOGIN_IN_MULTI = error('ERR a tenant cannot log in or out inside MULTI');

/** This error does not abort the transaction. */
const WATCH_IN_MULTI = error('ERR WATCH inside MULTI is not allowed');

/** Returns the request's command, an error reply, or `close` for an HTTP request. */
export function admit(
  session: ClientSession,
  request: Request,
  sizeBytes: number,
  simple: ReadonlyMap<string, SessionCommand>,
): SessionCommand | ErrorReply | 'close' {
  if (sizeBytes > BASIC_LIMITS.bytes || request.count > BASIC_LIMITS.words) {
    const { bytes, words } = limitsOf(session, request);
    if (sizeBytes > bytes) return tooLarge(sizeBytes, bytes);
    if (request.count > words) return tooMany('arguments', words);
  }
  const name = request.argument(0);
  const known = simple.get(name);
  const level = session.server.replica.state.featureLevel;
  if (known !== undefined && arityFits(known, request.count) && (known.level ?? 0) <= level) {
    return asGuest(session, known) ?? refusal(session, known, request) ?? known;
  }
  const resolved = resolveWords(request.argv(), level);
  // Cross-protocol attack: a web page can make a browser send an HTTP request to this port.
  if (isErrorReply(resolved)) return /^(post|host:)$/i.test(name) ? 'close' : resolved;
  return asGuest(session, resolved) ?? refusal(session, resolved, request) ?? resolved;
}

/** A connection or a waiter keeps its command's arguments, so most get only the basic limits. */
function limitsOf({ server, tenant }: ClientSession, request: Request): RequestLimits {
  const spec = commandTable.get(request.argument(0).toLowerCase());
  if (spec === undefined || spec.blocks !== undefined) return BASIC_LIMITS;
  if (spec.run === undefined && !/^(un)?subscribe$/.test(spec.name)) return BASIC_LIMITS;
  return requestLimits(server.replica.state, tenant !== undefined);
}

/** Also resolves the command inside GUARD, which would otherwise put passwords in the log. */
function resolveWords(
  argv: readonly ByteString[],
  level: number,
  wrappers = 0,
): SessionCommand | ErrorReply {
  const spec = resolveCommand(argv, level);
  if (isErrorReply(spec) || spec.wraps === undefined) return spec;
  if (wrappers === WRAPPERS_MAX) return NOT_GUARDED;
  const inner = argv.slice(spec.wraps(argv));
  const wrapped = inner.length > 0 ? resolveWords(inner, level, wrappers + 1) : spec;
  if (isErrorReply(wrapped)) return wrapped;
  return wrapped.sealed !== undefined && wrapped.name.startsWith('acl|') ? NOT_GUARDED : spec;
}

/** Why the connection's user may not run the command, or undefined if it is allowed. */
export function forbids(
  { server, principal, db }: Pick<ClientSession, 'server' | 'principal' | 'db'>,
  spec: SessionCommand,
  request: Pick<Request, 'argv'>,
): Denial | undefined {
  const { state } = server.replica;
  const access = permissionsOf(state, principal, db);
  return access?.refuses(spec, request.argv(), (argv) => resolveCommand(argv, state.featureLevel));
}

function refusal(
  session: ClientSession,
  spec: SessionCommand,
  request: Request,
): ErrorReply | undefined {
  if (!session.authenticated && !hasFlag(spec, 'no_auth')) return error(NO_AUTH);
  const denied = forbids(session, spec, request);
  if (denied !== undefined) {
    session.denied(denied, session.multi.open === undefined ? 'toplevel' : 'multi');
    return error(noPermission(denied));
  }
  const notAdministrator = administrationRefusal(session, spec, request);
  if (notAdministrator !== undefined) return notAdministrator;
  const refused = spec.refusal?.(session, request.argv());
  if (refused !== undefined) return refused;
  if (session.protocol === 2 && session.subscribed && !RUNS_SUBSCRIBED.has(spec.name)) {
    return error(
      `ERR Can't execute '${spec.name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / ` +
        'RESET are allowed in this context',
    );
  }
  const moved = redirect(session, spec, request);
  if (moved !== undefined) return moved;
  if (session.multi.open === undefined) return undefined;
  if (spec.name === 'watch') return WATCH_IN_MULTI;
  if (isTenantLogin(session, spec, request)) return TENANT_LOGIN_IN_MULTI;
  if (!hasFlag(spec, 'no_multi')) return undefined;
  return error('ERR Command not allowed inside a transaction');
}

/** Whether the command logs in as a tenant, or out of one. */
function isTenantLogin(
  session: ClientSession,
  { name }: SessionCommand,
  request: Request,
): boolean {
  if (name !== 'auth' && name !== 'hello') return false;
  const argv = request.argv();
  if (!argv.some((word) => /^auth$/i.test(word))) return false;
  return session.tenant !== undefined || argv.some(looksLikeSecret);
}

/** False if the command must enter the log as a write. */
export function onlyReads(
  { server }: ClientSession,
  spec: SessionCommand,
  request: Request,
): boolean {
  if (!hasFlag(spec, 'readonly') || spec.blocks?.(request.argv()) === true) return false;
  return spec.keeps?.(server.replica.state, request.argv()) !== true;
}

/** Refuses a request that was not admitted, and counts it for INFO if it names a command. */
export function reject(session: ClientSession, request: Request, reply: ErrorReply): ErrorReply {
  const word = (at: number) => request.argument(at).toLowerCase();
  let spec = commandTable.get(word(0));
  if (spec?.subcommands !== undefined && request.count > 1) spec = spec.subcommands.get(word(1));
  const { rejected } = session.server.log;
  if (spec !== undefined) rejected.set(spec.name, (rejected.get(spec.name) ?? 0) + 1);
  return refuse(session, reply);
}

export const EXEC_ABORT = 'EXECABORT Transaction discarded because of previous errors.';

/** Aborts the open transaction, if any. A malformed EXEC also ends it, with EXECABORT. */
function refuse(session: ClientSession, reply: ErrorReply): ErrorReply {
  if (reply.text === "ERR wrong number of arguments for 'exec' command") {
    session.multi.discard();
    return error(`EXECABORT Transaction discarded because of: ${reply.text.slice(4)}`);
  }
  if (session.multi.open !== undefined && reply !== WATCH_IN_MULTI) {
    session.multi.open.failed = true;
  }
  return reply;
}

export function isErrorReply(resolved: SessionCommand | ErrorReply): resolved is ErrorReply {
  return 'kind' in resolved;
}
