import type { Timer } from '@lockstep/model';
import type { QuorumLoss } from '@lockstep/replica';
import type { ServerSettings } from '../local/settings.ts';

interface PausedSession {
  readonly timeoutMs: number;
  /** The timeout of the session that it is opening or resuming. */
  readonly pendingTimeoutMs: number | undefined;
  readonly isOpen: boolean;
  readonly readOnly: boolean;
  resume(): void;
  close(): void;
}

interface OutageOwner {
  readonly settings: ServerSettings;
  readonly quorumLoss: QuorumLoss;
  readonly inService: boolean;
  readonly connections: Iterable<PausedSession>;
}

/** The fraction of its session timeout for which a connection waits for the majority to return. */
const PATIENCE = 1 / 6;
const LOOK_MS = 100;
const SESSIONS_PER_ROUND = 250;

/**
 * Pauses connections while the member has no majority, so that no client is led to believe that it
 * still holds a lock. Most outages are short: often the member itself stalled for a second. Closing
 * all connections at once would send thousands of clients to the other members and stall those too.
 */
export class Outage {
  readonly #server: OutageOwner;
  #timer: Timer | undefined;

  constructor(server: OutageOwner) {
    this.#server = server;
  }

  /** Reading this also starts or ends the outage, if the member's state has changed. */
  get isOn(): boolean {
    if (this.#server.inService) {
      if (this.#timer !== undefined) this.#end();
      return false;
    }
    if (this.#timer === undefined) this.#arm();
    return true;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #arm(): void {
    this.#timer = this.#server.settings.clock.setTimer(LOOK_MS, () => {
      if (!this.isOn) return;
      this.#closeImpatient(this.#server.quorumLoss.ms);
      this.#arm();
    });
  }

  #closeImpatient(passedMs: number): void {
    for (const session of this.#server.connections) {
      const timeoutMs = isHeld(session) ? session.timeoutMs : session.pendingTimeoutMs;
      if (timeoutMs !== undefined && passedMs >= timeoutMs * PATIENCE) session.close();
    }
  }

  #end(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#goOn([...this.#server.connections].filter(isHeld));
  }

  /** Resumes sessions in batches, so that their queued requests do not all run in one iteration. */
  #goOn(sessions: PausedSession[]): void {
    for (const session of sessions.splice(-SESSIONS_PER_ROUND)) session.resume();
    if (sessions.length > 0) this.#server.settings.scheduler.post(() => this.#goOn(sessions));
  }
}

const isHeld = ({ isOpen, readOnly }: PausedSession): boolean => isOpen && !readOnly;
