import { type ByteString, LIMITS } from '@lockstep/model';
import type { OpenTransaction, SessionCommand } from '../local/client-session.ts';
import { showCommand } from '../local/monitor.ts';
import { encodeTransaction } from '../procedures/encoding.ts';
import { FULL_LIMITS } from '../state/request-limits.ts';
import type { WatchedKey } from '../state/watched-key.ts';
import type { Request, RequestParser } from '../wire/codec.ts';
import { tooLarge } from '../wire/errors.ts';
import { error, NULL_ARRAY } from '../wire/reply.ts';
import { mayRunScript, withAdminRight } from './administration.ts';
import type { Authentication } from './authentication.ts';
import { LoggedCall, NO_COMMAND, ReadBatch, ReadCall } from './call.ts';
import {
  admit,
  EXEC_ABORT,
  isErrorReply,
  onlyReads,
  RUNS_IN_MULTI,
  reject,
} from './command-checks.ts';
import { kindOf, kindOfTransaction } from './command-kind.ts';
import { encodeCommand } from './held-commands.ts';
import { HeldRun } from './held-run.ts';
import type { Cost } from './large-commands.ts';
import { LocalCalls } from './local-calls.ts';
import { mayOpenLease, type OpenCalls, type Parts } from './open-calls.ts';
import type { Preconditions } from './preconditions.ts';
import type { ReadTracking } from './read-tracking.ts';
import type { ReplyQueue } from './reply-queue.ts';
import type { RedisServer } from './server.ts';
import type { Session } from './session.ts';
import { needsSlicedKeys } from './tenant-keys.ts';
import { Wait } from './wait.ts';

/** The limit on an EXEC with the lock names that CLIENT FENCE adds. It fits a peer frame. */
const GUARDED_BYTES_MAX = 3 * FULL_LIMITS.bytes;

/**
 * Starts one connection's commands. Replies go out in request order. A read waits for a read index,
 * or goes through the log if it follows a pending write. Later requests wait for a command that may
 * block, and an `exclusive` connection command waits for all earlier replies, except those of
 * listening.ts.
 */
export class Dispatcher {
  #gathered: ReadBatch | undefined;
  /** MONITOR has shown the waiting request. */
  #isShown = false;
  readonly #calls: OpenCalls;
  readonly #local: LocalCalls;
  readonly #session: Session;
  readonly #core: RedisServer;
  readonly #parser: RequestParser;
  readonly #replies: ReplyQueue;
  readonly #auth: Authentication;
  readonly #tracking: ReadTracking;
  readonly #preconditions: Preconditions;

  constructor(session: Session, calls: OpenCalls, parts: Parts) {
    this.#calls = calls;
    this.#local = new LocalCalls(session, calls, parts);
    this.#session = session;
    this.#core = parts.core;
    this.#parser = parts.parser;
    this.#replies = parts.replies;
    this.#auth = parts.auth;
    this.#tracking = parts.tracking;
    this.#preconditions = parts.preconditions;
  }

  mayStart(): boolean {
    if (this.#session.closed || this.#replies.ending || this.#calls.blocking !== undefined)
      return false;
    return this.#replies.hasRoom && !this.#preconditions.isWaiting;
  }

  /** False if the request has to wait. It is then offered again. */
  start(request: Request): boolean {
    if (!this.#calls.pipeline.admitsNext() || !this.#start(request)) return false;
    const { failure } = this.#preconditions;
    if (failure !== undefined) this.#calls.pipeline.refused(failure);
    this.#preconditions.started();
    this.#isShown = false;
    if (this.#calls.wait?.state === 'held') this.#calls.wait = undefined;
    return true;
  }

  #start(request: Request): boolean {
    const session = this.#session;
    const size = request.sizeBytes;
    if (this.#calls.listening.delays(request) || this.#preconditions.awaitsJoining(request))
      return false;
    const unwelcome = this.#auth.useCertificate();
    if (unwelcome !== undefined) {
      this.#calls.endWith(unwelcome, size);
      return true;
    }
    if (this.#parser.limited && session.tenant !== undefined) this.#parser.limited = false;
    const spec = admit(session, request, size, this.#core.simple);
    if (typeof spec === 'string') {
      session.destroy();
      return false;
    }
    if (isErrorReply(spec)) {
      this.#calls.answer(
        NO_COMMAND,
        this.#preconditions.failure ?? reject(session, request, spec),
        size,
      );
      return true;
    }
    if (this.#preconditions.delays(spec, request)) return false;
    const { failure } = this.#preconditions;
    if (failure !== undefined) {
      this.#calls.answer(spec, failure, size);
      return true;
    }
    if (session.server.monitors.size > 0 && !this.#isShown) showCommand(session, spec, request);
    this.#isShown = true;
    if (spec.name === 'exec') return this.#exec(spec, size);
    if (spec.prefetch !== undefined) return this.#local.prefetch(spec, request, size);
    if (session.multi.open !== undefined && !RUNS_IN_MULTI.has(spec.name)) {
      this.#calls.answer(spec, session.multi.hold(spec, request), size);
      return true;
    }
    if (spec.local !== undefined) return this.#local.run(spec, request, size);
    if (spec.name === 'keys' && needsSlicedKeys(session))
      return this.#local.listKeys(spec, request, size);
    return onlyReads(session, spec, request)
      ? this.#read(spec, request, size)
      : this.#write(spec, request, size);
  }

  #read(spec: SessionCommand, request: Request, size: number): boolean {
    const session = this.#session;
    if (this.#calls.logged > 0 && !this.#maySubmit(spec, request)) return false;
    if (spec.watches) this.#calls.watching++;
    if (this.#calls.logged > 0) {
      this.#submit(spec, request, size, true);
      return true;
    }
    session.lastCommand = spec.name;
    this.#gathered ??= new ReadBatch(this.#calls);
    const call = new ReadCall(this.#calls.base(spec, size), request.argv(), session.db);
    this.#gathered.calls.push(call);
    this.#calls.reading++;
    this.#replies.push(call);
    return true;
  }

  #write(spec: SessionCommand, request: Request, size: number): boolean {
    const argv = spec.blocks && request.argv();
    const blocks = argv !== undefined && spec.blocks?.(argv);
    if (blocks && spec.waitsForJobs) {
      this.#core.waits.hasWorkers = true;
      if (this.#core.waits.withholds(spec)) return false;
    }
    if (blocks) this.#calls.wait ??= new Wait(this.#session, this.#calls, spec, argv);
    if (this.#calls.reading > 0 || !this.#maySubmit(spec, request)) return false;
    const call = this.#submit(spec, request, size, false, argv);
    const { wait } = this.#calls;
    if (wait === undefined) return true;
    wait.state = 'submitted';
    wait.call = this.#calls.blocking = call;
    call.wait = wait;
    call.submittedMs = wait.sinceMs;
    return true;
  }

  /** A large command is only encoded now. It asks for room when it is sent. */
  #maySubmit(spec: SessionCommand, request: Request): boolean {
    const { sizeBytes } = request;
    if (this.#isLarge(spec, sizeBytes)) return this.#session.mayRun('redis large', sizeBytes);
    const estimate = this.#calls.estimates.ofRequest(spec, request);
    return this.#session.maySubmit(kindOf(spec, request), sizeBytes, estimate);
  }

  #maySubmitAll(spec: SessionCommand, transaction: OpenTransaction): boolean {
    const { sizeBytes, held } = transaction;
    if (this.#isLarge(spec, sizeBytes)) return this.#session.mayRun('redis large', sizeBytes);
    const estimate = this.#calls.estimates.ofCommands(held, this.#session.db);
    return this.#session.maySubmit(kindOfTransaction(transaction), sizeBytes, estimate);
  }

  #submit(
    spec: SessionCommand,
    request: Request,
    size: number,
    readOnly: boolean,
    words?: ByteString[],
  ): LoggedCall {
    const session = this.#session;
    session.lastCommand = spec.name;
    const base = this.#calls.base(spec, size);
    const again = spec.completed !== undefined || spec.blocks !== undefined || base.tracked;
    const argv = again ? (words ?? request.argv()) : undefined;
    const call = new LoggedCall(this.#calls, base, session.db, argv);
    const identity = base.tracked ? this.#tracking.identity : session.identity;
    const sender = mayRunScript(spec) ? withAdminRight(session, identity) : identity;
    const command = encodeCommand(session, sender, this.#core.encoder, readOnly, spec, request);
    if (!readOnly) this.#calls.pipeline.wrote(call);
    if (!this.#isLarge(spec, size)) this.#enter(call, command);
    else {
      // The request does not stay valid for as long as the parts take.
      const { dataMs, possibleMs } = this.#calls.estimates.ofRequest(spec, request);
      this.#enter(call, command, { kind: kindOf(spec, request), estimate: { dataMs, possibleMs } });
    }
    return call;
  }

  /** A request of this size leaves its connection no room, so no later one overtakes its parts. */
  #isLarge(spec: SessionCommand, sizeBytes: number): boolean {
    return sizeBytes >= LIMITS.connectionBytesInFlightMax && spec.blocks === undefined;
  }

  /** `large` describes to the scheduler a command that may have to go in parts. */
  #enter(call: LoggedCall, command: Uint8Array, large?: Cost): void {
    this.#calls.logged++;
    this.#replies.push(call);
    call.command = command;
    call.arrival = this.#session.flow.client.input.before(this.#parser.buffered);
    if (call.argv !== undefined || mayOpenLease(call))
      call.submittedMs = this.#session.server.clock.monotonicMs();
    const { flow } = this.#session;
    if (large === undefined) call.sequence = flow.submit(command, call);
    else this.#core.largeCommands.add({ flow, call, ...large });
    // A refusal is reported later, and no request may start before that.
    if (large === undefined && call.sequence === 0) this.#calls.blocking = call;
  }

  #exec(spec: SessionCommand, size: number): boolean {
    const session = this.#session;
    // EXEC carries what WATCH saw, and a write waits for the reads before it.
    if (this.#calls.reading > 0 || this.#calls.watching > 0) return false;
    const { open: transaction, watched, dirty, hasData, runsAlone } = session.multi;
    if (runsAlone && this.#replies.length > 0) return false;
    session.lastCommand = spec.name;
    if (transaction === undefined) {
      this.#calls.answer(spec, error('ERR EXEC without MULTI'), size);
      return true;
    }
    const isLogged = hasData && !transaction.failed && !dirty;
    if (isLogged && !this.#maySubmitAll(spec, transaction)) return false;
    session.multi.discard();
    if (transaction.failed) this.#calls.answer(spec, error(EXEC_ABORT), size);
    else if (dirty) this.#calls.answer(spec, NULL_ARRAY, size);
    else if (hasData) this.#submitTransaction(spec, transaction, watched);
    else this.#calls.answer(spec, new HeldRun(session, transaction.held).finish([]), size);
    return true;
  }

  #submitTransaction(
    spec: SessionCommand,
    transaction: OpenTransaction,
    watched: readonly WatchedKey[],
  ): void {
    const session = this.#session;
    const { held, posted, sizeBytes } = transaction;
    const run = new HeldRun(session, held);
    const size = sizeBytes + run.guardBytes;
    if (size > GUARDED_BYTES_MAX) {
      this.#calls.answer(spec, tooLarge(size, GUARDED_BYTES_MAX), 0);
      return;
    }
    const call = new LoggedCall(
      this.#calls,
      this.#calls.base(spec, size),
      session.db,
      undefined,
      run,
    );
    // Later requests must wait for the changes that EXEC makes to the connection.
    if (run.hasOwn) this.#calls.blocking = call;
    const { client, commands, steps } = run;
    const args = { client, watched, posted, commands, turns: steps };
    const command = encodeTransaction(this.#core.encoder, session.principal, args);
    this.#calls.pipeline.wrote(call);
    if (!this.#isLarge(spec, size)) this.#enter(call, command);
    else {
      const estimate = this.#calls.estimates.ofCommands(held, session.db);
      this.#enter(call, command, { kind: kindOfTransaction(transaction), estimate });
    }
  }

  sendReads(): void {
    const batch = this.#gathered;
    if (batch === undefined) return;
    this.#gathered = undefined;
    this.#session.server.replica.readIndex(batch);
  }
}
