import {
  type ByteString,
  chunksOf,
  groupSliced,
  JsonEntries,
  jsonPieces,
  LeaseKind,
  type MemberId,
  mapSliced,
  runWhole,
  type Sliced,
  utf8Text,
} from '@lockstep/model';
import { listLeaseKeys, listLeases } from '@lockstep/state-machine';
import type { Sizes } from '../local/statistics.ts';
import type { Server } from '../session/server.ts';
import { Session } from '../session/session.ts';
import { type EnsembleServer, serversOf } from '../state/cluster-config.ts';
import { nodeCount, pathOfNodeKey } from '../state/tree.ts';
import { operationName } from '../wire/opcodes.ts';
import { electionPortOf, formatHostPort } from '../wire/server-line.ts';
import { environmentOf, systemProperties } from './environment.ts';
import { digestOf, flatMeasures, fourPlaces } from './measures.ts';
import { serverMode, serverOf } from './server-mode.ts';

type Answer = Readonly<Record<string, unknown>>;
type Command = (server: Server, query: URLSearchParams) => Answer | Sliced<Answer>;

/** AdminServer has no login. After `auth enable`, it answers only what names no node or client. */
const PUBLIC: ReadonlySet<string> = new Set([
  ...['ruok', 'is_read_only', 'server_stats', 'stats', 'monitor', 'configuration', 'watch_summary'],
  ...['leader', 'voting_view', 'observers', 'zabstate'],
]);
const CLOSED = 'This cluster requires authentication; use `lockstep clients` or `lockstep locks`';

const isSliced = (answer: Answer | Sliced<Answer>): answer is Sliced<Answer> =>
  Symbol.iterator in answer;

/**
 * Runs an AdminServer command, given by name or alias, and returns its JSON. Session ids are JSON
 * numbers too large for a JavaScript number, so they are written from bigints. An answer that grows
 * with the store is returned as sliced work.
 */
export function beginCommand(
  name: string,
  server: Server,
  query: URLSearchParams,
): string | Sliced<Buffer[]> {
  const command = ALIASES[name] ?? name;
  const run = ADMIN_COMMANDS.get(command);
  const pieces = (answer: Answer) => jsonPieces({ error: null, ...answer, command }, '  ');
  if (run === undefined) {
    return JSON.stringify({ command: name, error: `Unknown command: ${name}` }, null, 2);
  }
  if (server.gate.requiresLogin && !PUBLIC.has(command)) {
    return JSON.stringify({ command, error: CLOSED }, null, 2);
  }
  const answer = run(server, query);
  if (!isSliced(answer)) return [...pieces(answer)].join('');
  return (function* () {
    return yield* mapSliced(chunksOf(pieces(yield* answer)), (chunk) => Buffer.from(chunk));
  })();
}

/** Like `beginCommand`, but runs sliced work to completion. */
export function answerCommand(name: string, server: Server, query: URLSearchParams): string {
  const answer = beginCommand(name, server, query);
  return typeof answer === 'string' ? answer : Buffer.concat(runWhole(answer)).toString();
}

const textOf = (path: ByteString): string => utf8Text(Buffer.from(path, 'latin1'));

const ALIASES: Readonly<Record<string, string>> = {
  conf: 'configuration',
  config: 'configuration',
  cons: 'connections',
  crst: 'connection_stat_reset',
  env: 'environment',
  envi: 'environment',
  gtmk: 'get_trace_mask',
  icfg: 'initial_configuration',
  isro: 'is_read_only',
  lead: 'leader',
  lsnp: 'last_snapshot',
  mntr: 'monitor',
  obsr: 'observers',
  orst: 'observer_connection_stat_reset',
  srst: 'stat_reset',
  srvr: 'server_stats',
  stat: 'stats',
  stmk: 'set_trace_mask',
  sysp: 'system_properties',
  wchc: 'watches',
  wchp: 'watches_by_path',
  wchs: 'watch_summary',
};

function configuration(server: Server): Answer {
  const { settings } = server;
  return {
    client_port: settings.clientPort,
    data_dir: settings.dataDirectory,
    data_log_dir: settings.dataDirectory,
    tick_time: settings.tickMs,
    max_client_cnxns: settings.connectionsPerAddressMax,
    min_session_timeout: settings.sessionTimeoutMinMs,
    max_session_timeout: settings.sessionTimeoutMaxMs,
    server_id: serverIdOf(server, settings.replica.member),
    client_port_listen_backlog: -1,
  };
}

function connectionHead({ wire, queue, statistics, isOpen }: Session): Answer {
  return {
    remote_socket_address: `${wire.address}:${wire.port}`,
    interest_ops: isOpen ? 1 : 0,
    outstanding_requests: queue.count,
    packets_received: statistics.received,
    packets_sent: statistics.sent,
  };
}

function connectionRow(session: Session): Answer {
  const { statistics } = session;
  const head = connectionHead(session);
  if (!session.isOpen) return head;
  return {
    ...head,
    session_id: session.sessionId,
    last_operation: operationName(statistics.lastType),
    established: session.openedMs,
    session_timeout: session.timeoutMs,
    last_cxid: statistics.lastXid,
    last_zxid: statistics.lastZxid,
    last_response_time: Math.floor(statistics.lastAnswerMs),
    last_latency: statistics.lastLatencyMs,
    min_latency: statistics.minLatencyMs,
    avg_latency: statistics.averageLatencyMs,
    max_latency: statistics.maxLatencyMs,
  };
}

function* connectionsBy(server: Server, row: (session: Session) => Answer): Sliced<Answer> {
  const of = (isSecure: boolean): Sliced<Answer[]> =>
    mapSliced(server.gate.requiresLogin ? [] : server.connections, (session) =>
      (session.wire.isSecure === true) === isSecure ? row(session) : undefined,
    );
  return { connections: yield* of(false), secure_connections: yield* of(true) };
}

function* stats(server: Server): Sliced<Answer> {
  return { ...serverStats(server), ...(yield* connectionsBy(server, connectionHead)) };
}

function* dump({ state }: Server): Sliced<Answer> {
  const sessions = yield* listLeases(state, LeaseKind.ZooKeeper);
  const byExpiry = yield* groupSliced(sessions, ({ deadline }) => Math.round(deadline));
  const expiries = yield* mapSliced(
    byExpiry,
    ([at, same]) => [at, same.map(({ id }) => id)] as const,
  );
  const owners: [string, string[]][] = [];
  for (const { id, handle } of sessions) {
    const keys = yield* listLeaseKeys(state, handle);
    const paths = yield* mapSliced(keys, (key) => textOf(pathOfNodeKey(key) ?? ''));
    if (paths.length > 0) owners.push([String(id), paths]);
    yield;
  }
  return {
    expiry_time_to_session_ids: new JsonEntries(expiries),
    session_id_to_ephemeral_paths: new JsonEntries(owners),
  };
}

const sizesOf = ({ last, min, max }: Sizes): Answer => ({
  last_buffer_size: last,
  min_buffer_size: min,
  max_buffer_size: max,
});

function serverStats(server: Server): Answer {
  const { statistics, settings } = server;
  const { latency } = statistics;
  const { checkpointBytes, logBytes } = settings.replica.status();
  const responses = sizesOf(statistics.responseSizes);
  return {
    version: settings.version,
    read_only: server.isReadOnly,
    server_stats: {
      packets_sent: statistics.sent,
      packets_received: statistics.received,
      client_response_stats: responses,
      uptime: Math.floor(settings.clock.monotonicMs() - server.startedMs),
      data_dir_size: checkpointBytes,
      log_dir_size: logBytes,
      last_processed_zxid: server.zxid,
      outstanding_requests: statistics.outstanding,
      server_state: serverMode(server),
      avg_latency: fourPlaces(latency.average),
      max_latency: latency.max,
      min_latency: latency.min,
      num_alive_client_connections: server.connections.size,
      auth_failed_count: statistics.authFailures,
    },
    client_response: responses,
    ...(serverMode(server) === 'leader' && { proposal_stats: sizesOf(statistics.proposalSizes) }),
    node_count: nodeCount(server.state),
  };
}

/** AdminServer writes server ids as JSON numbers. */
const serverIdOf = (server: Server, member: MemberId): number =>
  Number(serverOf(server, member)?.id ?? member);

function leader(server: Server): Answer {
  const { leader: id, member } = server.settings.replica.status();
  const host = serverOf(server, id)?.peer.host ?? '';
  return { is_leader: id === member, leader_id: serverIdOf(server, id), leader_ip: host };
}

function observers(server: Server): Answer {
  const { settings, statistics } = server;
  const { peers, configuration: now } = settings.replica.status();
  const learners = peers.filter(({ id, connected }) => connected && now.learners.includes(id));
  const rows = learners.map(({ id }) => {
    const frames = settings.framesOf?.(id);
    const reset = statistics.observerResets.get(id);
    const own = serverOf(server, id);
    return {
      sid: serverIdOf(server, id),
      remote_socket_address: own && formatHostPort(own.peer),
      packets_sent: frames && frames.sent - (reset?.sent ?? 0),
      packets_received: frames && frames.received - (reset?.received ?? 0),
    };
  });
  return { synced_observers: rows.length, observers: rows };
}

function resetObservers({ settings, statistics }: Server): Answer {
  for (const id of settings.replica.status().configuration.learners) {
    const frames = settings.framesOf?.(id);
    if (frames !== undefined) statistics.observerResets.set(id, frames);
  }
  return {};
}

/** Both fields are -1 before the first checkpoint, as in ZooKeeper before its first snapshot. */
function lastSnapshot({ settings }: Server): Answer {
  const { zxid = -1, timestamp = -1 } = settings.replication?.lastSnapshot ?? {};
  return { zxid: BigInt.asUintN(64, BigInt(zxid)).toString(16), timestamp };
}

const sessionIdOf = (watcher: unknown): bigint =>
  watcher instanceof Session ? watcher.sessionId : 0n;

function* watches(server: Server): Sliced<Answer> {
  const rows: [string, string[]][] = [];
  for (const [watcher, paths] of yield* server.watches.byWatcher()) {
    rows.push([String(sessionIdOf(watcher)), yield* mapSliced(paths, textOf)]);
  }
  return { session_id_to_watched_paths: new JsonEntries(rows) };
}

function* watchesByPath(server: Server): Sliced<Answer> {
  const rows = yield* mapSliced(
    yield* server.watches.byPath(),
    ([path, watchers]) => [textOf(path), watchers.map(sessionIdOf)] as const,
  );
  return { path_to_session_ids: new JsonEntries(rows) };
}

function* watchSummary(server: Server): Sliced<Answer> {
  const { connections, paths, watches: total } = yield* server.watches.summary();
  return { num_connections: connections, num_paths: paths, num_total_watches: total };
}

const electionAddress = (server: EnsembleServer): string =>
  formatHostPort({ ...server.peer, port: electionPortOf(server) });

function votingRow(server: EnsembleServer): Answer {
  return {
    server_addresses: [formatHostPort(server.peer)],
    election_addresses: [electionAddress(server)],
    client_address: server.member.addresses.zookeeper ?? '',
    learner_type: server.observer ? 'observer' : 'participant',
  };
}

function addressesOf(server: Server, member: MemberId): Answer {
  const own = serverOf(server, member);
  return {
    quorum_address: { all_addresses: own === undefined ? [] : [formatHostPort(own.peer)] },
    election_address: { all_addresses: own === undefined ? [] : [electionAddress(own)] },
    client_address: own?.member.addresses.zookeeper ?? '',
  };
}

/** Like `stmk`, this only stores the mask. Nothing is traced. */
function setTraceMask(server: Server, query: URLSearchParams): Answer {
  const mask = query.get('traceMask') ?? '';
  if (!/^-?\d{1,18}$/.test(mask)) {
    return { error: 'setTraceMask requires long traceMask argument' };
  }
  server.traceMask = BigInt(mask);
  return { tracemask: server.traceMask };
}

function zabState(server: Server): Answer {
  const { replica } = server.settings;
  const { role, term, configuration: now } = replica.status();
  return {
    myid: serverIdOf(server, replica.member),
    is_leader: role === 'leader',
    ...addressesOf(server, replica.member),
    voting: now.voters.includes(replica.member),
    last_zxid: `0x${server.zxid.toString(16)}`,
    zab_epoch: term,
    zab_counter: server.zxid,
    zabstate: replica.inContact ? 'broadcast' : 'election',
  };
}

/** The commands by AdminServer's names, in the order of its index page. */
export const ADMIN_COMMANDS: ReadonlyMap<string, Command> = new Map<string, Command>([
  ['configuration', configuration],
  [
    'connection_stat_reset',
    (server) => {
      for (const session of server.connections) session.statistics.reset();
      return {};
    },
  ],
  ['connections', (server) => connectionsBy(server, connectionRow)],
  [
    'dirs',
    ({ settings }) => {
      const { checkpointBytes, logBytes } = settings.replica.status();
      return { datadir_size: checkpointBytes, logdir_size: logBytes };
    },
  ],
  ['dump', dump],
  ['environment', environmentOf],
  ['get_trace_mask', (server) => ({ tracemask: server.traceMask })],
  ['hash', (server) => ({ digests: [{ zxid: server.zxid, digest: digestOf(server) }] })],
  [
    'initial_configuration',
    (server) => ({ initial_configuration: server.settings.initialConfiguration }),
  ],
  ['is_read_only', (server) => ({ read_only: server.isReadOnly })],
  ['last_snapshot', lastSnapshot],
  ['leader', leader],
  ['monitor', (server) => Object.fromEntries(flatMeasures(server))],
  ['observer_connection_stat_reset', resetObservers],
  ['observers', observers],
  ['ruok', () => ({})],
  ['server_stats', serverStats],
  ['set_trace_mask', setTraceMask],
  [
    'stat_reset',
    (server) => {
      server.statistics.reset();
      return {};
    },
  ],
  ['stats', stats],
  ['system_properties', systemProperties],
  [
    'voting_view',
    (server) => ({
      current_config: Object.fromEntries(
        serversOf(server.state, server.settings.ensemble).map((one) => [one.id, votingRow(one)]),
      ),
    }),
  ],
  ['watch_summary', watchSummary],
  ['watches', watches],
  ['watches_by_path', watchesByPath],
  ['zabstate', zabState],
]);
