import { type ByteString, countWork, WORK } from '@lockstep/model';
import type { SessionCommand } from '../local/client-session.ts';
import type { Request, RequestParser } from '../wire/codec.ts';
import { LOGIN_LATER, WRONG_PASSWORD } from '../wire/errors.ts';
import { replyBytes } from '../wire/reply.ts';
import { type Authentication, recordDeniedLogin } from './authentication.ts';
import { Call } from './call.ts';
import { runLocal } from './held-commands.ts';
import { changesListening } from './listening.ts';
import type { OpenCalls, Parts } from './open-calls.ts';
import type { ReplyQueue } from './reply-queue.ts';
import type { RedisServer } from './server.ts';
import type { Session } from './session.ts';
import { listKeysInSlices } from './tenant-keys.ts';

/** Runs the commands that this member answers by itself. False means that one has to wait. */
export class LocalCalls {
  readonly #calls: OpenCalls;
  readonly #session: Session;
  readonly #core: RedisServer;
  readonly #parser: RequestParser;
  readonly #replies: ReplyQueue;
  readonly #auth: Authentication;

  constructor(session: Session, calls: OpenCalls, parts: Parts) {
    this.#calls = calls;
    this.#session = session;
    this.#core = parts.core;
    this.#parser = parts.parser;
    this.#replies = parts.replies;
    this.#auth = parts.auth;
  }

  run(spec: SessionCommand, request: Request, size: number): boolean {
    const session = this.#session;
    if (changesListening(spec)) return this.#listen(spec, request, size);
    if (spec.exclusive === true && this.#replies.length > 0) return false;
    if (!session.mayRun(spec.name, size)) return false;
    session.lastCommand = spec.name;
    const argv = request.argv();
    const reply = runLocal(session, spec, argv);
    // Such replies are texts and lists that were built just now.
    countWork(replyBytes(reply) + argv.length * WORK.item);
    if (reply === WRONG_PASSWORD) this.#logInAgain(spec, argv, size);
    else this.#calls.answer(spec, reply, size);
    this.#parser.limited = !session.authenticated;
    return true;
  }

  #listen(spec: SessionCommand, request: Request, size: number): boolean {
    if (!this.#calls.listening.hasRoomFor(size) || !this.#session.mayRun(spec.name, size))
      return false;
    this.#session.lastCommand = spec.name;
    this.#calls.listening.add(new Call(this.#calls.base(spec, size)), request.argv());
    return true;
  }

  /** EXEC cannot wait for the disk, so inside MULTI the reply QUEUED does. */
  prefetch(spec: SessionCommand, request: Request, size: number): boolean {
    const session = this.#session;
    if (this.#replies.length > 0 || !session.mayRun(spec.name, size)) return false;
    session.lastCommand = spec.name;
    const [argv, fetched] = [request.argv(), { ...spec }];
    const queued = session.multi.open && session.multi.hold(fetched, request);
    const call = this.#calls.block(spec, size);
    const answer = (): void => this.#calls.settle(call, queued ?? runLocal(session, fetched, argv));
    spec.prefetch!(session, argv, (local) => {
      fetched.local = local;
      this.#core.scheduler.post(() => session.flow.run(answer));
    });
    return true;
  }

  #logInAgain(spec: SessionCommand, argv: readonly ByteString[], size: number): void {
    const session = this.#session;
    const call = this.#calls.block(spec, size);
    const retry = (): void => {
      const reply = runLocal(session, spec, argv);
      if (reply === WRONG_PASSWORD) recordDeniedLogin(session, argv);
      this.#parser.limited = !session.authenticated;
      this.#calls.settle(call, reply);
    };
    this.#auth.beforeRetry({
      reached: () => session.flow.run(retry),
      // Without a read index, the password is not known to be wrong.
      failed: () => this.#calls.settle(call, LOGIN_LATER),
    });
  }

  listKeys(spec: SessionCommand, request: Request, size: number): boolean {
    if (this.#calls.logged > 0 || this.#calls.reading > 0) return false;
    this.#session.lastCommand = spec.name;
    const call = this.#calls.block(spec, size);
    listKeysInSlices(this.#session, request.argument(1), (reply) =>
      this.#calls.settle(call, reply),
    );
    return true;
  }
}
