// As in Redis, a connection can lose the end of what it has sent, but nothing in the middle.
//
// Suppose that a producer sends `SET payload …` and `RPUSH jobs 1`, and the cluster has no quorum.
// If the `SET` failed and the `RPUSH` were applied, a job would lack its payload. So:
//
// - The commands that are already submitted time out together, by the replica's timeouts.ts.
// - No request starts that the client may have sent before it got that error. The connection ends
//   instead. A client that has sent everything at once and waits keeps its connection. So after
//   a freeze the error is withheld until the socket is read, or a retry would seem as old as that.
// - Before the connection ends, each of those requests gets the same error. ioredis and Lettuce
//   resend whatever has no reply, and Cluster clients repeat whatever got CLUSTERDOWN.
// - A command that others follow is not undone just because it takes a lock. The model's
//   late/rules.ts has that rule.
import {
  ARRIVAL_RESOLUTION_MS,
  type Arrival,
  BACKLOG_MS_MAX,
  type ErrorCode,
  POLL_MS,
  probe,
} from '@lockstep/model';
import type { ClientSession } from '../local/client-session.ts';
import type { RequestParser } from '../wire/codec.ts';
import { OUTCOME_UNKNOWN } from '../wire/errors.ts';
import type { Reply } from '../wire/reply.ts';
import type { Call, LoggedCall } from './call.ts';

/** The failures that say nothing about the command, so the next one might succeed. */
const LOSSES: ReadonlySet<ErrorCode> = new Set([
  'NO_LEADER',
  'UNKNOWN_OUTCOME',
  'NOT_READY',
  'OVERLOADED',
]);

export const isLoss = (code: ErrorCode): boolean => LOSSES.has(code);

const predates = (arrival: Arrival | undefined, ms: number): boolean =>
  arrival !== undefined && arrival.earliestMs + ARRIVAL_RESOLUTION_MS < ms;

interface Connection extends Pick<ClientSession, 'server' | 'flow' | 'activeMs' | 'closed'> {
  readonly hasUnstarted: boolean;
  readonly isSendingParts: boolean;
  drained(): void;
  endAfterLoss(error: Reply): void;
}

export class Pipeline {
  readonly #connection: Connection;
  readonly #parser: RequestParser;
  /** The newest write, until it has an outcome. */
  #lastWrite: LoggedCall | undefined;
  /** The last lost request, until one starts that has arrived since. */
  #loss: { readonly ms: number; readonly error: Reply } | undefined;
  /** The client has not got the error yet. */
  #isWithholding = false;

  constructor(connection: Connection, parser: RequestParser) {
    this.#connection = connection;
    this.#parser = parser;
  }

  /** False if the next request must not start. The connection then ends. */
  admitsNext(): boolean {
    if (this.#loss === undefined) return true;
    // After a freeze, it may have waited in the socket while the earlier one timed out.
    const arrival = this.#connection.flow.client.input.before(this.#parser.buffered);
    if (this.#isWithholding || predates(arrival, this.#loss.ms)) {
      this.#end();
      return false;
    }
    this.#loss = undefined;
    return true;
  }

  wrote(call: LoggedCall): void {
    const last = this.#lastWrite;
    this.#lastWrite = call;
    if (last === undefined || last.reply !== undefined) return;
    last.isFollowed = true;
  }

  ended(call: Call): void {
    if (call === this.#lastWrite) this.#lastWrite = undefined;
  }

  /** The cluster has failed a request before it started. */
  refused(error: Reply): void {
    this.#loss = { ms: this.#connection.server.clock.monotonicMs(), error: this.errorFor(error) };
  }

  /** A lost command must not seem safe to repeat if the one before it is not. */
  errorFor(error: Reply): Reply {
    return this.#loss?.error === OUTCOME_UNKNOWN ? OUTCOME_UNKNOWN : error;
  }

  /** Call it before a lost command gets its error reply. Later replies wait behind that one. */
  withholdAfterFreeze(call: Call): void {
    if (this.#isWithholding || !this.#readsBacklog) return;
    this.#isWithholding = call.isWithheld = true;
    const { clock } = this.#connection.server;
    const untilMs = clock.monotonicMs() + BACKLOG_MS_MAX;
    const poll = (): void => {
      if (this.#readsBacklog && clock.monotonicMs() < untilMs) clock.setTimer(POLL_MS, poll);
      else {
        this.#isWithholding = call.isWithheld = false;
        if (this.#connection.closed) return;
        this.lost(call);
        this.#connection.drained();
      }
    };
    clock.setTimer(POLL_MS, poll);
  }

  get #readsBacklog(): boolean {
    const { flow, server } = this.#connection;
    const nowMs = server.clock.monotonicMs();
    return predates(flow.client.input.now(), nowMs);
  }

  /** The cluster has failed a command. Call this once the command has its error reply. */
  lost(call: Call): void {
    const connection = this.#connection;
    this.refused(call.reply!);
    // A client that has gone on sending may have further requests in the network.
    const hasSentMore = connection.hasUnstarted || connection.activeMs > call.startedMs;
    if (hasSentMore || connection.isSendingParts) this.#end();
  }

  #end(): void {
    probe('connection ends after a lost command');
    this.#connection.endAfterLoss(this.#loss!.error);
  }
}
