import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { ClientSession, SessionCommand } from '../local/client-session.ts';
import {
  guessServingMember,
  ownNodeId,
  type PublishedMember,
  publishedMembers,
  servingMembers,
} from '../local/modes.ts';
import { GUESTS, masterOf } from '../local/sentinel-master.ts';
import { namesReplicas, replicasOf } from '../local/sentinel-replicas.ts';
import { unknownCommand } from '../wire/errors.ts';
import { error, NULL_ARRAY, type Reply, status } from '../wire/reply.ts';
import { container, noKeys } from './row.ts';
import { masterRow, replicaRow, sentinelRow } from './sentinel-rows.ts';

const NO_MASTER = error('ERR No such master with that name');
/** Redisson does not start if its first Sentinel answers null. After an error it asks the next. */
const ASK_ANOTHER = error(
  'IDONTKNOW This member has no contact with a quorum. Ask another Sentinel.',
);

/** The connections that have asked for the master's address. */
const masterUsers = new WeakSet<ClientSession>();

/** Lettuce asks only the first Sentinel that it reaches, so a guess is better than an error. */
const needsGuess = ({ server, libraryName }: ClientSession): boolean =>
  server.quorum.isLost && libraryName.startsWith('Lettuce');

/** Also notes the name, so that events are published under it. */
function lookUpMaster(session: ClientSession, name: ByteString): PublishedMember | undefined {
  const { server, tenant, authenticated } = session;
  server.masterNews.asked(name, authenticated ? tenant?.id : GUESTS);
  if (needsGuess(session)) return guessServingMember(server, server.masterPort ?? 'redis');
  return masterOf(server);
}

function masterAddress(session: ClientSession, argv: readonly ByteString[]): Reply {
  masterUsers.add(session);
  const found = lookUpMaster(session, argv[2]!);
  if (found !== undefined) return [found.host, String(found.port)];
  return session.server.quorum.isLost ? ASK_ANOTHER : NULL_ARRAY;
}

function master(session: ClientSession, argv: readonly ByteString[]): Reply {
  const found = lookUpMaster(session, argv[2]!);
  return found === undefined ? NO_MASTER : masterRow(session.server, found, argv[2]!);
}

function masters({ server }: ClientSession): Reply {
  server.masterNews.listed(server.sentinelName);
  const found = masterOf(server);
  return found === undefined ? [] : [masterRow(server, found, server.sentinelName)];
}

function replicas(session: ClientSession, argv: readonly ByteString[]): Reply {
  const { server } = session;
  const found = lookUpMaster(session, argv[2]!);
  if (found === undefined || !namesReplicas(server)) return [];
  const named = needsGuess(session)
    ? publishedMembers(server, 'redis-sentinel').filter(({ member }) => member === found.member)
    : replicasOf(server, found);
  return named.map((one) => replicaRow(server, one, found));
}

/**
 * Redisson reads from replicas by default. It would gain nothing, because every read asks the
 * leader, and a fault of any member would stall it. It sends no library name, but it asks for the
 * master's address and then for SLAVES, and reads from the master if there are none. The clients
 * that need a replica ask for REPLICAS, or do not ask for that address.
 */
const slaves = (session: ClientSession, argv: readonly ByteString[]): Reply =>
  masterUsers.has(session) ? [] : replicas(session, argv);

/** Redisson forgets a Sentinel that is reported down, so a member without a quorum reports none. */
function otherSentinels({ server }: ClientSession): Reply {
  const { replica } = server;
  const serving = servingMembers(server, 'redis-sentinel', replica.status());
  const isDown = (one: PublishedMember): boolean =>
    replica.inContact && !serving.some(({ member }) => member === one.member);
  return publishedMembers(server, 'redis-sentinel')
    .filter(({ member }) => member !== replica.member)
    .map((one) => sentinelRow(server, one, isDown(one)));
}

type Row = readonly [
  name: string,
  arity: number,
  summary: string,
  local: (session: ClientSession, argv: readonly ByteString[]) => Reply,
  level?: number,
];

/** Apply reads the table too, when it checks the names in an ACL rule. */
const VALKEY_LEVEL = SINCE.redisSentinelPrimaries;

const rows: readonly Row[] = [
  ['get-master-addr-by-name', 3, 'Where to write.', masterAddress],
  ['masters', 2, 'Describes the master.', masters],
  ['master', 3, 'Describes the master.', master],
  ['get-primary-addr-by-name', 3, "Valkey's GET-MASTER-ADDR-BY-NAME.", masterAddress, VALKEY_LEVEL],
  ['primaries', 2, "Valkey's MASTERS.", masters, VALKEY_LEVEL],
  ['primary', 3, "Valkey's MASTER.", master, VALKEY_LEVEL],
  ['sentinels', 3, 'Lists the other members.', otherSentinels],
  ['replicas', 3, 'Lists the members that serve, except the master.', replicas],
  ['slaves', 3, 'The old name of REPLICAS.', slaves],
  ['myid', 2, 'Identifies this member.', ({ server }) => ownNodeId(server, 'redis-sentinel')],
  [
    'ckquorum',
    3,
    'Whether a majority is there.',
    ({ server }) =>
      server.replica.inContact
        ? status('OK The quorum is reachable.')
        : error('NOQUORUM The majority of the members cannot be reached.'),
  ],
];

const subcommands = rows.map(
  ([name, arity, summary, run, level]): SessionCommand => ({
    name: `sentinel|${name}`,
    arity,
    flags: ['admin', 'noscript', 'loading', 'stale'],
    ...noKeys('open'),
    categories: ['dangerous'],
    summary,
    ...(level !== undefined && { level }),
    local: (session, argv) =>
      session.mode === 'sentinel' ? run(session, argv) : unknownCommand(argv),
  }),
);

export const sentinelCommands: readonly SessionCommand[] = [
  container(
    'sentinel',
    ['dangerous'],
    'Answers on the port that looks like a Sentinel.',
    subcommands,
  ),
];
