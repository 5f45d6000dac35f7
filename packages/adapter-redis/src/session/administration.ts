import { ADMINISTRATION_REFUSED, mayAdminister } from '@lockstep/listener';
import type { ByteString } from '@lockstep/model';
import { DEFAULT_NAME, usersOf } from '../acl/user-table.ts';
import { resolveCommand } from '../commands/command-table.ts';
import type { DoorSession, SessionCommand } from '../local/door-session.ts';
import type { Request } from '../wire/codec.ts';
import { type ErrorReply, error } from '../wire/reply.ts';

/** Commands that change cluster options or users. */
const ADMINISTRATIVE: ReadonlySet<string> = new Set([
  'config|set',
  'acl|setuser',
  'acl|deluser',
  'lock|delay',
]);

const REFUSED = error(`NOPERM ${ADMINISTRATION_REFUSED}`);

/** Refuses a command that changes the whole cluster to a client that may not administer it. */
export function administrationRefusal(
  session: DoorSession,
  spec: SessionCommand,
  request: Request,
): ErrorReply | undefined {
  if (spec.wraps === undefined && !ADMINISTRATIVE.has(spec.name)) return undefined;
  const { door, trusted, user } = session;
  if (!isAdministrative(spec, request.argv(), door.replica.state.featureLevel)) return undefined;
  const authenticated =
    (user === DEFAULT_NAME && door.password !== '') ||
    usersOf(door.replica.state).user(user)?.nopass === false;
  return mayAdminister({ trusted, authenticated }, door.isProtected) ? undefined : REFUSED;
}

function isAdministrative(
  spec: SessionCommand,
  argv: readonly ByteString[],
  level: number,
): boolean {
  if (spec.wraps === undefined) return ADMINISTRATIVE.has(spec.name);
  const words = argv.slice(spec.wraps(argv));
  const inner = words.length === 0 ? undefined : resolveCommand(words, level);
  return inner !== undefined && !('kind' in inner) && isAdministrative(inner, words, level);
}
