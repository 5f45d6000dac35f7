import {
  type ByteString,
  LIMITS,
  type LockstepError,
  toByteString,
  utf8Bytes,
} from '@lockstep/model';
import { type ErrorReply, error } from './reply.ts';

/** Becomes the command's error reply. Must be thrown before the command's first write. */
export class CommandError extends Error {
  override name = 'CommandError';
  readonly reply: ErrorReply;

  constructor(text: ByteString) {
    // Skip the stack trace: it is never read, it is costly, and a script may fail in a loop.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(text);
    Error.stackTraceLimit = stackTraceLimit;
    this.reply = error(text);
  }
}

/** The texts of Redis 7.0.15. Clients match on them. */
export const WRONG_TYPE = 'WRONGTYPE Operation against a key holding the wrong kind of value';
export const NOT_A_FLOAT = 'ERR value is not a valid float';
export const NOT_AN_INTEGER = 'ERR value is not an integer or out of range';
export const NOT_POSITIVE = 'ERR value is out of range, must be positive';
export const SYNTAX_ERROR = 'ERR syntax error';
export const NO_SUCH_KEY = 'ERR no such key';
export const NO_AUTH = 'NOAUTH Authentication required.';
/** One shared object, so that a failed authentication can be recognized by identity. */
export const WRONG_PASSWORD: ErrorReply = error(
  'WRONGPASS invalid username-password pair or user is disabled.',
);
/** Client libraries treat LOADING as "try again", even while they connect. */
export const LOGIN_LATER: ErrorReply = error(
  'LOADING Users cannot be looked up without a majority, try again',
);
export const NO_SCRIPT = 'NOSCRIPT No matching script. Please use EVAL.';
export const OVERFLOW = 'ERR increment or decrement would overflow';
export const DB_OUT_OF_RANGE = 'ERR DB index is out of range';
export const OUT_OF_MEMORY = "OOM command not allowed when used memory > 'maxmemory'.";
export const bridgedBecause = (cause = 'The command breaks one of its rules.'): string =>
  `NOPERM this key belongs to a bridged lock. ${cause} See lockstep doctor.`;
export const OVER_BUDGET =
  'ERR the transaction exceeds its budget and was undone: ' +
  'split it, or raise the cluster option transaction-steps';

const UNKNOWN_ARGS_BYTES_MAX = 128;

/** Echoes the name as typed, and about 128 bytes of the arguments. */
export function unknownCommand(argv: readonly ByteString[]): ErrorReply {
  let shown = '';
  for (let i = 1; i < argv.length && shown.length < UNKNOWN_ARGS_BYTES_MAX; i++) {
    shown += `'${untilNul(argv[i]!).slice(0, UNKNOWN_ARGS_BYTES_MAX - shown.length)}' `;
  }
  const name = untilNul(argv[0]!).slice(0, UNKNOWN_ARGS_BYTES_MAX);
  return error(`ERR unknown command '${name}', with args beginning with: ${shown}`);
}

export function unknownSubcommand(container: ByteString, typed: ByteString): ErrorReply {
  const shown = untilNul(typed).slice(0, UNKNOWN_ARGS_BYTES_MAX);
  return error(`ERR unknown subcommand '${shown}'. Try ${container.toUpperCase()} HELP.`);
}

export function wrongArity(name: ByteString): ErrorReply {
  return error(`ERR wrong number of arguments for '${name}' command`);
}

export function tooLarge(
  sizeBytes: number,
  limit: number = LIMITS.commandBytesMaxRedis,
): ErrorReply {
  const text = `ERR command of ${sizeBytes} bytes exceeds the limit of ${limit} bytes`;
  // Members of a mixed cluster give the same reply.
  return error(limit > LIMITS.commandBytesMaxRedis ? `${text}: send less at a time` : text);
}

/**
 * Limits the names that a connection keeps, such as watched keys and tracked prefixes. Each takes a
 * microsecond or two, and all are processed without yielding.
 */
export const NAMES_MAX = 25_000;

export function tooMany(what: string, most = NAMES_MAX): ErrorReply {
  return error(`ERR more than ${most} ${what} would hold up others: use fewer at a time`);
}

export function invalidExpire(name: ByteString): ByteString {
  return `ERR invalid expire time in '${name}' command`;
}

/** Libraries send a command again after a hang-up, TRYAGAIN or CLUSTERDOWN, but not after ERR. */
export const OUTCOME_UNKNOWN = error(
  'ERR the command may or may not have been applied: repeat it only if it is safe to run twice',
);
export const NO_LEADER = error('CLUSTERDOWN No leader');

/** The reply for an operating error, or undefined if the connection must be closed instead. */
export function replyOf(failure: LockstepError): ErrorReply | undefined {
  switch (failure.code) {
    case 'UNKNOWN_OUTCOME':
      return OUTCOME_UNKNOWN;
    case 'STOPPING':
      return undefined;
    case 'NO_LEADER':
      return NO_LEADER;
    case 'NOT_READY':
      return error('LOADING Lockstep is loading the dataset in memory');
    case 'OVERLOADED':
      return error(`TRYAGAIN ${asBytes(failure.message)}`);
    case 'NO_SPACE':
      return error(OUT_OF_MEMORY);
    case 'BUDGET_EXCEEDED':
      return error(OVER_BUDGET);
    default:
      return error(`ERR ${asBytes(failure.message)}`);
  }
}

function asBytes(text: string): ByteString {
  return toByteString(utf8Bytes(text));
}

function untilNul(text: ByteString): ByteString {
  const at = text.indexOf('\0');
  return at < 0 ? text : text.slice(0, at);
}

export const TENANT_DENIED = error(
  'NOPERM the command would change, or wait for, something that this tenant does not own',
);

/** Clients recognize the error by its beginning, so the cause follows Redis's text. */
export const outOfMemory = (cause: string | undefined): string =>
  cause === undefined ? OUT_OF_MEMORY : `${OUT_OF_MEMORY} Cause: ${cause}.`;
