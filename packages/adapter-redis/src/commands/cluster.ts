import type { ByteString } from '@lockstep/model';
import type { ClientSession, SessionCommand } from '../local/client-session.ts';
import { nodeId, ownNodeId, publishedMembers } from '../local/modes.ts';
import type { TenantRule } from '../state/command.ts';
import { NO_LEADER } from '../wire/errors.ts';
import { keySlot, SLOTS } from '../wire/key-slot.ts';
import { error, OK, type Reply } from '../wire/reply.ts';
import { container, noKeys } from './row.ts';

const CLUSTER_DISABLED = error('ERR This instance has cluster support disabled');
const NO_RESET = error('ERR CLUSTER RESET is not supported, use lockstep member remove');

function slots({ server }: ClientSession): Reply {
  const shard = server.slotMap.shard(server);
  if (shard === undefined) return [];
  const nodes = [shard.master, ...shard.replicas];
  return [[0, SLOTS - 1, ...nodes.map((one): Reply => [one.host, one.port, nodeId(one), []])]];
}

function shards({ server }: ClientSession): Reply {
  const shard = server.slotMap.shard(server);
  if (shard === undefined) return [];
  const offset = server.replica.state.appliedIndex;
  const nodes = [shard.master, ...shard.replicas].map((one, i): Reply => {
    const { host, port } = one;
    const items: Reply[] = ['id', nodeId(one), 'port', port, 'ip', host, 'endpoint', host];
    items.push('role', i === 0 ? 'master' : 'replica', 'replication-offset', offset);
    items.push('health', 'online');
    return { kind: 'map', items };
  });
  return [{ kind: 'map', items: ['slots', [0, SLOTS - 1], 'nodes', nodes] }];
}

function nodes({ server }: ClientSession): Reply {
  const shard = server.slotMap.shard(server);
  // Redisson and Lettuce then use another node's answer. An old map would make them switch back.
  if (!shard?.isCurrent) return NO_LEADER;
  const { term } = server.replica.status();
  const lines = [shard.master, ...shard.replicas].map((one, i) => {
    const myself = one.member === server.replica.member ? 'myself,' : '';
    const role = i === 0 ? 'master -' : `slave ${nodeId(shard.master)}`;
    const owned = i === 0 ? ` 0-${SLOTS - 1}` : '';
    const address = `${one.host}:${one.port}@${one.port + 10_000}`;
    return `${nodeId(one)} ${address} ${myself}${role} 0 0 ${term} connected${owned}\n`;
  });
  return { kind: 'verbatim', format: 'txt', text: lines.join('') };
}

function info({ server }: ClientSession): Reply {
  const isUp = server.slotMap.shard(server)?.isCurrent;
  const count = publishedMembers(server, 'redis-cluster').length;
  const { term } = server.replica.status();
  const rows = [
    ['cluster_state', isUp ? 'ok' : 'fail'],
    ['cluster_slots_assigned', SLOTS],
    ['cluster_slots_ok', isUp ? SLOTS : 0],
    ['cluster_slots_pfail', 0],
    ['cluster_slots_fail', isUp ? 0 : SLOTS],
    ['cluster_known_nodes', count],
    ['cluster_size', 1],
    ['cluster_current_epoch', term],
    ['cluster_my_epoch', term],
  ];
  const text = rows.map(([name, value]) => `${name}:${value}\r\n`).join('');
  return { kind: 'verbatim', format: 'txt', text };
}

type Row = readonly [
  name: string,
  arity: number,
  tenants: TenantRule,
  summary: string,
  local: (session: ClientSession, argv: readonly ByteString[]) => Reply,
];

const rows: readonly Row[] = [
  ['slots', 2, 'open', 'All slots are the leader’s.', slots],
  ['shards', 2, 'open', 'Describes the one shard.', shards],
  ['nodes', 2, 'open', 'Describes the members.', nodes],
  ['info', 2, 'open', 'Describes the state.', info],
  [
    'myid',
    2,
    'open',
    'Identifies this member.',
    ({ server }) => ownNodeId(server, 'redis-cluster'),
  ],
  ['reset', -2, 'closed', 'Refused: `lockstep member` changes the cluster.', () => NO_RESET],
  ['keyslot', 3, 'open', 'Slot of a key.', (_, argv) => keySlot(argv[2]!)],
];

const subcommands = rows.map(
  ([name, arity, tenants, summary, run]): SessionCommand => ({
    name: `cluster|${name}`,
    arity,
    flags: ['loading', 'stale'],
    ...noKeys(tenants),
    categories: [],
    summary,
    local: (session, argv) => (session.mode === 'cluster' ? run(session, argv) : CLUSTER_DISABLED),
  }),
);

const connectionModes = ['readonly', 'readwrite', 'asking'].map(
  (name): SessionCommand => ({
    name,
    arity: 1,
    flags: ['loading', 'stale', 'fast'],
    ...noKeys('open'),
    categories: ['connection'],
    summary: 'Accepted on the port that looks like Redis Cluster; every member serves every key.',
    local: ({ mode }) => (mode === 'cluster' ? OK : CLUSTER_DISABLED),
  }),
);

export const clusterCommands: readonly SessionCommand[] = [
  container('cluster', [], 'Answers on the port that looks like Redis Cluster.', subcommands),
  ...connectionModes,
];
