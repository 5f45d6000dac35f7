import type { ApiRoute, ClusterMonitor, Instruments, LockHistory, Metrics } from '@lockstep/admin';
import type { Audit, ClusterAccess, IsProtected, StartGate } from '@lockstep/listener';
import type {
  Adapter,
  MemberReplica,
  OpenAdapter,
  ReplicaObserver,
  RequestMeter,
} from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';
import type { Logger } from 'pino';
import { adapterScheduler, nodeClock, nodeRandom } from '../member/node-ports.ts';
import type { Closable } from '../member/shutdown.ts';
import type { SettingsLog } from '../settings/secret-file.ts';
import type { Security } from '../settings/security.ts';
import type { Settings } from '../settings/settings.ts';
import type { ZooCfg } from '../settings/zoo-cfg.ts';
import type { Port } from './port.ts';

/** How one adapter becomes part of a member: its flags, ports and background work. */
export interface Registration {
  readonly adapter: Omit<Adapter<never>, 'open'>;
  /** Includes the closed ports. */
  ports(settings: Settings): Port[];
  /** Whether its clients must authenticate now. Defaults to false. There is no state at first. */
  requiresAuthentication?(settings: Settings, state?: StateView, zoo?: ZooCfg): boolean;
  /** Whether a client without a password still has some rights, in spite of a login. */
  admitsGuests?(settings: Settings, state: StateView): boolean;
  /** Whether some of its keys are closed to some of its clients. Defaults to false. */
  hasAcls?(state: StateView, zoo?: ZooCfg): boolean;
  /** The setting that its ports still need to serve other machines without a login. */
  remoteNeeds?(settings: Settings): string | undefined;
  /** Whether members send its clients to the leader. Defaults to false. */
  followsLeader?(settings: Settings): boolean;
  /** The adapter's routes on the admin port. */
  routes?(member: MemberContext): ApiRoute[];
  /**
   * Called once, before the member opens its data, and by `lockstep config`. It reads the adapter's
   * files and throws INVALID_OPTION, but opens no port.
   */
  prepare(start: StartContext): PreparedAdapter;
}

export interface StartContext {
  readonly settings: Settings;
  readonly instruments: Instruments;
  /** Count each request with it. Metrics and the console show it under the adapter's name. */
  readonly meter: RequestMeter;
  readonly zoo: ZooCfg | undefined;
  readonly log: SettingsLog;
}

export interface PreparedAdapter {
  /** Receives the replica's measurements. The replica takes one observer. */
  readonly observer?: ReplicaObserver;
  /** Resolves to undefined when all its ports are closed. */
  open(member: MemberContext): Promise<OpenAdapter | undefined>;
  /** Starts the work that runs whether or not a port is open. */
  startBackground?(member: MemberContext): Closable;
}

/** A member whose replica is open. */
export interface MemberContext {
  readonly settings: Settings;
  readonly zoo?: ZooCfg | undefined;
  readonly security: Security;
  /** All its adapters, also those whose ports are closed. */
  readonly protocols: readonly Registration['adapter'][];
  readonly replica: MemberReplica;
  readonly metrics: Metrics;
  readonly monitor: ClusterMonitor;
  readonly history: LockHistory;
  readonly log: Logger;
  /** Pass it to `mayAdminister` before any request that affects the whole cluster. */
  readonly isProtected: IsProtected;
  readonly access: () => ClusterAccess;
  /** Call it after each request that changed the whole cluster or broke another client's lock. */
  readonly audit: Audit;
  /** Opens when the member has caught up. Until then, send clients to the other members. */
  readonly startGate: StartGate;
  /** How long the replica took to load its data. */
  readonly loadMs: number;
}

export const ADAPTER_PORTS = { clock: nodeClock, random: nodeRandom, scheduler: adapterScheduler };

export function openWith<Options>(
  adapter: Adapter<Options>,
  options: Options,
): Promise<OpenAdapter> {
  return new Promise((resolve, reject) => {
    adapter.open(options, (error, open) => (open === undefined ? reject(error) : resolve(open)));
  });
}
