import type { ByteString } from '@lockstep/model';
import { CommandError, invalidExpire, NOT_POSITIVE, SYNTAX_ERROR } from '../wire/errors.ts';
import { clampInteger, requireInteger } from '../wire/integer.ts';
import { keyword } from '../wire/keyword.ts';

export interface AcquireOptions {
  /** 0 means no expiry: the lock lasts as long as its session. */
  readonly ttlMs: number;
  /** Undefined: do not wait. 0: wait forever. */
  readonly blockMs: number | undefined;
  readonly queueMax: number;
  readonly meta: ByteString;
  readonly session: boolean;
  readonly shared: boolean;
  readonly reentrant: boolean;
  readonly unfair: boolean;
  readonly withInfo: boolean;
}

const ACQUIRE = 'lock|acquire';
/** Half of the safe range leaves room for the cluster time it is added to. */
const TIME_MS_MAX = Number.MAX_SAFE_INTEGER / 2;

type Parsed = { -readonly [Name in keyof AcquireOptions]: AcquireOptions[Name] };

/** Throws `syntax error`, `not an integer` or `invalid expire time`. */
export function parseAcquire(argv: readonly ByteString[]): AcquireOptions {
  const parsed: Parsed = {
    ttlMs: 0,
    blockMs: undefined,
    queueMax: Number.POSITIVE_INFINITY,
    meta: '',
    session: false,
    shared: false,
    reentrant: false,
    unfair: false,
    withInfo: false,
  };
  for (let i = 4; i < argv.length; i++) {
    const word = keyword(argv[i]!);
    if (word === 'SESSION') parsed.session = true;
    else if (word === 'SHARED') parsed.shared = true;
    else if (word === 'REENTRANT') parsed.reentrant = true;
    else if (word === 'UNFAIR') parsed.unfair = true;
    else if (word === 'WITHINFO') parsed.withInfo = true;
    else parseValue(parsed, word, argv[++i]);
  }
  // A lock with neither a TTL nor a session would outlive its holder forever.
  if (parsed.ttlMs === 0 && !parsed.session) throw new CommandError(SYNTAX_ERROR);
  if (parsed.shared && (parsed.session || parsed.reentrant)) {
    throw new CommandError('ERR SHARED goes neither with SESSION nor with REENTRANT');
  }
  return parsed;
}

function parseValue(parsed: Parsed, word: string, value: ByteString | undefined): void {
  if (value === undefined) throw new CommandError(SYNTAX_ERROR);
  switch (word) {
    case 'PX':
    case 'EX':
      if (parsed.ttlMs !== 0) throw new CommandError(SYNTAX_ERROR);
      parsed.ttlMs = parseTtl(word, value, ACQUIRE);
      return;
    case 'BLOCK':
      parsed.blockMs = parseBlock(value);
      return;
    case 'MAXQUEUE':
      parsed.queueMax = parseQueueMax(value);
      return;
    case 'META':
      parsed.meta = value;
      return;
    default:
      throw new CommandError(SYNTAX_ERROR);
  }
}

/** A positive time in milliseconds; `name` goes into the error. */
export function parseTtl(unit: 'PX' | 'EX', text: ByteString, name: ByteString): number {
  const ms = clampInteger(requireInteger(text)) * (unit === 'EX' ? 1000 : 1);
  if (ms <= 0 || ms > TIME_MS_MAX) throw new CommandError(invalidExpire(name));
  return ms;
}

function parseBlock(text: ByteString): number {
  const ms = clampInteger(requireInteger(text));
  if (ms < 0) throw new CommandError('ERR timeout is negative');
  if (ms > TIME_MS_MAX) throw new CommandError('ERR timeout is out of range');
  return ms;
}

function parseQueueMax(text: ByteString): number {
  const count = clampInteger(requireInteger(text));
  if (count < 0) throw new CommandError(NOT_POSITIVE);
  return count;
}
