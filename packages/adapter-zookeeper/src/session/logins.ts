import { LIMITS } from '@lockstep/model';
import type { SaslExchange } from '../local/sasl.ts';
import type { Request } from '../requests/codec.ts';
import type { ConnectionIdentities, Proof } from '../requests/connection-identities.ts';
import { ErrorCode } from '../wire/errors.ts';
import type { Access, TenantLogin } from './access.ts';
import type { SessionContext } from './context.ts';
import type { RequestHead } from './request-queue.ts';

/** Limit on the requests that wait for a login. */
const EARLY_BYTES_MAX = 1024 * 1024;

type Admit = (head: RequestHead, request: Request) => void;

/** Answers a connection's logins, and holds back the requests that must wait for one. */
export class Logins {
  readonly #session: SessionContext;
  readonly #access: Access;
  readonly #identities: ConnectionIdentities;
  readonly #admit: Admit;
  /** A login that is checked elsewhere. Once it has a result, this is the step that answers it. */
  #login: 'waiting' | (() => void) | undefined;
  #exchange: SaslExchange | undefined;
  /** Some clients restore their watches before they log in again. Those requests wait here. */
  readonly #early: [RequestHead, Request][] = [];
  #earlyBytes = 0;
  /** Monotonic time by which a client that must log in has to do so, or lose its session. */
  dueAtMs: number = Number.POSITIVE_INFINITY;

  constructor(
    session: SessionContext,
    access: Access,
    identities: ConnectionIdentities,
    admit: Admit,
  ) {
    this.#session = session;
    this.#access = access;
    this.#identities = identities;
    this.#admit = admit;
  }

  /** No request is read until the login is answered. */
  get isUnderWay(): boolean {
    return this.#login !== undefined;
  }

  get hasWork(): boolean {
    return this.#early.length > 0 || typeof this.#login === 'function';
  }

  /** Answers the login that was under way. False if none has a result. */
  answer(): boolean {
    if (typeof this.#login !== 'function') return false;
    this.#login();
    return true;
  }

  /** Admits one request that has waited for the login. False if none may start. */
  admitEarly(): boolean {
    if (this.#early.length === 0 || this.#access.mustLogIn) return false;
    this.#admit(...this.#early.shift()!);
    return true;
  }

  /** Every request passes here, and is admitted unless it is a login or must wait for one. */
  accept(head: RequestHead, request: Request): void {
    const session = this.#session;
    if (this.#hasMissedLogin(request, head.arrivedMs)) {
      if (session.lease !== 0) session.server.barredSessions.add(session.lease);
      session.close();
    } else if (request.kind === 'auth' || request.kind === 'sasl') {
      this.#authenticate(head.xid, request);
    } else if (request.kind === 'setWatches' && this.#access.mustLogIn) {
      this.#early.push([head, request]);
      this.#earlyBytes += head.bytes;
      const isFull = this.#early.length > LIMITS.connectionRequestsInFlightMax;
      if (isFull || this.#earlyBytes > EARLY_BYTES_MAX) session.closeAtLimit('open-requests');
    } else {
      // No login came first, so the waiting requests are refused before this one is answered.
      if (this.#early.length > 0 && request.kind !== 'ping') {
        for (const early of this.#early.splice(0)) this.#admit(...early);
      }
      this.#admit(head, request);
    }
  }

  /** Sends a reply without a body outside the request order, and closes on an error. */
  reply(xid: number, error: number): void {
    this.#session.frames.begin().int(xid).long(0).int(error).end();
    this.#replied(error);
  }

  /** Pings need no login, so such a client would otherwise keep its session for ever. */
  #hasMissedLogin(request: Request, nowMs: number): boolean {
    if (nowMs < this.dueAtMs || !this.#access.mustLogIn) return false;
    return this.#access.loginOf(request) === undefined;
  }

  #authenticate(xid: number, request: Proof): void {
    const session = this.#session;
    const login = this.#access.loginOf(request);
    const { newSaslExchange } = session.server.settings.authentication;
    if (login !== undefined) this.#logIn(xid, login);
    else if (request.kind === 'sasl' && newSaslExchange !== undefined) {
      this.#exchange ??= newSaslExchange();
      this.#passToken(xid, request.token, this.#exchange);
    } else this.#answered(this.#identities.answer(session.frames, xid, request));
  }

  #answered(error: number): void {
    const session = this.#session;
    this.#replied(error);
    this.#access.noteIdentities();
    if (!session.isUnproven) session.server.awaitedLogins.loggedIn(session);
  }

  #passToken(xid: number, token: Uint8Array, exchange: SaslExchange): void {
    const session = this.#session;
    this.#login = 'waiting';
    exchange(token, (step) => {
      this.#login = () => {
        this.#login = undefined;
        if ('failure' in step && step.isTemporary === true) {
          // A client gives up for good after AuthFailed, but reconnects after a lost connection.
          this.#identities.report('SASL login', step.failure);
          session.close();
        } else this.#answered(this.#identities.answerSasl(session.frames, xid, step));
      };
      session.resume();
    });
  }

  #logIn(xid: number, login: TenantLogin): void {
    const session = this.#session;
    this.#login = 'waiting';
    this.#access.verify(login, (principal) => {
      this.#login = () => {
        this.#login = undefined;
        const error = this.#access.logIn(login, principal) ? ErrorCode.Ok : ErrorCode.AuthFailed;
        if (error === ErrorCode.Ok) session.server.awaitedLogins.loggedIn(session);
        this.reply(xid, error);
      };
      session.resume();
    });
  }

  #replied(error: number): void {
    const session = this.#session;
    session.countSent();
    session.output.noteReply(session.heardAtMs);
    session.output.sendSoon();
    if (error === ErrorCode.Ok) return;
    session.server.statistics.authFailures++;
    session.finish();
  }
}
