import type { ByteString } from '@lockstep/model';
import type { ClientSession, SessionCommand } from '../local/client-session.ts';
import { remembersReads, type TrackingMode } from '../local/tracking.ts';
import type { ExecutionOptions } from '../procedures/execution.ts';
import { declaredReads, TrackedExecution } from '../procedures/tracked-execution.ts';
import type { ClientIdentity } from '../state/command.ts';
import type { LoggedCall } from './call.ts';

/** CLIENT TRACKING of one connection: decides which reads enter the member's tracking table. */
export class ReadTracking {
  mode: TrackingMode | undefined;
  /** CLIENT CACHING, for the next command only. */
  caching: boolean | undefined;
  readonly #session: ClientSession;

  constructor(session: ClientSession) {
    this.#session = session;
  }

  set(mode: TrackingMode | undefined): void {
    const { tracking } = this.#session.server;
    this.mode = mode;
    if (mode === undefined) this.caching = undefined;
    tracking.changedMode(this.#session);
  }

  /**
   * Whether to track the command's reads. Uses up CLIENT CACHING, except for a CLIENT command or a
   * command queued in MULTI.
   */
  takeCaching({ name }: SessionCommand): boolean {
    if (this.mode === undefined || this.#session.multi.open !== undefined) return false;
    if (name.startsWith('client|')) return false;
    const tracked = remembersReads(this.#session);
    this.caching = undefined;
    return tracked;
  }

  /** The client's identity in a tracked command of the log. */
  get identity(): ClientIdentity {
    return { ...this.#session.identity, tracked: true };
  }

  execution(options: ExecutionOptions): TrackedExecution {
    return new TrackedExecution(options, (keys) => this.#remember(keys));
  }

  /** Tracks the keys that a logged command declares, unless apply reports its actual reads. */
  applied({ spec, argv }: LoggedCall): void {
    if (argv === undefined || spec.identified === true) return;
    this.#remember(declaredReads(this.#session.server.replica.state, spec, argv));
  }

  #remember(keys: readonly ByteString[]): void {
    if (!this.#session.closed) this.#session.server.tracking.remember(this.#session, keys);
  }
}
