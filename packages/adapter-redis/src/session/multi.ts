import type {
  ClientSession,
  MultiState,
  OpenTransaction,
  SessionCommand,
} from '../local/client-session.ts';
import { catchUp } from '../local/watch-registry.ts';
import { hasFlag } from '../state/command.ts';
import { type RequestLimits, requestLimits } from '../state/request-limits.ts';
import type { WatchedKey } from '../state/watched-key.ts';
import type { Request } from '../wire/codec.ts';
import { tooLarge, tooMany } from '../wire/errors.ts';
import { type ErrorReply, QUEUED, type Reply } from '../wire/reply.ts';

/** Added to the size of each queued command. */
const HELD_OVERHEAD_BYTES = 16;

/** The memory of a queued command and of each of its arguments, besides their bytes. */
const COMMAND_BYTES = 100;
const WORD_BYTES = 32;

/** No step budget covers connection commands, and some list all commands or connections. */
const SLOW_LOCAL_MAX = 16;

function excessOf(
  { sizeBytes, commands, words, slowLocal }: OpenTransaction,
  { bytes, queuedCommands, queuedWords }: RequestLimits,
): ErrorReply | undefined {
  if (sizeBytes > bytes) return tooLarge(sizeBytes, bytes);
  if (commands > queuedCommands) return tooMany('commands in MULTI', queuedCommands);
  if (words > queuedWords) return tooMany('arguments in MULTI', queuedWords);
  if (slowLocal <= SLOW_LOCAL_MAX) return undefined;
  return tooMany('commands like INFO, CLIENT or SUBSCRIBE in MULTI', SLOW_LOCAL_MAX);
}

const isAbsent = ({ revision, token }: WatchedKey): boolean =>
  revision === 0 && token === undefined;

/** The open transaction and the watched keys of one connection. */
export class Multi implements MultiState {
  open: OpenTransaction | undefined;
  watched: WatchedKey[] = [];
  watchedBytes = 0;
  dirty = false;
  readonly #session: ClientSession;

  constructor(session: ClientSession) {
    this.#session = session;
  }

  /** Queues a command. EXEC sends all as one, so they share one command's size limit. */
  hold(spec: SessionCommand, request: Request): Reply {
    const open = this.open!;
    open.sizeBytes += request.sizeBytes + HELD_OVERHEAD_BYTES;
    open.commands++;
    open.words += request.count;
    if (spec.local !== undefined && !hasFlag(spec, 'fast')) open.slowLocal++;
    const { server, tenant } = this.#session;
    const excess = excessOf(open, requestLimits(server.replica.state, tenant !== undefined));
    if (excess !== undefined) {
      open.held.length = 0;
      open.failed = true;
      return excess;
    }
    const argv = request.argv();
    open.held.push({ spec, argv: spec.sealed?.(argv) ?? argv });
    return QUEUED;
  }

  /** The memory of the queued commands. */
  get queuedBytes(): number {
    const { open } = this;
    if (open === undefined || open.held.length === 0) return 0;
    return open.sizeBytes + COMMAND_BYTES * open.commands + WORD_BYTES * open.words;
  }

  /** Whether EXEC needs the log. */
  get hasData(): boolean {
    const held = this.open?.held ?? [];
    return this.watched.length > 0 || held.some((one) => one.spec.local === undefined);
  }

  /**
   * EXEC waits for earlier replies if it changes the connection or has no data commands. It also
   * waits under WATCH: an earlier command may change a watched key and leave it looking as before.
   */
  get runsAlone(): boolean {
    if (!this.hasData || this.watched.length > 0) return true;
    return this.open!.held.some((one) => one.spec.exclusive);
  }

  get mustCatchUp(): boolean {
    const { open } = this;
    if (open === undefined || open.posted || open.failed || this.dirty) return false;
    return this.watched.some(isAbsent);
  }

  /** Prepares an EXEC that watches absent keys; see absent-watch.ts. */
  catchUp(done: () => void): void {
    const [open, session] = [this.open!, this.#session];
    const isWanted = () => !this.dirty && !session.closed;
    catchUp(session, isWanted, this.watched.filter(isAbsent), (posted) => {
      if (posted === undefined) this.dirty = true;
      else open.posted = posted;
      done();
    });
  }

  discard(): void {
    this.open = undefined;
    this.#session.server.watches.clear(this);
  }
}
