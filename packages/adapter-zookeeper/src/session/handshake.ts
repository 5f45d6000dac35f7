import {
  type CommandSession,
  copyBytes,
  equalBytes,
  LeaseKind,
  type LockstepError,
  type Revision,
  type Timer,
} from '@lockstep/model';
import type { CommandWaiter, Flow, RenewalWaiter } from '@lockstep/replica';
import type { CommandOutcome, Lease, VoidReason } from '@lockstep/state-machine';
import type { ServerSettings } from '../local/settings.ts';
import {
  attachSessionCommand,
  closeSessionCommand,
  openSessionCommand,
  type SessionArguments,
  type SessionResult,
} from '../procedures/sessions.ts';
import {
  type ConnectRequest,
  readConnectRequest,
  writeConnectResponse,
} from '../requests/records.ts';
import { JuteError, JuteReader } from '../wire/jute.ts';
import type { ServerContext, SessionContext } from './context.ts';
import { leaseTtlOf } from './renewals.ts';
import { hasSeenUndone } from './undone-session.ts';

interface OpeningSession extends SessionContext {
  readonly server: ServerContext & {
    readonly isReadOnly: boolean;
    whenCaughtUp(zxid: Revision, session: OpeningSession, reached: () => void): void;
  };
  readonly flow: Flow;
  opened(lease: Lease, timeoutMs: number, submittedMs: number): void;
  openedReadOnly(lease: Pick<Lease, 'handle' | 'id' | 'ttlMs'>): void;
}

const PASSWORD_BYTES = 16;
const COMMAND_BYTES = 48;
const NO_PASSWORD = new Uint8Array(PASSWORD_BYTES);

/** The command that follows such a renewal finds out whether the session lives. */
const UNHEEDED: RenewalWaiter = { renewed() {}, failed() {} };

const clampTimeout = (askedMs: number, settings: ServerSettings): number =>
  Math.min(Math.max(askedMs, settings.sessionTimeoutMinMs), settings.sessionTimeoutMaxMs);

/**
 * Handles the connect request: waits until this member has the client's last zxid, opens or
 * attaches the session through the log, and replies.
 */
export class Handshake implements CommandWaiter {
  /** The session's timeout, while the handshake waits for the log. */
  pendingTimeoutMs: number | undefined;
  readonly #session: OpeningSession;
  #timeout: Timer;
  #request: ConnectRequest | undefined;
  #arguments: SessionArguments | undefined;
  /** Monotonic time of the submission. The session's timeout cannot start before it. */
  #submittedMs = 0;
  #cancelled = false;

  constructor(session: OpeningSession) {
    this.#session = session;
    this.#timeout = this.#arm(session.server.settings.handshakeTimeoutMs);
  }

  /** Time for which the scheduler held the client back does not count. */
  #arm(delayMs: number): Timer {
    const { server, client } = this.#session;
    const { heldMs } = client;
    return server.settings.clock.setTimer(delayMs, () => {
      const owedMs = client.heldMs - heldMs;
      if (owedMs >= 1) this.#timeout = this.#arm(owedMs);
      else {
        server.statistics.handshakesExpired++;
        this.#session.close();
      }
    });
  }

  cancel(): void {
    this.#cancelled = true;
    this.pendingTimeoutMs = undefined;
    this.#timeout.cancel();
  }

  begin(frame: Buffer): void {
    let request: ConnectRequest;
    try {
      request = readConnectRequest(new JuteReader(frame));
    } catch (error) {
      if (!(error instanceof JuteError)) throw error;
      this.#session.close();
      return;
    }
    // The password is a view on the frame and is needed later.
    this.#request = { ...request, password: copyBytes(request.password) };
    const { server } = this.#session;
    if (server.isReadOnly) this.#openReadOnly(this.#request);
    else server.whenCaughtUp(request.lastZxidSeen, this.#session, () => this.#submitSoon());
  }

  /**
   * Without a majority, no session can be opened or attached. A new client gets an id that lasts as
   * long as its connection, and a client with a session may read under it. A client that does not
   * allow read-only mode is disconnected and tries another member.
   */
  #openReadOnly(request: ConnectRequest): void {
    const { readOnly, lastZxidSeen, sessionId, password, timeoutMs } = request;
    const session = this.#session;
    const { state, zxid, settings } = session.server;
    const lease = this.#provenLease(request);
    const hasSeenMore = lastZxidSeen > zxid || hasSeenUndone(state, request);
    if (readOnly !== true || hasSeenMore || (sessionId !== 0n && lease === undefined)) {
      session.close();
      return;
    }
    this.cancel();
    const id = lease?.id ?? this.#drawId();
    const ttlMs = clampTimeout(timeoutMs, settings);
    session.openedReadOnly({ id, handle: lease?.handle ?? 0, ttlMs });
    this.#write(ttlMs, id, password);
    session.output.sendSoon();
  }

  #submitSoon(): void {
    const { flow, server } = this.#session;
    if (this.#cancelled) return;
    this.pendingTimeoutMs = clampTimeout(this.#request!.timeoutMs, server.settings);
    const lease = this.#ownLease();
    const estimate = { dataMs: 0, isByHolder: lease !== undefined };
    // The client is back in time, but after a failover thousands may wait before it. A renewal
    // needs no room in the log, and keeps the session until the command's turn.
    if (lease !== undefined) server.settings.replica.renew(lease.handle, UNHEEDED);
    const submit = (): void => this.#submit();
    flow.write('zookeeper session', COMMAND_BYTES, submit, () => estimate);
  }

  /** The session that the client resumes, if it has the password and may keep it. */
  #ownLease(): Lease | undefined {
    const request = this.#request!;
    const { state, barredSessions } = this.#session.server;
    const lease = this.#provenLease(request);
    if (lease === undefined) return undefined;
    return barredSessions.has(lease.handle) || hasSeenUndone(state, request) ? undefined : lease;
  }

  /** The session that the request names, if the request has its password. */
  #provenLease({ sessionId, password }: ConnectRequest): Lease | undefined {
    const lease = this.#session.server.state.leaseById(LeaseKind.ZooKeeper, sessionId);
    return lease !== undefined && equalBytes(lease.payload, password) ? lease : undefined;
  }

  #submit(): void {
    const request = this.#request;
    if (this.#cancelled || request === undefined) return;
    const { server, flow } = this.#session;
    const { settings, statistics } = server;
    // The commands take the lease's TTL, which the client never sees.
    const timeoutMs = leaseTtlOf(clampTimeout(request.timeoutMs, settings), settings.tickMs);
    this.#submittedMs = settings.clock.monotonicMs();
    if (request.sessionId === 0n) {
      if (this.#session.isUnproven && !server.awaitedLogins.add(this.#session)) {
        this.#session.closeAtLimit('awaited-logins');
        return;
      }
      const password = new Uint8Array(PASSWORD_BYTES);
      settings.random.fill(password);
      this.#arguments = { id: this.#drawId(), timeoutMs, password };
      statistics.connectionRequests++;
      flow.submit(openSessionCommand(this.#arguments), this);
    } else if (server.barredSessions.has(this.#seen(request.sessionId)?.lease ?? 0)) this.#refuse();
    else if (hasSeenUndone(server.state, request)) {
      // The result has no lease, so the client is refused once its ephemeral nodes are gone.
      flow.submit(closeSessionCommand(this.#seen(request.sessionId)!), this);
    } else {
      this.#arguments = { id: request.sessionId, timeoutMs, password: request.password };
      statistics.revalidations++;
      flow.submit(attachSessionCommand(this.#arguments, this.#seen(request.sessionId)), this);
    }
  }

  #seen(id: bigint): CommandSession | undefined {
    const lease = this.#session.server.state.leaseById(LeaseKind.ZooKeeper, id);
    return lease && { lease: lease.handle, epoch: lease.epoch };
  }

  /** A positive id with the member in its top byte, as in ZooKeeper. Apply refuses a duplicate. */
  #drawId(): bigint {
    const { replica, random } = this.#session.server.settings;
    const member = BigInt(replica.member & 0x7f);
    const high = BigInt(random.u32() & 0xffffff);
    const low = BigInt(random.u32() || 1);
    return (member << 56n) | (high << 32n) | low;
  }

  applied(outcome: CommandOutcome): void {
    const lease = outcome.kind === 'done' ? (outcome.result as SessionResult) : undefined;
    if (this.#cancelled) {
      this.#abandon(lease);
      return;
    }
    if (outcome.kind === 'void') this.#voided(outcome.reason);
    else if (lease !== undefined) this.#succeed(lease);
    else if (this.#request?.sessionId === 0n) this.#submitSoon();
    else this.#refuse();
  }

  #voided(reason: VoidReason): void {
    const session = this.#session;
    if (reason === 'session-expired') this.#refuse();
    else if (reason === 'session-moved') {
      // The client has often moved to another member. Retry later, so its disconnect is seen first.
      session.server.settings.scheduler.post(() => this.#submitSoon());
    } else session.close();
  }

  failed(_error: LockstepError): void {
    this.#session.close();
  }

  #succeed(lease: Lease): void {
    const session = this.#session;
    this.cancel();
    const { password = NO_PASSWORD } = this.#arguments ?? {};
    const timeoutMs = clampTimeout(this.#request!.timeoutMs, session.server.settings);
    this.#write(timeoutMs, lease.id, password);
    // On a lagging member, the session may have expired by the time its command is applied.
    session.output.noteReply(this.#submittedMs);
    session.output.sendSoon();
    session.opened(lease, timeoutMs, this.#submittedMs);
  }

  /** A timeout of zero means that the session has expired. It is never replaced by a new one. */
  #refuse(): void {
    this.cancel();
    const session = this.#session;
    this.#write(0, 0n, NO_PASSWORD);
    session.finish();
  }

  #write(timeoutMs: number, id: bigint, password: Uint8Array): void {
    const { frames, readOnly } = this.#session;
    // Clients that predate the field do not expect it.
    const known = this.#request?.readOnly !== undefined;
    writeConnectResponse(frames, timeoutMs, id, password, known ? readOnly : undefined);
    this.#session.countSent();
  }

  /** Closes a new session whose id the client never received, since no client can use it. */
  #abandon(lease: Lease | undefined): void {
    if (lease === undefined || this.#request?.sessionId !== 0n) return;
    this.#session.flow.submit(closeSessionCommand({ lease: lease.handle, epoch: lease.epoch }));
  }
}
