import type { Replica } from '@lockstep/replica';
import { liveBytesMax } from '@lockstep/state-machine';
import { ETCD } from '../state/keyspace.ts';
import * as api from '../wire/api.ts';
import type { Rpc } from '../wire/rpc.ts';
import { CALL_SECONDS, type CallTimes } from './call-times.ts';
import type { HealthCounts } from './health-counts.ts';
import type { WatchHub } from './hub.ts';
import type { ClientVersions, RpcCount } from './rpc-counts.ts';

/** The parts of the adapter that the metrics read. */
interface Measured {
  readonly replica: Replica;
  readonly hub: WatchHub;
  readonly settings: { readonly version: string };
  readonly identity: { readonly revision: number };
  readonly rpcCounts: ReadonlyMap<string, RpcCount>;
  readonly clientVersions: ClientVersions;
  readonly callTimes: ReadonlyMap<string, CallTimes>;
  readonly healthCounts: HealthCounts;
  readonly memberId: bigint;
  readonly hasLeader: boolean;
  readonly isLearner: boolean;
}

type Labels = Readonly<Record<string, string>>;
/** The suffix names the part of a histogram. */
type Sample = readonly [value: number, labels?: Labels, suffix?: string];

export interface MetricFamily {
  readonly name: string;
  readonly help: string;
  readonly type: string;
  readonly aggregator: 'first';
  readonly values: readonly { metricName: string; labels: Labels; value: number }[];
}

/** Names of gRPC status codes, in their order. */
const CODES = (
  'OK Canceled Unknown InvalidArgument DeadlineExceeded NotFound AlreadyExists PermissionDenied ' +
  'ResourceExhausted FailedPrecondition Aborted OutOfRange Unimplemented Internal Unavailable ' +
  'DataLoss Unauthenticated'
).split(' ');

const KINDS = { unary: 'unary', 'server-stream': 'server_stream', bidi: 'bidi_stream' } as const;

/** RPCs whose failures are counted as failed proposals. */
const WRITES: ReadonlySet<string> = new Set(
  [
    api.KV.put,
    api.KV.deleteRange,
    api.KV.txn,
    api.KV.compact,
    api.LEASE.grant,
    api.LEASE.revoke,
  ].map(({ path }) => path),
);

/** The server's metrics, under the names that etcd's dashboards and alerts read. */
export class EtcdMetrics {
  readonly #server: Measured;
  #leader = 0;
  #leaderChanges = 0;

  constructor(server: Measured) {
    this.#server = server;
    this.#lookForLeader();
    server.hub.onChanged(() => this.#lookForLeader());
  }

  #lookForLeader(): void {
    const { leader } = this.#server.replica.status();
    if (leader === 0 || leader === this.#leader) return;
    this.#leader = leader;
    this.#leaderChanges += 1;
  }

  /** The current values, in the form of prom-client's `getMetricsAsJSON`. */
  families(): MetricFamily[] {
    const families: MetricFamily[] = [];
    const write: Write = (type, name, ...samples) => {
      const values = samples.map(([value, labels = {}, suffix = '']) => {
        return { metricName: name + suffix, labels, value };
      });
      families.push({ name, help: name, type, aggregator: 'first', values });
    };
    this.#writeServer(write);
    this.#writeHealth(write);
    this.#writeStore(write);
    this.#writeRpcs(write);
    return families;
  }

  #writeServer(write: Write): void {
    const server = this.#server;
    const { role, commitIndex, appliedIndex, pendingCommands, peers } = server.replica.status();
    const { version } = server.settings;
    const cluster_version = version.split('.').slice(0, 2).join('.');
    const failures = [...server.rpcCounts.values()]
      .filter(({ rpc }) => WRITES.has(rpc.path))
      .reduce((sum, { failed }) => sum + failed, 0);
    write('gauge', 'etcd_server_has_leader', [server.hasLeader ? 1 : 0]);
    write('gauge', 'etcd_server_is_leader', [role === 'leader' ? 1 : 0]);
    write('gauge', 'etcd_server_is_learner', [server.isLearner ? 1 : 0]);
    write('gauge', 'etcd_server_id', [1, { server_id: server.memberId.toString(16) }]);
    write('gauge', 'etcd_server_version', [1, { server_version: version }]);
    write('gauge', 'etcd_cluster_version', [1, { cluster_version }]);
    write('counter', 'etcd_server_leader_changes_seen_total', [this.#leaderChanges]);
    write('gauge', 'etcd_server_proposals_committed_total', [commitIndex]);
    write('gauge', 'etcd_server_proposals_applied_total', [appliedIndex]);
    write('gauge', 'etcd_server_proposals_pending', [pendingCommands]);
    write('counter', 'etcd_server_proposals_failed_total', [failures]);
    const Local = server.memberId.toString(16);
    const records = server.replica.state.members();
    const linked = peers.map(({ id, connected }): Sample => {
      const record = records.find((each) => each.id === id);
      return [connected ? 1 : 0, { Local, Remote: record?.etcdId.toString(16) ?? String(id) }];
    });
    write('gauge', 'etcd_network_active_peers', ...linked);
  }

  #writeHealth(write: Write): void {
    const { answers, checks } = this.#server.healthCounts;
    write('counter', 'etcd_server_health_success', [answers.success]);
    write('counter', 'etcd_server_health_failures', [answers.error]);
    const last = checks.map(({ type, name, last }): Sample => {
      return [last === 'success' ? 1 : 0, { type, name }];
    });
    const times = checks.flatMap(({ type, name, times }): Sample[] =>
      Object.entries(times).map(([status, count]) => [count, { type, name, status }]),
    );
    write('gauge', 'etcd_server_healthcheck', ...last);
    write('counter', 'etcd_server_healthchecks_total', ...times);
  }

  #writeStore(write: Write): void {
    const { replica, hub } = this.#server;
    const { state } = replica;
    const used = Math.max(1, state.liveBytes);
    const total = Math.max(used, replica.status().checkpointBytes);
    write('gauge', 'etcd_mvcc_db_total_size_in_bytes', [total]);
    // The name up to etcd 3.4, which older dashboards use.
    write('gauge', 'etcd_debugging_mvcc_db_total_size_in_bytes', [total]);
    write('gauge', 'etcd_mvcc_db_total_size_in_use_in_bytes', [used]);
    write('gauge', 'etcd_server_quota_backend_bytes', [liveBytesMax(state)]);
    write('counter', 'etcd_mvcc_put_total', [hub.puts]);
    write('counter', 'etcd_mvcc_delete_total', [hub.deletes]);
    write('gauge', 'etcd_debugging_mvcc_keys_total', [state.size(ETCD)]);
    write('gauge', 'etcd_debugging_mvcc_current_revision', [state.revision]);
    write('gauge', 'etcd_debugging_mvcc_compact_revision', [state.compactedRevision(ETCD)]);
    write('gauge', 'etcd_debugging_mvcc_watch_stream_total', [this.#watchStreams()]);
    write('gauge', 'etcd_debugging_mvcc_watcher_total', [hub.size]);
    write('gauge', 'etcd_debugging_mvcc_slow_watcher_total', [hub.behind]);
    write('gauge', 'etcd_debugging_auth_revision', [this.#server.identity.revision]);
  }

  /** The number of open gRPC watch streams. */
  #watchStreams(): number {
    const count = this.#server.rpcCounts.get(api.WATCH.watch.path);
    if (count === undefined) return 0;
    return [...count.handled.values()].reduce((open, ended) => open - ended, count.started);
  }

  #writeRpcs(write: Write): void {
    const counts = [...this.#server.rpcCounts.values()];
    const labelled = counts.map((count) => ({ count, labels: labelsOf(count.rpc) }));
    const started = labelled.map(({ count, labels }): Sample => [count.started, labels]);
    const handled = labelled.flatMap(({ count, labels }) =>
      [...count.handled].map(([code, times]): Sample => {
        return [times, { ...labels, grpc_code: CODES[code] ?? 'Unknown' }];
      }),
    );
    const sum = (of: 'receivedBytes' | 'sentBytes'): number =>
      counts.reduce((bytes, count) => bytes + count[of], 0);
    const versions = [...this.#server.clientVersions.counts].flatMap(
      ([client_api_version, count]) =>
        Object.entries(count).map(([type, times]): Sample => [times, { client_api_version, type }]),
    );
    write('counter', 'etcd_server_client_requests_total', ...versions);
    write('counter', 'grpc_server_started_total', ...started);
    write('counter', 'grpc_server_handled_total', ...handled);
    write('counter', 'etcd_network_client_grpc_received_bytes_total', [sum('receivedBytes')]);
    write('counter', 'etcd_network_client_grpc_sent_bytes_total', [sum('sentBytes')]);
    const { callTimes } = this.#server;
    if (callTimes.size === 0) return;
    const timed = labelled.flatMap(({ count: { rpc }, labels }): Sample[] => {
      const times = callTimes.get(rpc.path);
      if (times === undefined) return [];
      let below = 0;
      const buckets = CALL_SECONDS.map((end, at): Sample => {
        below += times.buckets[at]!;
        return [below, { ...labels, le: end === Infinity ? '+Inf' : String(end) }, '_bucket'];
      });
      return [...buckets, [times.sumSeconds, labels, '_sum'], [below, labels, '_count']];
    });
    write('histogram', 'grpc_server_handling_seconds', ...timed);
  }
}

type Write = (type: string, name: string, ...samples: readonly Sample[]) => void;

function labelsOf({ path, kind }: Rpc<unknown, unknown>): Labels {
  const [, grpc_service = '', grpc_method = ''] = path.split('/');
  return { grpc_type: KINDS[kind], grpc_service, grpc_method };
}
