// Reads from this member's state what a request will cost, and whether a lock's holder sent it.
import type { ByteString } from '@lockstep/model';
import type { Estimate } from '@lockstep/replica';
import { resolveCommand } from '../commands/command-table.ts';
import { BYTES_PER_ELEMENT } from '../commands/extents.ts';
import type { ClientSession, HeldCommand, SessionCommand } from '../local/client-session.ts';
import { hasFlag } from '../state/command.ts';
import { keysOf, WRAPPERS_MAX } from '../state/command-keys.ts';
import type { Extent, Sizes } from '../state/extent.ts';
import { DATABASES } from '../state/keyspace-numbers.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import type { ScoreOrder } from '../state/score-order.ts';
import { type RedisRecord, sizeOf } from '../state/value.ts';
import { scoresOf } from '../values/members.ts';
import type { Request } from '../wire/codec.ts';
import { CommandError } from '../wire/errors.ts';
import { mayRunScript } from './administration.ts';

/** What the work meter counts for one element. */
const ELEMENT_MS: Readonly<Record<Extent['action'], number>> = {
  reads: 0.001,
  sorts: 0.003,
  writes: 0.012,
  moves: 0,
};

/** A holder names its lock and its owner early. The rest of a long request is not searched. */
const HOLDER_WORDS_MAX = 32;

/** A connection that always has a command in flight would otherwise remember every rename. */
const COMING_MAX = 1000;

/** Each argument may be an element. */
const wordsMs = (spec: SessionCommand, words: number): number =>
  Math.max(0, words - 2) * ELEMENT_MS[hasFlag(spec, 'readonly') ? 'reads' : 'writes'];

/** Saves copying a script's source and its arguments. */
function wordsOf(spec: SessionCommand, request: Request): ByteString[] {
  if (!mayRunScript(spec)) return request.argv();
  const keyCount = request.argument(2);
  const words = new Array<ByteString>(
    Math.min(request.count, 3 + Math.max(0, Number(keyCount) | 0)),
  );
  for (let at = 0; at < words.length; at++) words[at] = at < 2 ? '' : request.argument(at);
  return words;
}

/** A lock has a deadline or a lease. Its owner is its value, or one of its few elements. */
function isHeldBy(record: RedisRecord | undefined, words: readonly ByteString[]): boolean {
  if (record === undefined || (record.deadline === 0 && record.lease === 0)) return false;
  const { value } = record;
  if (value.kind === 'string') return words.includes(value.text);
  return value.elements?.some(({ name }) => words.includes(name)) === true;
}

class RequestEstimate implements Estimate {
  dataMs = 0;
  possibleMs = 0;
  readonly #estimates: Estimates;
  readonly #source: Request | readonly HeldCommand[];

  constructor(estimates: Estimates, source: Request | readonly HeldCommand[]) {
    this.#estimates = estimates;
    this.#source = source;
  }

  /** A request stays valid for as long as it waits. */
  get isByHolder(): boolean {
    const source = this.#source;
    if (!('count' in source))
      return source.slice(0, 4).some(({ argv }) => this.#estimates.namesHold(argv));
    const isShort = source.count <= HOLDER_WORDS_MAX && source.sizeBytes <= 64 * 1024;
    return isShort && this.#estimates.namesHold(source.argv());
  }
}

/** The estimates for one connection's requests. */
export class Estimates implements Sizes {
  readonly #session: Pick<ClientSession, 'db' | 'server'>;
  #db = 0;
  /** The sizes that keys will have once the connection's commands in flight are applied. */
  #coming: Map<ByteString, number> | undefined;

  constructor(session: Pick<ClientSession, 'db' | 'server'>) {
    this.#session = session;
  }

  ofRequest(spec: SessionCommand, request: Request): Estimate {
    const estimate = new RequestEstimate(this, request);
    this.#db = this.#session.db;
    estimate.possibleMs = wordsMs(spec, request.count);
    if (spec.wraps !== undefined) this.#add(estimate, spec, request.argv());
    else if (spec.extent !== undefined) this.#add(estimate, spec, wordsOf(spec, request));
    return estimate;
  }

  ofCommands(commands: readonly HeldCommand[], db: number): Estimate {
    const estimate = new RequestEstimate(this, commands);
    this.#db = db;
    for (const { spec, argv } of commands) {
      if (spec.name === 'select' && /^(?:\d|1[0-5])$/.test(argv[1]!)) this.#db = Number(argv[1]);
      estimate.possibleMs += wordsMs(spec, argv.length);
      this.#add(estimate, spec, argv);
    }
    return estimate;
  }

  /** Call it when the connection has no command in flight. */
  allApplied(): void {
    this.#coming = undefined;
  }

  namesHold(argv: readonly ByteString[]): boolean {
    if (argv.length > HOLDER_WORDS_MAX) return false;
    const spec = this.#resolve(argv);
    const keys = 'kind' in spec ? undefined : keysOf(spec, argv, this.#resolve);
    return keys?.some((key) => isHeldBy(this.#record(key), argv)) === true;
  }

  of(key: ByteString): number {
    const value = this.#record(key)?.value;
    const stored =
      value?.kind === 'string'
        ? value.text.length / BYTES_PER_ELEMENT
        : (value?.marks?.length ?? sizeOf(value));
    return Math.max(stored, this.#coming?.get(key) ?? 0);
  }

  scoresOf(key: ByteString): ScoreOrder | undefined {
    const value = this.#record(key)?.value;
    const reader = this.#session.server.replica.state;
    return value?.kind === 'zset' ? scoresOf({ reader, db: this.#db }, value) : undefined;
  }

  keyCount(isOfAll = false): number {
    const { state } = this.#session.server.replica;
    let count = 0;
    for (let db = 0; isOfAll && db < DATABASES; db++) count += state.size(keyspaceOf(db));
    return Math.max(count, state.size(keyspaceOf(this.#db)));
  }

  #add(estimate: RequestEstimate, outer: SessionCommand, words: readonly ByteString[]): void {
    let spec = outer;
    let argv = words;
    for (let depth = 0; spec.wraps !== undefined && depth < WRAPPERS_MAX; depth++) {
      argv = argv.slice(spec.wraps(argv));
      const inner = argv.length === 0 ? undefined : this.#resolve(argv);
      if (inner === undefined || 'kind' in inner) return;
      spec = inner;
    }
    const { extent } = spec;
    if (extent === undefined) return;
    const keys = keysOf(spec, argv, this.#resolve) ?? [];
    const elements = this.#elements(extent, argv, keys);
    const ms = elements * ELEMENT_MS[extent.action];
    if (extent.isUpperBound) estimate.possibleMs += ms;
    else estimate.dataMs += ms;
    if (extent.action !== 'moves') return;
    if (this.#coming === undefined || this.#coming.size >= COMING_MAX) this.#coming = new Map();
    if (elements > this.of(argv[2]!)) this.#coming.set(argv[2]!, elements);
  }

  #elements(extent: Extent, argv: readonly ByteString[], keys: readonly ByteString[]): number {
    try {
      return extent.elements(this, argv, keys);
    } catch (failure) {
      // Apply gives the same error, before it does any work.
      if (failure instanceof CommandError) return 0;
      throw failure;
    }
  }

  #record(key: ByteString): RedisRecord | undefined {
    return this.#session.server.replica.state.get(keyspaceOf(this.#db), key);
  }

  readonly #resolve = (argv: readonly ByteString[]) =>
    resolveCommand(argv, this.#session.server.replica.state.featureLevel);
}
