import type { ByteString } from '@lockstep/model';
import type { ClientSession, ServerContext, SessionCommand } from '../local/client-session.ts';
import { nodeId, ownNodeId, type PublishedMember, publishedMembers } from '../local/modes.ts';
import { GUESTS, masterOf } from '../local/sentinel-master.ts';
import { unknownCommand } from '../wire/errors.ts';
import { error, NULL_ARRAY, type Reply, status } from '../wire/reply.ts';
import { container, noKeys } from './row.ts';

function fields(name: ByteString, one: PublishedMember, flags: string): Reply[] {
  return [
    'name',
    name,
    'ip',
    one.host,
    'port',
    String(one.port),
    'runid',
    nodeId(one),
    'flags',
    flags,
  ];
}

function masterFields(server: ServerContext, name: ByteString): Reply | undefined {
  const found = masterOf(server);
  if (found === undefined) return undefined;
  const others = publishedMembers(server, 'redis-sentinel').length - 1;
  const items = fields(name, found, 'master');
  items.push('role-reported', 'master', 'num-slaves', '0', 'num-other-sentinels', String(others));
  items.push('quorum', String(Math.floor(others / 2) + 1));
  return { kind: 'map', items };
}

function otherSentinels({ server }: ClientSession): Reply {
  const others = publishedMembers(server, 'redis-sentinel').filter(
    ({ member }) => member !== server.replica.member,
  );
  return others.map((one) => ({ kind: 'map', items: fields(nodeId(one), one, 'sentinel') }));
}

type Row = readonly [
  name: string,
  arity: number,
  summary: string,
  local: (session: ClientSession, argv: readonly ByteString[]) => Reply,
];

const NO_MASTER = error('ERR No such master with that name');

const rows: readonly Row[] = [
  [
    'get-master-addr-by-name',
    3,
    'Where to write.',
    ({ server, tenant, authenticated }, argv) => {
      server.masterNews.asked(argv[2]!, authenticated ? tenant?.id : GUESTS);
      const found = masterOf(server);
      return found === undefined ? NULL_ARRAY : [found.host, String(found.port)];
    },
  ],
  [
    'masters',
    2,
    'Describes the master.',
    ({ server }) => {
      const found = masterFields(server, server.sentinelName);
      return found === undefined ? [] : [found];
    },
  ],
  [
    'master',
    3,
    'Describes the master.',
    ({ server }, argv) => masterFields(server, argv[2]!) ?? NO_MASTER,
  ],
  ['sentinels', 3, 'Lists the other members.', otherSentinels],
  ['replicas', 3, 'There are none: every member takes writes.', () => []],
  ['slaves', 3, 'There are none: every member takes writes.', () => []],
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
  ([name, arity, summary, run]): SessionCommand => ({
    name: `sentinel|${name}`,
    arity,
    flags: ['admin', 'noscript', 'loading', 'stale'],
    ...noKeys('open'),
    categories: ['dangerous'],
    summary,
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
