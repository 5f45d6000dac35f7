import { openFiles, openFilesMax } from '@lockstep/listener';
import { LeaseKind } from '@lockstep/model';
import type { Distribution } from '../local/distribution.ts';
import type { Server } from '../session/server.ts';
import { childrenIndex, nodeCount, ZOOKEEPER_KEYSPACE } from '../state/tree.ts';
import { EventType } from '../wire/opcodes.ts';
import type { MetricFamily } from './prometheus.ts';
import { peerState, serverMode } from './server-mode.ts';

/** A metric under ZooKeeper's name. `mntr` adds the prefix `zk_`. */
export type Measure =
  | { readonly name: string; readonly kind: 'text'; readonly value: string }
  | { readonly name: string; readonly kind: 'gauge' | 'counter'; readonly value: number }
  | {
      readonly name: string;
      readonly kind: 'summary';
      readonly values: Distribution;
      /** Latencies also report quantiles above the median. */
      readonly isLatency: boolean;
    };

/** The ZooKeeper metrics that have an equivalent here. */
function measuresOf(server: Server): Measure[] {
  const text = { kind: 'text' } as const;
  const mode = serverMode(server);
  const peer = peerState(mode);
  return [
    { name: 'version', ...text, value: server.settings.version },
    { name: 'server_state', ...text, value: mode },
    ...(peer === undefined ? [] : [{ name: 'peer_state', ...text, value: peer }]),
    ...named('gauge', gauges(server)),
    ...named('gauge', leaderGauges(server)),
    ...named('counter', counters(server)),
    ...summaries(server),
  ];
}

const named = (kind: 'gauge' | 'counter', values: Readonly<Record<string, number>>): Measure[] =>
  Object.entries(values).map(([name, value]) => ({ name, kind, value }));

function gauges(server: Server): Record<string, number> {
  const { statistics, state, settings, watches } = server;
  const { latency, responseSizes } = statistics;
  const { begun, done, failed } = statistics.tlsHandshakes;
  const local = [...server.connections].filter(({ readOnly }) => readOnly).length;
  return {
    uptime: Math.floor(settings.clock.monotonicMs() - server.startedMs),
    avg_latency: fourPlaces(latency.average),
    min_latency: latency.min,
    max_latency: latency.max,
    packets_received: statistics.received,
    packets_sent: statistics.sent,
    num_alive_connections: server.connections.size,
    outstanding_requests: statistics.outstanding,
    znode_count: nodeCount(state),
    watch_count: watches.size,
    ephemerals_count: state.leasedCount(ZOOKEEPER_KEYSPACE),
    approximate_data_size: childrenIndex(state).dataBytes,
    global_sessions: state.leaseCount(LeaseKind.ZooKeeper),
    local_sessions: local,
    auth_failed_count: statistics.authFailures,
    connection_drop_probability: server.isThrottling ? 1 : 0,
    outstanding_tls_handshake: begun - done - failed,
    non_mtls_local_conn_count: statistics.clearLocal,
    non_mtls_remote_conn_count: statistics.clearRemote,
    last_client_response_size: responseSizes.last,
    min_client_response_size: responseSizes.min,
    max_client_response_size: responseSizes.max,
    ...fileDescriptors(),
  };
}

/** The state hash, which covers all protocols, cut to a non-negative Java long. */
export const digestOf = ({ state }: Server): bigint =>
  BigInt.asUintN(63, BigInt(`0x${state.stateHash()}`));

export const fourPlaces = (value: number): number => Math.round(value * 10_000) / 10_000;

/** Empty if the operating system does not report open files. */
function fileDescriptors(): Record<string, number> {
  const open = openFiles();
  if (open === undefined) return {};
  return { open_file_descriptor_count: open, max_file_descriptor_count: openFilesMax() };
}

function leaderGauges(server: Server): Record<string, number> {
  const { role, peers, configuration } = server.settings.replica.status();
  if (role !== 'leader' || peers.length === 0) return {};
  const { statistics, availability, settings } = server;
  const { proposalSizes } = statistics;
  const { voters } = configuration;
  const nowMs = settings.clock.monotonicMs();
  const synced = peers.filter(({ state }) => state === 'replicate');
  const votes = synced.filter(({ id }) => voters.includes(id)).length;
  const followers = peers.filter(({ id }) => voters.includes(id)).length;
  return {
    learners: peers.length,
    // ZooKeeper 3.4 and 3.5 use this name, and many scripts still read it.
    followers,
    synced_followers: votes,
    synced_non_voting_followers: 0,
    synced_observers: synced.length - votes,
    pending_syncs: peers.filter(({ state }) => state === 'snapshot').length,
    quorum_size: voters.length,
    leader_uptime: Math.floor(nowMs - (availability.leadsSinceMs ?? nowMs)),
    last_proposal_size: proposalSizes.last,
    min_proposal_size: proposalSizes.min,
    max_proposal_size: proposalSizes.max,
  };
}

function counters({ statistics, settings, availability }: Server): Record<string, number> {
  const { commitIndex, scrub } = settings.replica.status();
  const answered = statistics.readLatency.count + statistics.updateLatency.count;
  return {
    connection_request_count: statistics.connectionRequests,
    connection_revalidate_count: statistics.revalidations,
    connection_rejected: statistics.connectionsRejected,
    connection_drop_count: statistics.connectionsDropped,
    sessionless_connections_expired: statistics.handshakesExpired,
    stale_sessions_expired: statistics.sessionsExpired,
    stale_requests: statistics.requestsOrphaned,
    stale_requests_dropped: statistics.requestsOrphaned - statistics.repliesOrphaned,
    stale_replies: statistics.repliesOrphaned,
    unsuccessful_handshake: statistics.tlsHandshakes.failed,
    bytes_received_count: statistics.bytesReceived,
    response_bytes: statistics.responseBytes,
    watch_bytes: statistics.watchBytes,
    large_requests_rejected: statistics.requestsTooLarge,
    throttled_ops: statistics.requestsThrottled,
    looking_count: availability.lookingCount,
    proposal_count: statistics.proposalSizes.count,
    commit_count: commitIndex,
    revalidate_count: statistics.revalidationsLed,
    // Equal, because a closed connection's watches are removed at once.
    dead_watchers_queued: statistics.deadWatchers,
    dead_watchers_cleared: statistics.deadWatchers,
    request_throttle_wait_count: statistics.throttleWaits,
    prep_processor_request_queued: answered + statistics.outstanding + statistics.requestsOrphaned,
    ...(scrub !== undefined && { digest_mismatches_count: scrub.damages }),
    ...settings.replication?.counters,
  };
}

function summaries({ statistics, availability, settings }: Server): Measure[] {
  const { readLatency, updateLatency, watchCounts } = statistics;
  const summary = (name: string, values: Distribution, isLatency = false): Measure => ({
    name,
    kind: 'summary',
    values,
    isLatency,
  });
  const { logSyncs, checkpointWrites, loads, replication } = settings;
  return [
    ...Object.entries(replication?.latencies ?? {}).map((row) => summary(...row, true)),
    ...Object.entries(replication?.summaries ?? {}).map((row) => summary(...row)),
    ...(logSyncs === undefined ? [] : [summary('fsynctime', logSyncs)]),
    ...(checkpointWrites === undefined ? [] : [summary('snapshottime', checkpointWrites)]),
    ...(loads === undefined ? [] : [summary('dbinittime', loads)]),
    summary('election_time', availability.elections),
    summary('unavailable_time', availability.outages),
    summary('leader_unavailable_time', availability.leaderOutages),
    summary('readlatency', readLatency, true),
    summary('updatelatency', updateLatency, true),
    summary('node_created_watch_count', watchCounts[EventType.Created]),
    summary('node_deleted_watch_count', watchCounts[EventType.Deleted]),
    summary('node_changed_watch_count', watchCounts[EventType.DataChanged]),
    summary('node_children_watch_count', watchCounts[EventType.ChildrenChanged]),
  ];
}

/** Names and values for `mntr` and the `monitor` command. A summary becomes several rows. */
export function flatMeasures(server: Server): [string, string | number][] {
  return measuresOf(server).flatMap((measure): [string, string | number][] => {
    const { name } = measure;
    if (measure.kind !== 'summary') return [[name, measure.value]];
    const { values, isLatency } = measure;
    const rows: [string, number][] = [
      [`avg_${name}`, fourPlaces(values.average)],
      [`min_${name}`, values.min],
      [`max_${name}`, values.max],
      [`cnt_${name}`, values.count],
      [`sum_${name}`, values.sum],
    ];
    if (!isLatency) return rows;
    const shares = [0.5, 0.95, 0.99, 0.999];
    return [
      ...rows,
      ...shares.map((q): [string, number] => [quantileName(q, name), values.quantile(q)]),
    ];
  });
}

/** p50_readlatency, p999_readlatency. */
const quantileName = (share: number, name: string): string =>
  `p${String(share * 100).replace('.', '')}_${name}`;

/** The metrics for Prometheus, named as in ZooKeeper's own exporter. */
export function metricFamilies(server: Server): MetricFamily[] {
  return measuresOf(server).flatMap((measure): MetricFamily[] => {
    if (measure.kind === 'text') return [];
    const { name, kind: type } = measure;
    if (measure.kind !== 'summary') return [{ name, type, samples: [{ value: measure.value }] }];
    const { values, isLatency } = measure;
    const quantiles = (isLatency ? [0.5, 0.9, 0.99] : [0.5]).map((quantile) => ({
      labels: { quantile },
      value: values.count === 0 ? Number.NaN : values.quantile(quantile),
    }));
    const count = { suffix: '_count', value: values.count };
    return [{ name, type, samples: [...quantiles, count, { suffix: '_sum', value: values.sum }] }];
  });
}
