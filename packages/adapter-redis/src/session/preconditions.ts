import { encodeReleaseWaiter } from '@lockstep/state-machine';
import type { ClientSession, SessionCommand } from '../local/client-session.ts';
import { maySee } from '../local/session-options.ts';
import type { Request } from '../wire/codec.ts';
import { replyOf } from '../wire/errors.ts';
import type { Reply } from '../wire/reply.ts';
import type { Multi } from './multi.ts';
import type { RedisServer } from './server.ts';

/** Commands that a member answers before it has joined its cluster. */
const PROBES = /^(?:ping|info|quit)$/i;

interface WaitingSession extends ClientSession {
  readonly multi: Multi;
  maySubmit(kind: string, bytes: number): boolean;
}

/**
 * What a connection's next request waits for before it starts. After a method returns true, the
 * session tries the request again at `resume`, or when the log has room.
 */
export class Preconditions {
  isWaiting = false;
  /** The request's reply, if its read index failed. */
  failure: Reply | undefined;
  #hasWaited = false;
  readonly #session: WaitingSession;
  readonly #core: RedisServer;

  constructor(session: WaitingSession, core: RedisServer) {
    this.#session = session;
    this.#core = core;
  }

  started(): void {
    this.#hasWaited = false;
    this.failure = undefined;
  }

  /** A new member's empty state has no users and an old feature level: it cannot judge requests. */
  awaitsJoining(request: Request): boolean {
    const { replica } = this.#core.context;
    if (replica.joined || this.#hasWaited) return false;
    if (PROBES.test(request.argument(0))) return false;
    this.#awaitReadIndex();
    return true;
  }

  #awaitReadIndex(): void {
    this.isWaiting = true;
    this.#core.context.replica.readIndex({
      reached: () => this.#afterWaiting(),
      failed: (failure) => {
        const reply = replyOf(failure);
        if (reply === undefined) this.#session.destroy();
        else this.#afterWaiting(reply);
      },
    });
  }

  /** The conditions of an admitted command. */
  delays(spec: SessionCommand, request: Request): boolean {
    if (this.#isPaused(spec, request)) return true;
    if (spec.name === 'exec' && this.#awaitsWatchedKeys()) return true;
    if (spec.name === 'client|unblock') return this.#awaitsBlocking(request);
    const mayAsk = spec.name === 'exec' || spec.seesSubscribers !== undefined;
    return mayAsk && this.#awaitsSubscribers(spec);
  }

  #afterWaiting(failure?: Reply): void {
    this.#hasWaited = true;
    this.failure = failure;
    this.#session.resume();
  }

  #isPaused(spec: SessionCommand, request: Request): boolean {
    const { pause, replica } = this.#core.context;
    if (!pause.isOn) return false;
    const held = spec.name === 'exec' ? this.#session.multi.open?.held : undefined;
    if (!pause.stops(replica.state, held ?? [{ spec, argv: request.argv() }])) return false;
    this.isWaiting = true;
    pause.waiting.add(this.#session);
    return true;
  }

  #awaitsWatchedKeys(): boolean {
    const session = this.#session;
    if (session.pending > 0 || !session.multi.mustCatchUp) return false;
    if (!session.maySubmit('watch absent', session.multi.watchedBytes)) return true;
    this.isWaiting = true;
    session.multi.catchUp(() => session.resume());
    return this.isWaiting;
  }

  /** CLIENT UNBLOCK waits until the log has queued or answered the command that it is to end. */
  #awaitsBlocking(request: Request): boolean {
    const session = this.#session;
    const other = this.#core.context.sessions.get(Number(request.argument(2)));
    if (this.#hasWaited || !maySee(session, other) || other.wait?.hasQueued !== false) return false;
    // This changes nothing, and is applied after all earlier commands of this member.
    const marker = encodeReleaseWaiter(0);
    if (!session.maySubmit('redis unblock', marker.length)) return true;
    this.isWaiting = true;
    const done = (): void => this.#afterWaiting();
    session.flow.submit(marker, { applied: done, failed: done });
    return true;
  }

  /** Delays a reply about subscribers until this member has every confirmed subscription. */
  #awaitsSubscribers(spec: SessionCommand): boolean {
    const { open } = this.#session.multi;
    if (this.#hasWaited || (open !== undefined && spec.name !== 'exec')) return false;
    const { announcer, context } = this.#core;
    const wants = (open?.held ?? [{ spec }]).map((one) => one.spec.seesSubscribers);
    const isNeeded = wants.includes('always');
    const isPossible = context.replica.inContact;
    if (!isNeeded && !(isPossible && wants.includes('if-possible'))) return false;
    this.isWaiting = true;
    announcer.whenCurrent({
      reached: () => this.#afterWaiting(),
      failed: (failure) => {
        const reply = replyOf(failure);
        if (!isNeeded) this.#afterWaiting();
        else if (reply === undefined || open !== undefined) this.#session.destroy();
        else this.#afterWaiting(reply);
      },
    });
    return true;
  }
}
