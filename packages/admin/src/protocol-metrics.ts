import type { LeaseKind } from '@lockstep/model';
import {
  type Adapter,
  backgroundSink,
  type ClientCounts,
  LATENCY_BOUNDS_MS,
  type OpenAdapter,
  type Replica,
  type RequestMeter,
} from '@lockstep/replica';
import type { Metric } from 'prom-client';
import { scrapedDurations, scrapedNumbers } from './scraped.ts';

export interface MeasuredProtocol {
  readonly adapter: Pick<Adapter<never>, 'name' | 'extension' | 'countLeases'>;
  readonly meter: RequestMeter;
  /** Undefined while all its ports are closed. */
  readonly open?: OpenAdapter | undefined;
}

/** Metrics with the label `protocol`, whose values are the adapters' names. */
export function protocolMetrics(
  replica: Replica,
  protocols: readonly MeasuredProtocol[],
): Metric[] {
  const each = <T>(read: (protocol: MeasuredProtocol) => T) => {
    return () => protocols.map((one) => [one.adapter.name, read(one)] as const);
  };
  const numbers = (
    type: 'gauge' | 'counter',
    name: string,
    help: string,
    read: (protocol: MeasuredProtocol) => number,
  ): Metric => scrapedNumbers(type, name, help, 'protocol', each(read));
  const clients = (name: string, help: string, field: keyof ClientCounts): Metric =>
    numbers('gauge', name, help, ({ open }) => open?.counts?.()[field] ?? 0);
  const expiries = countExpiries(replica, protocols);
  return [
    numbers(
      'counter',
      'lockstep_requests_total',
      'Requests to this member, by protocol.',
      ({ meter }) => meter.requests,
    ),
    scrapedDurations(
      'lockstep_request_duration_seconds',
      'Time to answer a request that does not block, by protocol. Sampled under load.',
      'protocol',
      LATENCY_BOUNDS_MS,
      each(({ meter }) => meter),
    ),
    clients(
      'lockstep_connections',
      'Client connections to this member, by protocol.',
      'connections',
    ),
    clients(
      'lockstep_watches',
      'Watches and subscriptions at this member, by protocol.',
      'watches',
    ),
    clients(
      'lockstep_watches_behind',
      'Watches at this member that are catching up from history, by protocol.',
      'watchesBehind',
    ),
    numbers(
      'gauge',
      'lockstep_leases',
      'Leases and sessions in the cluster, by protocol.',
      ({ adapter }) =>
        adapter.countLeases?.(replica.state) ??
        kindsOf(adapter).reduce((sum, kind) => sum + replica.state.leaseCount(kind), 0),
    ),
    numbers(
      'counter',
      'lockstep_lease_expiries_total',
      'Leases and sessions that expired in the cluster, by protocol.',
      (protocol) => expiries.get(protocol) ?? 0,
    ),
  ];
}

const kindsOf = ({ extension }: MeasuredProtocol['adapter']): LeaseKind[] =>
  (extension.leaseKinds ?? []).map(({ kind }) => kind);

function countExpiries(
  replica: Replica,
  protocols: readonly MeasuredProtocol[],
): ReadonlyMap<MeasuredProtocol, number> {
  const owners = new Map(
    protocols.flatMap((one) => kindsOf(one.adapter).map((kind) => [kind, one])),
  );
  const counts = new Map<MeasuredProtocol, number>();
  replica.subscribe(
    backgroundSink({
      transaction({ origin, events }) {
        // Client commands never expire leases, and expiries in the log replay are not new.
        if (origin !== 0 || !replica.serving) return;
        for (const event of events) {
          if (event.kind !== 'lease-ended' || event.cause !== 'expired') continue;
          const owner = owners.get(event.lease.kind);
          if (owner !== undefined) counts.set(owner, (counts.get(owner) ?? 0) + 1);
        }
      },
    }),
  );
  return counts;
}
