import type { ByteString } from '@lockstep/model';
import type { Door, DoorSession, SessionCommand } from '../local/door-session.ts';
import { type FacedMember, publishedMembers } from '../local/face.ts';
import { masterOf } from '../local/sentinel-master.ts';
import { unknownCommand } from '../wire/errors.ts';
import { error, NULL_ARRAY, type Reply, status } from '../wire/reply.ts';

function fields(name: ByteString, { host, port, id }: FacedMember, flags: string): Reply[] {
  return ['name', name, 'ip', host, 'port', String(port), 'runid', id, 'flags', flags];
}

function masterFields(door: Door, name: ByteString): Reply | undefined {
  const found = masterOf(door);
  if (found === undefined) return undefined;
  const others = publishedMembers(door, 'redis-sentinel').length - 1;
  const items = fields(name, found, 'master');
  items.push('role-reported', 'master', 'num-slaves', '0', 'num-other-sentinels', String(others));
  items.push('quorum', String(Math.floor(others / 2) + 1));
  return { kind: 'map', items };
}

function otherSentinels({ door }: DoorSession): Reply {
  const others = publishedMembers(door, 'redis-sentinel').filter(
    ({ member }) => member !== door.replica.member,
  );
  return others.map((one) => ({ kind: 'map', items: fields(one.id, one, 'sentinel') }));
}

type Row = readonly [
  name: string,
  arity: number,
  summary: string,
  door: (session: DoorSession, argv: readonly ByteString[]) => Reply,
];

const NO_MASTER = error('ERR No such master with that name');

const rows: readonly Row[] = [
  [
    'get-master-addr-by-name',
    3,
    'Where to write.',
    ({ door }, argv) => {
      door.masterNews.asked(argv[2]!);
      const found = masterOf(door);
      return found === undefined ? NULL_ARRAY : [found.host, String(found.port)];
    },
  ],
  [
    'masters',
    2,
    'Describes the master.',
    ({ door }) => {
      const found = masterFields(door, door.sentinelName);
      return found === undefined ? [] : [found];
    },
  ],
  [
    'master',
    3,
    'Describes the master.',
    ({ door }, argv) => masterFields(door, argv[2]!) ?? NO_MASTER,
  ],
  ['sentinels', 3, 'Lists the other members.', otherSentinels],
  ['replicas', 3, 'There are none: every member takes writes.', () => []],
  ['slaves', 3, 'There are none: every member takes writes.', () => []],
  [
    'myid',
    2,
    'Identifies this member.',
    ({ door }) =>
      publishedMembers(door, 'redis-sentinel').find(({ member }) => member === door.replica.member)
        ?.id ?? door.runId,
  ],
  [
    'ckquorum',
    3,
    'Whether a majority is there.',
    ({ door }) =>
      door.replica.inContact
        ? status('OK The quorum is reachable.')
        : error('NOQUORUM The majority of the members cannot be reached.'),
  ],
];

const subcommands = new Map(
  rows.map(([name, arity, summary, run]): [string, SessionCommand] => [
    name,
    {
      name: `sentinel|${name}`,
      arity,
      flags: ['admin', 'noscript', 'loading', 'stale'],
      keys: [0, 0, 0],
      summary,
      door: (session, argv) =>
        session.face === 'sentinel' ? run(session, argv) : unknownCommand(argv),
    },
  ]),
);

export const sentinelCommands: readonly SessionCommand[] = [
  {
    name: 'sentinel',
    arity: -2,
    flags: [],
    keys: [0, 0, 0],
    summary: 'Answers on the port that looks like a Sentinel.',
    subcommands,
  },
];
