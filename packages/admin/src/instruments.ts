import type { MemberId } from '@lockstep/model';
import { RequestMeter } from '@lockstep/replica';
import { Counter, Histogram, type Registry } from 'prom-client';
import { scrapedDurations } from './scraped.ts';

/** The same buckets as in etcd. */
const DISK_BUCKETS = Array.from({ length: 14 }, (_, i) => 0.001 * 2 ** i);
const NETWORK_BUCKETS = Array.from({ length: 16 }, (_, i) => 0.0001 * 2 ** i);

/** A log write that takes longer is slow. */
export const SLOW_SYNC_MS = 250;

/** Why the last attempts to connect to a peer failed, and how many in a row did so. */
export interface ConnectionFailure {
  readonly address: string;
  readonly reason: string;
  readonly times: number;
}

/** A certificate from a trusted CA that the peer port did not accept as a member's. */
export interface CertificateRefusal {
  readonly cause: string;
  readonly remedy: string;
  /** In ms since 1970. */
  readonly at: number;
}

/** Bytes and frames exchanged with a peer, and frames that could not be sent. */
type Traffic = Record<'sent' | 'received' | 'framesSent' | 'framesReceived' | 'failed', number>;

/**
 * Disk and network measurements that must be recorded as they happen. The metrics have etcd's
 * names, so that etcd's dashboards and alerts work.
 */
export class Instruments {
  /** A peer's metric label. Replaced once the member has loaded its state. */
  labelOf: (peer: MemberId) => string = String;
  /** Also called with each measurement. */
  onLogSync: (seconds: number) => void = () => {};
  onCheckpointCommit: (seconds: number) => void = () => {};
  /** Slow log writes since the last fast one. */
  slowSyncs = 0;
  /** An entry lasts until the peer is connected again. */
  readonly connectionFailures = new Map<MemberId, ConnectionFailure>();
  lastCertificateRefusal: CertificateRefusal | undefined;
  /** By protocol. */
  readonly meters = new Map<string, RequestMeter>();
  /** Counted here, because `Histogram.observe` costs a few percent of a commit. */
  readonly #logSyncs = { buckets: new Float64Array(DISK_BUCKETS.length + 1), sumMs: 0 };
  readonly #logSync = scrapedDurations(
    'etcd_disk_wal_fsync_duration_seconds',
    'Time to write and sync a log record.',
    undefined,
    DISK_BUCKETS.map((seconds) => seconds * 1000),
    () => [['', this.#logSyncs]],
  );
  readonly #checkpointCommit = new Histogram({
    name: 'etcd_disk_backend_commit_duration_seconds',
    help: 'Time to write a batch to the checkpoint.',
    buckets: DISK_BUCKETS,
    registers: [],
  });
  readonly #roundTrip = new Histogram({
    name: 'etcd_network_peer_round_trip_time_seconds',
    help: 'Round-trip time to a peer.',
    labelNames: ['To'],
    buckets: NETWORK_BUCKETS,
    registers: [],
  });
  /** Updated for every frame, so labels are resolved only at a scrape. */
  readonly #traffic = new Map<MemberId, Traffic>();

  register(registry: Registry): void {
    registry.registerMetric(this.#logSync);
    registry.registerMetric(this.#checkpointCommit);
    registry.registerMetric(this.#roundTrip);
    this.#counter(registry, 'sent_bytes', 'To', 'sent');
    this.#counter(registry, 'sent_failures', 'To', 'failed');
    this.#counter(registry, 'received_bytes', 'From', 'received');
  }

  /** The meter that the adapter of this protocol counts its requests with. */
  meterOf(protocol: string): RequestMeter {
    const meter =
      this.meters.get(protocol) ?? new RequestMeter({ monotonicMs: () => performance.now() });
    this.meters.set(protocol, meter);
    return meter;
  }

  connectionFailed(peer: MemberId, address: string, reason: string): void {
    const last = this.connectionFailures.get(peer);
    const times = last?.reason === reason ? last.times + 1 : 1;
    this.connectionFailures.set(peer, { address, reason, times });
  }

  certificateRefused(cause: string, remedy: string): void {
    this.lastCertificateRefusal = { cause, remedy, at: Date.now() };
  }

  connected(peer: MemberId): void {
    this.connectionFailures.delete(peer);
  }

  logSynced(seconds: number): void {
    this.slowSyncs = seconds * 1000 > SLOW_SYNC_MS ? this.slowSyncs + 1 : 0;
    let bucket = 0;
    while (bucket < DISK_BUCKETS.length && seconds > DISK_BUCKETS[bucket]!) bucket++;
    this.#logSyncs.buckets[bucket]!++;
    this.#logSyncs.sumMs += seconds * 1000;
    this.onLogSync(seconds);
  }

  checkpointCommitted(seconds: number): void {
    this.#checkpointCommit.observe(seconds);
    this.onCheckpointCommit(seconds);
  }

  /** `taken` is false if the peer had no socket or its socket was full. */
  sent(peer: MemberId, bytes: number, taken: boolean): void {
    const traffic = this.#trafficOf(peer);
    if (taken) {
      traffic.sent += bytes;
      traffic.framesSent += 1;
    } else traffic.failed += 1;
  }

  received(peer: MemberId, bytes: number): void {
    const traffic = this.#trafficOf(peer);
    traffic.received += bytes;
    traffic.framesReceived += 1;
  }

  framesOf(peer: MemberId): { readonly sent: number; readonly received: number } {
    const { framesSent, framesReceived } = this.#trafficOf(peer);
    return { sent: framesSent, received: framesReceived };
  }

  roundTrip(peer: MemberId, seconds: number): void {
    this.#roundTrip.observe({ To: this.labelOf(peer) }, seconds);
  }

  #trafficOf(peer: MemberId) {
    const known = this.#traffic.get(peer);
    if (known !== undefined) return known;
    const fresh = { sent: 0, failed: 0, received: 0, framesSent: 0, framesReceived: 0 };
    this.#traffic.set(peer, fresh);
    return fresh;
  }

  #counter(
    registry: Registry,
    name: string,
    label: 'To' | 'From',
    what: 'sent' | 'failed' | 'received',
  ): void {
    const instruments = this;
    new Counter({
      name: `etcd_network_peer_${name}_total`,
      help: `Total ${name.replace('_', ' ')}, by peer.`,
      labelNames: [label],
      registers: [registry],
      collect() {
        this.reset();
        for (const [peer, traffic] of instruments.#traffic) {
          this.inc({ [label]: instruments.labelOf(peer) }, traffic[what]);
        }
      },
    });
  }
}
