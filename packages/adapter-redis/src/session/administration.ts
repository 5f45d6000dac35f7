import { ADMINISTRATION_REFUSED, mayAdminister } from '@lockstep/listener';
import type { ByteString } from '@lockstep/model';
import { DEFAULT_NAME, usersOf } from '../acl/user-table.ts';
import { resolveCommand } from '../commands/command-table.ts';
import type { ClientSession, SessionCommand } from '../local/client-session.ts';
import { type ClientIdentity, hasFlag } from '../state/command.ts';
import type { Request } from '../wire/codec.ts';
import { type ErrorReply, error } from '../wire/reply.ts';

const NOT_AN_ADMINISTRATOR: ErrorReply = error(`NOPERM ${ADMINISTRATION_REFUSED}`);

/** Refuses a command that changes the whole cluster to a client that may not administer it. */
export function administrationRefusal(
  session: ClientSession,
  spec: SessionCommand,
  request: Request,
): ErrorReply | undefined {
  if (spec.wraps === undefined && spec.administers !== true) return undefined;
  const { featureLevel } = session.server.replica.state;
  if (!isAdministrative(spec, request.argv(), featureLevel)) return undefined;
  return isAdministrator(session) ? undefined : NOT_AN_ADMINISTRATOR;
}

/** A script's calls are known only at apply, so the entry says if the client may administer. */
export function withAdminRight(session: ClientSession, identity: ClientIdentity): ClientIdentity {
  // A tenant's scripts are checked by its own rules.
  if (session.trusted || session.tenant !== undefined) return identity;
  return isAdministrator(session) ? identity : { ...identity, mayAdminister: false };
}

/** EVAL, FCALL, their variants, and GUARD, which may wrap one. */
export const mayRunScript = (spec: SessionCommand): boolean =>
  spec.identified === true && (spec.wraps !== undefined || hasFlag(spec, 'noscript'));

function isAdministrator({ server, trusted, user, tenant }: ClientSession): boolean {
  if (tenant !== undefined) return false;
  const authenticated =
    (user === DEFAULT_NAME && server.password !== '') ||
    usersOf(server.replica.state).user(user)?.nopass === false;
  return mayAdminister({ trusted, authenticated }, server.isProtected);
}

function isAdministrative(
  spec: SessionCommand,
  argv: readonly ByteString[],
  level: number,
): boolean {
  if (spec.wraps === undefined) return spec.administers === true;
  const words = argv.slice(spec.wraps(argv));
  const inner = words.length === 0 ? undefined : resolveCommand(words, level);
  return inner !== undefined && !('kind' in inner) && isAdministrative(inner, words, level);
}
