// Keeps a session in the state of a forwarded connection, so that it can take over at the switch.

import type { ByteString } from '@lockstep/model';
import { encodeCall } from '../../client/resp-client.ts';
import { resolveCommand } from '../../commands/command-table.ts';
import { admit, isErrorReply } from '../../session/command-checks.ts';
import { runLocal } from '../../session/held-commands.ts';
import type { Session } from '../../session/session.ts';
import { FULL_LIMITS } from '../../state/request-limits.ts';
import { type Request, RequestParser } from '../../wire/codec.ts';
import { error, isError, type Reply } from '../../wire/reply.ts';

export type Words = readonly ByteString[];

/**
 * `data` and `blocking` go only to the old server, and `local` only to the session. A `login` runs
 * at the session first, and a `setting` or `subscription` at the old server first.
 */
export type Kind = 'data' | 'blocking' | 'local' | 'login' | 'setting' | 'subscription' | 'refused';

const NAMES: Readonly<Record<Exclude<Kind, 'data'>, string>> = {
  blocking: 'blpop brpop brpoplpush blmove blmpop bzpopmin bzpopmax bzmpop wait waitaof',
  local: 'client|setname client|getname client|setinfo quit',
  login: 'auth hello',
  setting: 'select reset client|tracking client|caching',
  subscription: 'subscribe psubscribe ssubscribe unsubscribe punsubscribe sunsubscribe',
  // Their replies cannot be matched with requests.
  refused: 'monitor sync psync replconf client|reply script|debug',
};
const KINDS = new Map(
  Object.entries(NAMES).flatMap(([kind, names]) =>
    names.split(' ').map((name) => [name, kind as Kind] as const),
  ),
);

export function nameOf([first = '', second = '']: Words): string {
  const name = first.toLowerCase();
  return name === 'client' || name === 'script' ? `${name}|${second.toLowerCase()}` : name;
}

/** The index of the argument after XREAD's BLOCK, or 0. */
function blockAt(argv: Words): number {
  const at = argv.findIndex((word) => /^(block|streams)$/i.test(word));
  return /^block$/i.test(argv[at] ?? '') ? at + 1 : 0;
}

export const kindOf = (name: string, argv: Words): Kind =>
  KINDS.get(name) ?? (name.startsWith('xread') && blockAt(argv) > 0 ? 'blocking' : 'data');

/** A blocking command with the timeout that it has left. 0 means no timeout. */
export function afterWaiting(name: string, argv: Words, waitedMs: number): Words {
  const at = name.startsWith('xread') ? blockAt(argv) : name.endsWith('mpop') ? 1 : argv.length - 1;
  const unitMs = name.startsWith('b') ? 1000 : 1;
  const timeoutMs = Number(argv[at]) * unitMs;
  if (!(timeoutMs > 0)) return argv;
  return argv.with(at, String(Math.max(1, Math.ceil(timeoutMs - waitedMs)) / unitMs));
}

const NO_COMMANDS = new Map();

function requestOf(argv: Words): Request {
  const parser = new RequestParser();
  parser.bytesMax = FULL_LIMITS.bytes;
  parser.append(Buffer.from(encodeCall(argv), 'latin1'));
  return parser.next() as Request;
}

export class Mirror {
  /** False once the session has refused something that the old server accepted. */
  isFaithful = true;
  /** The commands that the old server has queued for EXEC. */
  #queued: Words[] | undefined;
  #hasQueueFailed = false;
  #isWatching = false;
  readonly #session: Session;
  readonly #refused: (argv: Words) => void;

  constructor(session: Session, refused: (argv: Words) => void) {
    this.#refused = refused;
    this.#session = session;
  }

  get isInMulti(): boolean {
    return this.#queued !== undefined;
  }

  /** The error with which the session would refuse this command. */
  refusal(request: Request): Reply | undefined {
    const spec = admit(this.#session, request, request.sizeBytes, NO_COMMANDS);
    if (spec === 'close') return error('ERR unknown command');
    return isErrorReply(spec) ? spec : undefined;
  }

  run(argv: Words): Reply {
    const spec = resolveCommand(argv, this.#session.server.replica.state.featureLevel);
    return isErrorReply(spec) ? spec : runLocal(this.#session, spec, argv);
  }

  /** The number of replies with which Redis confirms a change of subscriptions. */
  confirmations(name: string, argv: Words): number {
    const kind = name.startsWith('p') ? 'pattern' : /^s(un)?sub/.test(name) ? 'shard' : 'channel';
    return argv.length - 1 || this.#session.counts[kind] || 1;
  }

  /** Follows the old server's reply. `type` is its first character. */
  answered(name: string, kind: Kind, argv: Words, type: string, isNull: boolean): void {
    const queued = this.#queued;
    const ends = name === 'exec' || (type !== '-' && (name === 'discard' || name === 'reset'));
    if (queued !== undefined && ends) {
      [this.#queued, this.#hasQueueFailed, this.#isWatching] = [undefined, false, false];
      const ran = name === 'exec' && type === '*' && !isNull ? queued : [];
      for (const words of ran) if (nameOf(words) === 'select') this.#follow(words);
    } else if (queued !== undefined) {
      if (type !== '-') queued.push(argv);
      else if (name !== 'multi' && name !== 'watch') this.#hasQueueFailed = true;
      return;
    }
    if (name !== 'multi' && !name.startsWith('client|')) this.#session.caching = undefined;
    if (type === '-') return;
    if (name === 'multi') this.#queued = [];
    else if (/^(watch|unwatch|reset)$/.test(name)) this.#isWatching = name === 'watch';
    if (kind === 'setting' || kind === 'subscription') this.#follow(argv);
  }

  #follow(argv: Words): void {
    if (!isError(this.run(argv))) return;
    this.isFaithful = false;
    this.#refused(argv);
  }

  /** Brings over what only the old server had: a transaction, watched keys and tracked keys. */
  takeOver(): void {
    const session = this.#session;
    const { multi } = session;
    if (session.tracking !== undefined && session.protocol === 3) {
      session.deliver({ kind: 'push', items: ['invalidate', null] });
    }
    multi.dirty = this.#isWatching;
    if (this.#queued === undefined) return;
    this.run(['MULTI']);
    multi.open!.failed = this.#hasQueueFailed;
    for (const request of this.#queued.map(requestOf)) {
      const spec = admit(session, request, request.sizeBytes, NO_COMMANDS);
      if (spec === 'close' || isErrorReply(spec)) multi.open!.failed = true;
      else multi.hold(spec, request);
    }
  }
}
