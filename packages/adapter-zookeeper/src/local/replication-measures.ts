import { LeaseKind } from '@lockstep/model';
import type { ReplicaObserver } from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';
import { ZOOKEEPER_KEYSPACE } from '../state/tree.ts';
import { Distribution } from './distribution.ts';

/**
 * The replica's measurements under ZooKeeper's metric names. Where ZooKeeper counts transactions,
 * this counts log entries. An entry holds the commands of one iteration, from all protocols.
 */
export class ReplicationMeasures implements ReplicaObserver {
  readonly counters = {
    snap_count: 0,
    diff_count: 0,
    outstanding_changes_queued: 0,
    outstanding_changes_removed: 0,
    sync_processor_request_queued: 0,
    request_commit_queued: 0,
    learner_proposal_received_count: 0,
    learner_commit_received_count: 0,
  };
  /** These also report quantiles above the median. */
  readonly latencies = {
    proposal_latency: new Distribution(),
    quorum_ack_latency: new Distribution(),
    propagation_latency: new Distribution(),
    jvm_pause_time_ms: new Distribution(),
  };
  readonly summaries = {
    prep_process_time: new Distribution(),
    sync_process_time: new Distribution(),
    sync_processor_batch_size: new Distribution(),
    commit_process_time: new Distribution(),
    follower_sync_time: new Distribution(),
    observer_sync_time: new Distribution(),
  };
  /** The last durable checkpoint's zxid and time in seconds; undefined before the first one. */
  lastSnapshot: { readonly zxid: number; readonly timestamp: number } | undefined;
  #cutZxid = 0;

  proposed(entries: number, ms: number): void {
    this.counters.outstanding_changes_queued += entries;
    this.counters.sync_processor_request_queued += entries;
    this.summaries.prep_process_time.add(Math.round(ms));
  }

  settled(entries: number, ms: number | undefined): void {
    this.counters.outstanding_changes_removed += entries;
    if (ms !== undefined) this.latencies.quorum_ack_latency.add(Math.round(ms));
  }

  received(entries: number, ageMs: number): void {
    this.counters.learner_proposal_received_count += entries;
    this.counters.sync_processor_request_queued += entries;
    this.latencies.proposal_latency.add(Math.round(ageMs));
  }

  logged(entries: number, ms: number): void {
    this.summaries.sync_processor_batch_size.add(entries);
    this.summaries.sync_process_time.add(Math.round(ms));
  }

  committed(entries: number, leads: boolean): void {
    this.counters.request_commit_queued += entries;
    if (!leads) this.counters.learner_commit_received_count += entries;
  }

  applied(ms: number, ageMs: number): void {
    this.summaries.commit_process_time.add(Math.round(ms));
    this.latencies.propagation_latency.add(Math.round(ageMs));
  }

  fed(by: 'state' | 'log'): void {
    this.counters[by === 'state' ? 'snap_count' : 'diff_count']++;
  }

  caughtUp(ms: number, votes: boolean): void {
    this.summaries[votes ? 'follower_sync_time' : 'observer_sync_time'].add(Math.round(ms));
  }

  paused(ms: number): void {
    this.latencies.jvm_pause_time_ms.add(Math.round(ms));
  }

  checkpointCut(state: StateView): void {
    this.#cutZxid = state.lastRevision(ZOOKEEPER_KEYSPACE, LeaseKind.ZooKeeper);
  }

  checkpointDurable(wallMs: number): void {
    this.lastSnapshot = { zxid: this.#cutZxid, timestamp: Math.floor(wallMs / 1000) };
  }
}
