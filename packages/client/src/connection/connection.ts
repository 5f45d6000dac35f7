import type { LookupFunction } from 'node:net';
import type { ConnectOptions } from '../api.ts';
import { checkMs, checkName, checkOptions } from '../arguments.ts';
import { clock } from '../async/clock.ts';
import { Limiter } from '../async/limiter.ts';
import type { Signal } from '../async/trigger.ts';
import { settled, waitFor } from '../async/wait.ts';
import { ClientClosedError, UnknownOutcomeError, UnreachableError } from '../errors.ts';
import { LOGIN, MEMBERS, type Method, TIME_TO_LIVE, TXN } from '../etcd.ts';
import { events } from '../telemetry/events.ts';
import { AddressOrder } from './address-order.ts';
import { type Channel, Http2Channel } from './channel.ts';
import { type Endpoint, endpointsOf } from './endpoints.ts';
import {
  describe,
  type Failure,
  hadNoEffect,
  isTransient,
  needsLogin,
  refusalOf,
  SILENCE,
  status,
  wasNotProposed,
} from './failure.ts';
import { RevisionGuard } from './revision-guard.ts';
import { Session } from './session.ts';

/** Timeout of a request's first attempt, and the increase for each later attempt. */
export const ATTEMPT_MS = 2000;
/** A member that was only slow may still answer for this long after the client has moved on. */
const LINGER_MS = 3000;
const BACKOFF_MS_MAX = 250;
const CALLS_MAX = 128;

export interface CallOptions {
  readonly signal?: Signal | undefined;
  readonly timeoutMs?: number;
  /** When the caller began to wait, if that was before this call. */
  readonly since?: number;
  /** The request is not idempotent: it is sent again only if it certainly had no effect. */
  readonly once?: boolean;
  /** Called for each attempt that may have been applied, or may be applied later. */
  readonly onUnanswered?: () => void;
  /** The error for a refusal. Default: a `RefusedError` with the member's message. */
  readonly errorOf?: (failure: Failure) => Error;
}

export type Dial = (endpoint: Endpoint, lookup: LookupFunction) => Channel;

/** Sends requests to one member at a time, logs in, and moves to the next member on failure. */
export class Connection {
  readonly timeoutMs: number;
  /** The same for clients with the same endpoints. */
  readonly cluster: string;
  /** How many keys of different contenders the cluster allows on one lease, if any. */
  keysPerLease = 0;
  /** A member has answered, and no attempt has failed since. */
  isConnected = false;
  /** `establish` has succeeded. */
  isEstablished = false;
  readonly #dial: Dial;
  readonly #endpoints: readonly Endpoint[];
  readonly #orders: readonly AddressOrder[];
  readonly #user: { name: string; password: string } | undefined;
  readonly #readSecret: ConnectOptions['readSecret'];
  readonly #limiter = new Limiter(CALLS_MAX);
  readonly #revisions = new RevisionGuard();
  readonly #sessions = new Set<Session>();
  /** The last failure of each member since the last answer. */
  readonly #failures = new Map<string, string>();
  readonly #closing = new AbortController();
  #current: Promise<Session | undefined> | undefined;
  /** The result of `#current`, once it has one. */
  #ready: Session | undefined;
  /** The last session that was reported as connected. */
  #reported: Session | undefined;
  readonly #onAnswer: (() => void)[] = [];
  #endpointIndex = 0;
  #failuresInARow = 0;
  #answeredAt = 0;
  #wasRefused = false;
  #refusedSecret: string | undefined;
  /** Undefined before the login, and empty while the cluster has authentication disabled. */
  #token: string | undefined;

  constructor(options: ConnectOptions, dial: Dial = (...to) => new Http2Channel(...to)) {
    checkOptions(options, [
      'endpoints',
      'tls',
      'secret',
      'readSecret',
      'user',
      'password',
      'timeout',
      'grace',
    ]);
    const { readSecret, secret = readSecret?.(), user, password, timeout = 10_000 } = options;
    if (readSecret !== undefined && options.secret !== undefined) {
      throw new TypeError('give secret or readSecret, not both');
    }
    this.#readSecret = readSecret;
    this.timeoutMs = checkMs('timeout', timeout, 100);
    this.#endpoints = endpointsOf(options);
    this.#orders = this.#endpoints.map(() => new AddressOrder());
    this.cluster = String(this.#endpoints.map(({ address }) => address).sort());
    this.#dial = dial;
    if (secret !== undefined) {
      if (typeof secret !== 'string' || !/^lst_[\da-f]{40}$/.test(secret.trim())) {
        throw new TypeError('secret must be as `lockstep tenant add` prints it');
      }
      if ((user ?? password) !== undefined)
        throw new TypeError('give a secret or a user, not both');
      // A secret is its own token, so it needs no login.
      this.#token = secret.trim();
    }
    if (user === undefined && password === undefined) return;
    if (user === undefined || typeof password !== 'string') {
      throw new TypeError('user and password must be given together, as strings');
    }
    this.#user = { name: checkName('user', user), password };
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  /** When a member last proved that it reaches a quorum. */
  get answeredAt(): number {
    return this.#answeredAt;
  }

  /** A write that is sent now gets a higher revision. */
  get revision(): number {
    return this.#revisions.least;
  }

  get failures(): string {
    return [...this.#failures].map(([address, why]) => `${address}: ${why}`).join('; ');
  }

  async call<Request, Reply>(
    method: Method<Request, Reply>,
    request: Request,
    options: CallOptions = {},
  ): Promise<Reply> {
    const { signal, once, timeoutMs = this.timeoutMs, since = clock.now() } = options;
    const turn = this.#limiter.enter(signal);
    if (turn) await turn;
    try {
      // Time spent queued behind requests that the cluster answered does not count.
      const giveUpAt = Math.max(since, this.#answeredAt) + timeoutMs;
      const left = (): number => giveUpAt - clock.now();
      let attemptMs = Math.min(ATTEMPT_MS, this.timeoutMs / 3);
      let strangers = 0;
      while (left() > 0) {
        let session = this.#ready;
        if (session === undefined) {
          const opening = this.session();
          await settled(opening, left(), signal);
          if (left() <= 1) break;
          session = await opening;
        }
        signal?.throwIfAborted();
        if (session === undefined || session.retired.aborted) continue;
        const limitMs = once ? Math.max(left(), ATTEMPT_MS) : Math.min(left(), attemptMs);
        const { least } = this.#revisions;
        // Cancelling a write that is under way would only hide its outcome.
        const outcome = await session.call(method, request, limitMs, once ? undefined : signal);
        if ('reply' in outcome) {
          const details = this.#checkRevision(session, outcome.reply, least);
          if (details) options.onUnanswered?.();
          if (details) throw once ? new UnknownOutcomeError(details) : refusalOf({ details });
          this.answered();
          return outcome.reply;
        }
        const { failure } = outcome;
        if (!hadNoEffect(failure)) options.onUnanswered?.();
        const isLacking = method.isOptional && failure.code === status.UNIMPLEMENTED;
        const isFinal = isLacking || (!isTransient(failure) && !this.canLogInAgain(failure));
        if (!isFinal && !signal?.aborted) this.failed(session, failure);
        if (needsLogin(failure)) this.isConnected = false;
        if (once && !hadNoEffect(failure) && !needsLogin(failure)) {
          throw new UnknownOutcomeError(`${session.address}: ${describe(failure)}`);
        }
        if (isFinal) throw (options.errorOf ?? refusalOf)(failure);
        signal?.throwIfAborted();
        if (wasNotProposed(failure)) continue;
        // Endpoints that have never answered must not use up the time before all have been tried.
        if (session === this.#reported || ++strangers % this.#endpoints.length === 0) {
          attemptMs += ATTEMPT_MS;
        }
      }
      throw new UnreachableError(timeoutMs, this.failures);
    } finally {
      this.#limiter.leave();
    }
  }

  /** A linearizable request that any user may send. */
  async probe(signal?: Signal): Promise<void> {
    await this.call(TIME_TO_LIVE, { id: 0n }, { signal });
  }

  /** Finds a member, and sets `keysPerLease` before the first lock needs it. */
  async establish(signal?: Signal): Promise<void> {
    await this.probe(signal);
    if (this.#ready) await settled(this.#ready.pipeline().opened, ATTEMPT_MS, signal);
    this.isEstablished = true;
  }

  afterNextAnswer(callback: () => void): void {
    this.#onAnswer.push(callback);
  }

  /** The session to use. Undefined if the member failed during the login: ask again. */
  session(): Promise<Session | undefined> {
    if (this.isClosed) return Promise.reject(new ClientClosedError());
    this.#current ??= this.#open();
    return this.#current;
  }

  answered(): void {
    this.#answeredAt = clock.now();
    this.#failuresInARow = 0;
    this.#failures.clear();
    this.isConnected = !this.isClosed;
    while (this.#onAnswer.length > 0) this.#onAnswer.pop()!();
  }

  canLogInAgain(failure: Pick<Failure, 'details'>): boolean {
    if (!needsLogin(failure)) return false;
    if (this.#readSecret === undefined) return this.#user !== undefined;
    // After a revocation, the new secret may still arrive. At the start, one more is tried.
    return this.#answeredAt > 0 || !this.#wasRefused;
  }

  /** Retires the session, and publishes `reason`. Only the first call for a session has effect. */
  failed(session: Session, failure: Failure, reason: string = describe(failure)): void {
    if (session.retired.aborted) return;
    // A last attempt that ran out of time must not hide a cause such as a bad certificate.
    const why = describe(failure);
    if (why !== SILENCE.details || !this.#failures.has(session.address)) {
      this.#failures.set(session.address, why);
    }
    this.#failuresInARow += 1;
    this.isConnected = false;
    // A member delays its refusal, so silence may be one too.
    const mayBeRefusal = needsLogin(failure) || why === SILENCE.details;
    this.#refusedSecret = mayBeRefusal ? this.#token : undefined;
    const staysAtMember = this.canLogInAgain(failure);
    if (staysAtMember) this.#token = undefined;
    else {
      this.#orders[this.#endpointIndex]!.failed(session.channel.peer);
      this.#endpointIndex = (this.#endpointIndex + 1) % this.#endpoints.length;
    }
    if (needsLogin(failure)) this.#wasRefused = true;
    this.#current = undefined;
    this.#ready = undefined;
    session.retire();
    clock
      .setTimeout(() => {
        this.#sessions.delete(session);
        session.close();
      }, LINGER_MS)
      .unref();
    if (!staysAtMember) events.failover.publish({ endpoint: session.address, reason });
  }

  close(): void {
    this.isConnected = false;
    this.#ready = undefined;
    this.#closing.abort(new ClientClosedError());
    for (const session of this.#sessions) session.close();
  }

  async #open(): Promise<Session | undefined> {
    if (this.#failuresInARow > 0) {
      const backoffMs = Math.min(10 * 2 ** this.#failuresInARow, BACKOFF_MS_MAX);
      await waitFor(backoffMs * (0.5 + Math.random() / 2), this.#closing.signal);
    }
    // A failure below resets `#current`, so the caller must have set it by then.
    await undefined;
    this.#closing.signal.throwIfAborted();
    const endpoint = this.#endpoints[this.#endpointIndex]!;
    const channel = this.#dial(endpoint, this.#orders[this.#endpointIndex]!.lookup);
    const session = new Session(endpoint.address, channel, (keysPerLease) => {
      this.keysPerLease = keysPerLease;
    });
    this.#sessions.add(session);
    if (this.#user !== undefined && this.#token === undefined) {
      const rounds = Math.floor(this.#failuresInARow / this.#endpoints.length);
      const limitMs = ATTEMPT_MS * Math.min(2 + rounds, 5);
      const outcome = await session.call(LOGIN, this.#user, limitMs);
      if ('reply' in outcome) this.#token = outcome.reply.token;
      else if (outcome.failure.details.endsWith('authentication is not enabled')) this.#token = '';
      else {
        this.failed(session, outcome.failure);
        if (isTransient(outcome.failure)) return undefined;
        throw refusalOf(outcome.failure);
      }
    }
    try {
      this.#token = this.#readSecret?.(this.#refusedSecret).trim() ?? this.#token;
    } catch (error) {
      // The program's error may quote the secret, so its text is not published.
      const reason = 'readSecret failed';
      this.failed(session, { code: status.UNKNOWN, details: `${reason}: ${error}` }, reason);
      return undefined;
    }
    session.useToken(this.#token ?? '');
    if (!session.retired.aborted) this.#ready = session;
    void this.#askRevision(session);
    return session;
  }

  /** A stream's replies may lag, so they cannot show a drop. Renewals must not wait for this. */
  async #askRevision(session: Session): Promise<void> {
    const { least } = this.#revisions;
    if (least === 0 || session.retired.aborted) return;
    // An empty transaction needs no permission, but is a local read. So catch up first.
    const caughtUp = await session.call(MEMBERS, { linearizable: true }, this.timeoutMs);
    if (!('reply' in caughtUp) || session.retired.aborted) return;
    const outcome = await session.call(TXN, { success: [] }, this.timeoutMs);
    if ('reply' in outcome) this.#checkRevision(session, outcome.reply, least);
  }

  /** Returns why the reply cannot be used, if it cannot. */
  #checkRevision(session: Session, reply: unknown, least: number): string | undefined {
    const details = this.#revisions.objectionTo(reply, least);
    if (details !== undefined) this.failed(session, { code: status.DATA_LOSS, details });
    else if (session === this.#ready && session !== this.#reported) {
      this.#reported = session;
      events.connect.publish({ endpoint: session.address });
    }
    return details;
  }
}
