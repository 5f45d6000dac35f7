import type { ByteString, ClusterTimeMs } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { Execution } from '../state/command.ts';
import type { AbsoluteExpiry, RedisRecord } from '../state/value.ts';
import { CommandError, invalidExpire } from '../wire/errors.ts';
import { type Integer, narrow, requireInteger } from '../wire/integer.ts';

export type ExpiryUnit = 'EX' | 'PX' | 'EXAT' | 'PXAT';

/** When a record expires. `past` means that the deadline is already reached. */
export interface Expiry {
  readonly deadline: ClusterTimeMs;
  readonly absolute?: AbsoluteExpiry;
  readonly past: boolean;
}

export function isExpiryUnit(word: string): word is ExpiryUnit {
  return word === 'EX' || word === 'PX' || word === 'EXAT' || word === 'PXAT';
}

/** For SET and similar commands, where a time must be positive. `name` goes into the error. */
export function positiveExpiry(
  execution: Execution,
  unit: ExpiryUnit,
  text: ByteString,
  name: ByteString,
): Expiry {
  const amount = requireInteger(text);
  if (amount <= 0) throw new CommandError(invalidExpire(name));
  return expiryAt(execution, unit, amount, name);
}

/** For EXPIRE and similar commands. Throws `invalid expire time` on overflow. */
export function anyExpiry(
  execution: Execution,
  unit: ExpiryUnit,
  text: ByteString,
  name: ByteString,
): Expiry {
  return expiryAt(execution, unit, requireInteger(text), name);
}

function expiryAt(
  execution: Execution,
  unit: ExpiryUnit,
  amount: Integer,
  name: ByteString,
): Expiry {
  const { time, wall } = execution;
  const scale = unit === 'EX' || unit === 'EXAT' ? 1000 : 1;
  const amountMs = Number(amount) * scale;
  const isAbsolute = unit === 'EXAT' || unit === 'PXAT';
  // Convert an absolute time to cluster time with the entry's own two timestamps.
  const deadline = isAbsolute ? time + (amountMs - wall) : time + amountMs;
  const isLongAgo =
    amountMs < Number.MIN_SAFE_INTEGER && narrow(BigInt(amount) * BigInt(scale)) !== undefined;
  if (isLongAgo && execution.reader.featureLevel >= SINCE.redisLongAgo) {
    return { deadline: time, past: true };
  }
  if (!Number.isSafeInteger(amountMs) || !Number.isSafeInteger(deadline)) {
    throw new CommandError(invalidExpire(name));
  }
  const past = deadline <= time;
  return isAbsolute
    ? { deadline, absolute: { wallMs: amountMs, deadline }, past }
    : { deadline, past };
}

/** Returns -1 without a deadline. Expiry may run late, so an overdue record returns 0. */
export function millisecondsLeft(execution: Execution, record: RedisRecord): number {
  if (record.deadline === 0) return -1;
  return Math.max(0, record.deadline - execution.time);
}

/** The wall time of expiry: as the client gave it, or else now plus the time left. */
export function absoluteExpiryMs(execution: Execution, record: RedisRecord): number {
  if (record.deadline === 0) return -1;
  const { absolute } = record.value;
  if (absolute !== undefined && absolute.deadline === record.deadline) return absolute.wallMs;
  return execution.wall + (record.deadline - execution.time);
}
