// The commands that choose which messages a connection gets. Clients send them without waiting.
//
// Celery sends `SUBSCRIBE result`, and then reads the result on a second connection. If that finds
// nothing, it waits for the message. So the subscription must begin before any PUBLISH that the
// member receives later, although its reply waits for a commit.
//
// Such a command therefore runs as soon as the connection's earlier commands have taken effect,
// whether or not their replies are written. Behind `SET`, it runs while that `SET` is applied: a
// turn of the scheduler would come after the next command of the log.
import type { ByteString } from '@lockstep/model';
import { countWork, WORK } from '@lockstep/model';
import type { ClientSession, SessionCommand } from '../local/client-session.ts';
import type { Request } from '../wire/codec.ts';
import { type Reply, replyBytes } from '../wire/reply.ts';
import type { Call } from './call.ts';
import { forbids } from './command-checks.ts';
import { runLocal } from './held-commands.ts';
import type { ReplyQueue } from './reply-queue.ts';

const SUBSCRIPTION = /^[ps]?(?:un)?subscribe$/i;

/** The waiting commands run in one step, so they must be cheap. Further ones start later. */
const WAITING_BYTES_MAX = 16 * 1024;

export const changesListening = ({ name }: SessionCommand): boolean =>
  name === 'client|tracking' || SUBSCRIPTION.test(name);

interface Waiting {
  readonly call: Call;
  readonly argv: ByteString[];
}

/** One connection's commands of this kind that wait for its earlier commands. */
export class Listening {
  readonly #waiting: Waiting[] = [];
  #bytes = 0;
  readonly #session: ClientSession;
  readonly #replies: ReplyQueue;
  readonly #complete: (call: Call, reply: Reply) => void;

  constructor(
    session: ClientSession,
    replies: ReplyQueue,
    complete: (call: Call, reply: Reply) => void,
  ) {
    this.#session = session;
    this.#replies = replies;
    this.#complete = complete;
  }

  /** Whether other commands are allowed, and what they do, depends on the waiting ones. */
  delays(request: Request): boolean {
    return this.#waiting.length > 0 && !SUBSCRIPTION.test(request.argument(0));
  }

  hasRoomFor(bytes: number): boolean {
    return this.#bytes + bytes <= WAITING_BYTES_MAX || this.#replies.unanswered === undefined;
  }

  add(call: Call, argv: ByteString[]): void {
    const isFirst = this.#replies.unanswered === undefined;
    this.#replies.push(call);
    if (isFirst) this.#run(call, argv);
    else {
      this.#waiting.push({ call, argv });
      this.#bytes += call.sizeBytes;
    }
  }

  /** Call it whenever an earlier command has got its reply. */
  runDue(): void {
    if (this.#waiting.length === 0 || this.#waiting[0]!.call !== this.#replies.unanswered) return;
    const session = this.#session;
    for (const { call, argv } of this.#take()) {
      // As in Redis, a subscriber whose user has lost the channel is disconnected.
      if (forbids(session, call.spec, { argv: () => argv })) session.destroy();
      if (!session.closed) this.#run(call, argv);
    }
  }

  /** An earlier command is lost, so these must not run either. */
  fail(reply: Reply): void {
    for (const { call } of this.#take()) this.#complete(call, reply);
  }

  #take(): Waiting[] {
    this.#bytes = 0;
    return this.#waiting.splice(0);
  }

  #run(call: Call, argv: readonly ByteString[]): void {
    const reply = runLocal(this.#session, call.spec, argv);
    countWork(replyBytes(reply) + argv.length * WORK.item);
    this.#complete(call, reply);
  }
}
