import type { ByteString, Sliced } from '@lockstep/model';
import type { Extension, Lease, LockRow, StateView } from '@lockstep/state-machine';
import type { KeyStore, LeaseName } from './key-store.ts';
import type { InspectLocks } from './locks/inspector.ts';
import type { UnqueuedWaiter } from './locks/unqueued-waiters.ts';

/** Serves one protocol from a replica. Each adapter package exports one such value. */
export interface Adapter<Options> {
  readonly name: string;
  /** Its keyspaces, procedures and lease kinds. Every member needs it, even with closed ports. */
  readonly extension: Extension;
  /** It confines tenants and obeys `auth enable`. Without it, its open ports rule tenants out. */
  readonly enforcesTenants?: boolean;
  /** Its keys, for the console and `lockstep get`. The first store has the adapter's name. */
  readonly keys?: readonly KeyStore[];
  /** Names a lease of one of its kinds. Undefined leaves the lease out of listings. */
  nameLease?(lease: Lease): LeaseName | undefined;
  /** Counts its clients' leases without listing them. Defaults to all leases of its kinds. */
  countLeases?(state: StateView): number;
  /** Starts to serve clients. `Options` holds the replica, the addresses and its own settings. */
  open(options: Options, done: (error: Error | undefined, open?: OpenAdapter) => void): void;
  /**
   * The locks that its clients hold in `state`; `clusterMs` is the leader's cluster time. Listings
   * call it only if there is no `inspectLocks`, from which `inspectedLocks` derives it.
   */
  listLocks(state: StateView, clusterMs: number): LockRow[] | Sliced<LockRow[]>;
  /** Adds lock events, metrics and forced release. Without it, the admin port only lists locks. */
  readonly inspectLocks?: InspectLocks;
}

/** The current counts at one member. */
export interface ClientCounts {
  readonly connections: number;
  /** Watches or subscriptions. */
  readonly watches?: number;
  readonly watchesBehind?: number;
}

export interface OpenAdapter {
  /** Called for each scrape of the metrics. */
  counts?(): ClientCounts;
  /**
   * The locks, by their inspector's key, that this member's clients wait for outside the
   * queue, such as by a subscription. Called once a second, and read up to a limit.
   */
  awaitedLocks?(): Iterable<ByteString>;
  /** Those clients themselves, for listings and the search for deadlocks. */
  unqueuedWaiters?(): Iterable<UnqueuedWaiter>;
  /** Accepts nothing new and answers the requests in flight; a blocked client can delay `done`. */
  drain(done: () => void): void;
  /** Closes every connection at once. */
  close(done: () => void): void;
}
