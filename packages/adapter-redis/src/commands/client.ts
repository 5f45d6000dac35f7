import type { ByteString } from '@lockstep/model';
import { usersOf } from '../acl/user-table.ts';
import type { ClientSession, SessionCommand } from '../local/client-session.ts';
import { maySee } from '../local/session-options.ts';
import { CommandError, SYNTAX_ERROR } from '../wire/errors.ts';
import { parseInteger } from '../wire/integer.ts';
import { error, NO_REPLY, OK, type Reply } from '../wire/reply.ts';
import { parseTimeoutMs } from '../wire/timeout.ts';
import { fencingRows } from './fencing.ts';
import { clientRow, container } from './row.ts';
import { redirectionOf, trackingRows } from './tracking.ts';

const BAD_NAME = 'ERR Client names cannot contain spaces, newlines or special characters.';

/** Printable and without spaces, which separate the fields of CLIENT LIST. */
export function isClientName(name: ByteString): boolean {
  return /^[!-~]*$/.test(name);
}

function setName(session: ClientSession, argv: readonly ByteString[]): Reply {
  if (!isClientName(argv[2]!)) return error(BAD_NAME);
  session.name = argv[2]!;
  return OK;
}

function setInfo(session: ClientSession, argv: readonly ByteString[]): Reply {
  const option = argv[2]!.toUpperCase();
  const value = argv[3]!;
  if (option !== 'LIB-NAME' && option !== 'LIB-VER') {
    return error(`ERR Unrecognized option '${argv[2]!}'`);
  }
  if (!isClientName(value)) {
    return error(`ERR ${argv[2]!} cannot contain spaces, newlines or special characters.`);
  }
  if (option === 'LIB-NAME') session.libraryName = value;
  else session.libraryVersion = value;
  return OK;
}

function flagsOf(session: ClientSession): string {
  let flags = session.blocked ? 'b' : session.subscribed ? 'P' : session.multi.open ? 'x' : '';
  if (session.tracking !== undefined) flags += session.tracking.prefixes === undefined ? 't' : 'tB';
  return flags === '' ? 'N' : flags;
}

/** Truncates names, because CLIENT LIST may have thousands of lines. */
const SHOWN_BYTES_MAX = 512;
const shown = (name: ByteString) => name.slice(0, SHOWN_BYTES_MAX);

/** One line of CLIENT LIST. `fd` is 0 because Node.js does not expose it. */
export function describeClient(session: ClientSession): ByteString {
  const nowMs = session.server.clock.monotonicMs();
  const seconds = (sinceMs: number) => Math.floor((nowMs - sinceMs) / 1000);
  const flags = flagsOf(session);
  const { qbuf, qbufFree, argvMem, rbs, rbp, obl, oll, omem } = session.buffers;
  const multiMem = session.multi.open?.sizeBytes ?? 0;
  const multi = session.multi.open?.held.length ?? -1;
  const events = omem > 0 ? 'rw' : 'r';
  const { channel, pattern, shard } = session.counts;
  return (
    `id=${session.id} addr=${session.address} laddr=${session.localAddress} fd=0 ` +
    `name=${shown(session.name)} age=${seconds(session.connectedMs)} ` +
    `idle=${seconds(session.activeMs)} flags=${flags} db=${session.db} ` +
    `sub=${channel} psub=${pattern} ssub=${shard} multi=${multi} ` +
    `qbuf=${qbuf} qbuf-free=${qbufFree} argv-mem=${argvMem} multi-mem=${multiMem} ` +
    `rbs=${rbs} rbp=${rbp} obl=${obl} oll=${oll} omem=${omem} ` +
    `tot-mem=${qbuf + qbufFree + argvMem + multiMem + rbs + omem} events=${events} ` +
    `cmd=${session.lastCommand} user=${session.user} redir=${redirectionOf(session)} ` +
    `resp=${session.protocol} lib-name=${shown(session.libraryName)} ` +
    `lib-ver=${shown(session.libraryVersion)}${tenantField(session)}`
  );
}

/** The last field of a tenant's line. No client can forge it, because names have no spaces. */
const tenantField = ({ tenant }: ClientSession): string =>
  tenant === undefined ? '' : ` tenant=${tenant.name}`;

/** The subscribers of other members that this connection may see. */
function visibleElsewhere(session: ClientSession): [id: number, line: ByteString][] {
  const field = tenantField(session);
  return session.server.pubsub.clientsElsewhere().filter(([, line]) => line.endsWith(field));
}

function list(session: ClientSession, argv: readonly ByteString[]): Reply {
  const { sessions } = session.server;
  let chosen = [...sessions.values()];
  let elsewhere = visibleElsewhere(session);
  const filter = argv[2]?.toUpperCase();
  if (filter === 'ID' && argv.length > 3) {
    const ids = argv.slice(3).map((text) => {
      const id = parseInteger(text);
      if (typeof id !== 'number' || id <= 0) throw new CommandError('ERR Invalid client ID');
      return id;
    });
    // Drop duplicates, so that a short request cannot produce a huge reply.
    const wanted = new Set(ids);
    chosen = [...wanted].map((id) => sessions.get(id)).filter((found) => found !== undefined);
    elsewhere = elsewhere.filter(([id]) => wanted.has(id));
  } else if (filter === 'TYPE' && argv.length === 4) {
    const type = clientType(argv[3]!);
    chosen = chosen.filter((one) => (one.subscribed ? 'pubsub' : 'normal') === type);
    if (type !== 'pubsub') elsewhere = [];
  } else if (filter !== undefined) return error(SYNTAX_ERROR);
  chosen = chosen.filter((one) => maySee(session, one));
  const lines = [...chosen.map(describeClient), ...elsewhere.map(([, line]) => line)];
  const text = lines.map((line) => `${line}\n`).join('');
  return { kind: 'verbatim', format: 'txt', text };
}

function clientType(text: ByteString): string {
  const type = text.toLowerCase();
  if (['normal', 'master', 'replica', 'slave', 'pubsub'].includes(type)) return type;
  throw new CommandError(`ERR Unknown client type '${text}'`);
}

interface KillFilter {
  id?: number;
  address?: ByteString;
  localAddress?: ByteString;
  type?: string;
  user?: ByteString;
  connectedByMs?: number;
  skipMe: boolean;
}

function parseAgeMs(text: ByteString): number {
  const seconds = parseInteger(text);
  if (seconds === undefined) throw new CommandError('ERR maxage is not an integer or out of range');
  if (seconds < 1) throw new CommandError('ERR maxage should be greater than 0');
  return Number(seconds) * 1000;
}

function parseKill({ server, tenant }: ClientSession, argv: readonly ByteString[]): KillFilter {
  const filter: KillFilter = { skipMe: true };
  for (let i = 2; i < argv.length; i += 2) {
    const value = argv[i + 1];
    if (value === undefined) throw new CommandError(SYNTAX_ERROR);
    switch (argv[i]!.toUpperCase()) {
      case 'ID': {
        const id = parseInteger(value);
        if (typeof id !== 'number' || id < 1) {
          throw new CommandError('ERR client-id should be greater than 0');
        }
        filter.id = id;
        break;
      }
      case 'ADDR':
        filter.address = value;
        break;
      case 'LADDR':
        filter.localAddress = value;
        break;
      case 'TYPE':
        filter.type = clientType(value);
        break;
      case 'USER':
        if (tenant === undefined && usersOf(server.replica.state).user(value) === undefined) {
          throw new CommandError(`ERR No such user '${value}'`);
        }
        filter.user = value;
        break;
      case 'MAXAGE':
        filter.connectedByMs = server.clock.monotonicMs() - parseAgeMs(value);
        break;
      case 'SKIPME':
        if (!/^(yes|no)$/i.test(value)) throw new CommandError(SYNTAX_ERROR);
        filter.skipMe = value.toLowerCase() === 'yes';
        break;
      default:
        throw new CommandError(SYNTAX_ERROR);
    }
  }
  return filter;
}

type Victim = Pick<
  ClientSession,
  'id' | 'address' | 'localAddress' | 'user' | 'connectedMs' | 'subscribed'
>;

/** Parses the line of another member's subscriber. Its age is unknown, so MAXAGE spares it. */
function victimOf(id: number, line: ByteString): Victim {
  const field = (name: string) => line.split(` ${name}=`, 2)[1]?.split(' ', 1)[0] ?? '';
  return {
    id,
    address: field('addr'),
    localAddress: field('laddr'),
    user: field('user'),
    connectedMs: Number.POSITIVE_INFINITY,
    subscribed: true,
  };
}

function killMatches(one: Victim, filter: KillFilter): boolean {
  if (filter.id !== undefined && one.id !== filter.id) return false;
  if (filter.address !== undefined && one.address !== filter.address) return false;
  if (filter.localAddress !== undefined && one.localAddress !== filter.localAddress) return false;
  if (filter.user !== undefined && one.user !== filter.user) return false;
  if (filter.connectedByMs !== undefined && one.connectedMs > filter.connectedByMs) return false;
  const type = one.subscribed ? 'pubsub' : 'normal';
  return filter.type === undefined || filter.type === type;
}

function kill(session: ClientSession, argv: readonly ByteString[]): Reply {
  const oldForm = argv.length === 3;
  const filter = oldForm ? { address: argv[2]!, skipMe: false } : parseKill(session, argv);
  let killed = 0;
  for (const one of [...session.server.sessions.values()]) {
    if (!maySee(session, one)) continue;
    if (!killMatches(one, filter) || (one === session && filter.skipMe)) continue;
    killed++;
    if (one === session) one.end();
    else one.destroy();
  }
  for (const [id, line] of visibleElsewhere(session)) {
    if (!killMatches(victimOf(id, line), filter)) continue;
    killed++;
    session.killElsewhere(id);
  }
  if (!oldForm) return killed;
  return killed > 0 ? OK : error('ERR No such client');
}

function reply(session: ClientSession, argv: readonly ByteString[]): Reply {
  switch (argv[2]!.toUpperCase()) {
    case 'ON':
      session.replyMode = 'on';
      return OK;
    case 'OFF':
      session.replyMode = 'off';
      return NO_REPLY;
    case 'SKIP':
      if (session.replyMode === 'on') session.replyMode = 'skip-next';
      return NO_REPLY;
    default:
      return error(SYNTAX_ERROR);
  }
}

function unblock(session: ClientSession, argv: readonly ByteString[]): Reply {
  const id = parseInteger(argv[2]!);
  if (id === undefined) return error('ERR value is not an integer or out of range');
  const how = argv[3]?.toUpperCase() ?? 'TIMEOUT';
  if (argv.length > 4 || (how !== 'TIMEOUT' && how !== 'ERROR')) {
    return error('ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR');
  }
  const blocked = typeof id === 'number' ? session.server.sessions.get(id) : undefined;
  return maySee(session, blocked) && blocked.leaveQueue(how === 'ERROR') ? 1 : 0;
}

function pause({ server }: ClientSession, argv: readonly ByteString[]): Reply {
  if (argv.length > 4) {
    return error(
      `ERR unknown subcommand or wrong number of arguments for '${argv[1]!}'. Try CLIENT HELP.`,
    );
  }
  const mode = argv[3]?.toUpperCase() ?? 'ALL';
  if (mode !== 'ALL' && mode !== 'WRITE')
    return error('ERR CLIENT PAUSE mode must be WRITE or ALL');
  server.pause.begin(parseTimeoutMs(argv[2]!), mode === 'ALL');
  return OK;
}

function unpause({ server }: ClientSession): Reply {
  server.pause.end();
  return OK;
}

/** NO-EVICT and NO-TOUCH have no effect: there is no eviction, and no access time. */
function acceptOnOff(_: ClientSession, argv: readonly ByteString[]): Reply {
  return /^(on|off)$/i.test(argv[2]!) ? OK : error(SYNTAX_ERROR);
}

const ADMIN = { categories: ['admin', 'connection'] } as const;
const OF_ALL = { ...ADMIN, seesSubscribers: 'if-possible' } as const;

const subcommands: readonly SessionCommand[] = [
  clientRow('id', 2, 'open', 'Number of this connection, unique in the cluster.', ({ id }) => id),
  clientRow('getname', 2, 'open', 'Name of this connection.', (session) => session.name || null),
  clientRow('setname', 3, 'open', 'Names this connection.', setName),
  clientRow('setinfo', 4, 'open', "Tells the client library's name or version.", setInfo),
  clientRow('info', 2, 'open', 'Describes this connection.', (session) => ({
    kind: 'verbatim',
    format: 'txt',
    text: `${describeClient(session)}\n`,
  })),
  clientRow(
    'list',
    -2,
    'filtered',
    'Describes the connections of this member, and subscribers of all.',
    list,
    OF_ALL,
  ),
  clientRow(
    'kill',
    -3,
    'filtered',
    'Closes connections of this member, and subscribers of all.',
    kill,
    OF_ALL,
  ),
  clientRow(
    'unblock',
    -3,
    'filtered',
    'Ends the wait of a blocked connection of this member.',
    unblock,
    ADMIN,
  ),
  clientRow(
    'pause',
    -3,
    'closed',
    'Holds commands, or writes, at this member for a time.',
    pause,
    ADMIN,
  ),
  clientRow('unpause', 2, 'closed', 'Ends a pause of writes.', unpause, ADMIN),
  clientRow('reply', 3, 'open', 'Turns replies on or off.', reply),
  clientRow('no-evict', 3, 'open', 'Nothing is ever evicted here.', acceptOnOff, ADMIN),
  clientRow('no-touch', 3, 'open', 'Access times are not kept here.', acceptOnOff),
  clientRow('capa', -3, 'open', 'Tells capabilities of the client library.', () => OK),
  ...trackingRows,
  ...fencingRows,
];

export const clientCommands: readonly SessionCommand[] = [
  container('client', ['connection'], 'Looks at connections and sets them up.', subcommands),
];
