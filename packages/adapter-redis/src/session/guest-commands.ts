// What a client may do on the Sentinel port without a login, if the member allows that.
import type { ByteString } from '@lockstep/model';
import type { ClientSession, SessionCommand } from '../local/client-session.ts';
import { admitsGuests } from '../local/modes.ts';
import { guestSubscriptions } from '../local/sentinel-guests.ts';
import { error, type Reply } from '../wire/reply.ts';

const HARMLESS = /^(sentinel\|.*|ping|role|client\|(setname|setinfo|getname|id))$/;
const SUBSCRIPTIONS_MAX = 32;
const NAME_BYTES_MAX = 256;
const TOO_MUCH = error(
  `NOAUTH Authentication required for more than ${SUBSCRIPTIONS_MAX} subscriptions, ` +
    `or a name of more than ${NAME_BYTES_MAX} bytes.`,
);

/** The command as a guest runs it. Undefined if the usual checks apply. */
export function asGuest(session: ClientSession, spec: SessionCommand): SessionCommand | undefined {
  if (!admitsGuests(session.server, session.mode) || session.authenticated) return undefined;
  if (/^p?(un)?subscribe$/.test(spec.name)) return { ...spec, local: changeSubscriptions };
  if (spec.name === 'ping' && session.protocol === 2 && countOf(session) > 0) {
    return { ...spec, local: (_, argv) => ['pong', argv[1] ?? ''] };
  }
  return HARMLESS.test(spec.name) ? spec : undefined;
}

function countOf(session: ClientSession): number {
  const { channel, pattern } = guestSubscriptions(session);
  return channel.size + pattern.size;
}

function changeSubscriptions(session: ClientSession, argv: readonly ByteString[]): Reply {
  const word = argv[0]!.toLowerCase();
  const own = guestSubscriptions(session)[word.startsWith('p') ? 'pattern' : 'channel'];
  const names = argv.length > 1 ? argv.slice(1) : [...own];
  const adds = !word.includes('unsub');
  const isTooLong = names.some((name) => name.length > NAME_BYTES_MAX);
  if (adds && (isTooLong || countOf(session) + names.length > SUBSCRIPTIONS_MAX)) return TOO_MUCH;
  const items = (names.length > 0 ? names : [null]).map((name): Reply => {
    if (name !== null) own[adds ? 'add' : 'delete'](name);
    return { kind: 'push', items: [word, name, countOf(session)] };
  });
  return { kind: 'many', items };
}
