import { LockstepError } from '@lockstep/model';
import { InvalidArgumentError } from 'commander';
import type { RedisAddress } from '../client/redis-member.ts';
import {
  type Address,
  accepted,
  parseAddress,
  parseDuration,
  parseWholeNumber,
} from '../settings/option-value.ts';

export function wholeNumber(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = parseWholeNumber(text);
    if (value !== undefined && value >= min && value <= max) return value;
    throw new InvalidArgumentError(accepted({ kind: 'integer', min, max }));
  };
}

export function addressOf(text: string): Address {
  const address = parseAddress(text);
  if (address !== undefined) return address;
  throw new InvalidArgumentError(accepted({ kind: 'address' }));
}

export function redisOf(text: string): RedisAddress {
  if (text.includes('@')) {
    // Commander's own error would print the password.
    const why = 'pass the password with --password, or with --source-password for an import';
    throw new LockstepError('INVALID_OPTION', 'Redis address', 'user:password@host', why);
  }
  const [, scheme, rest = ''] = /^(rediss?:\/\/)?(.*)$/.exec(text) ?? [];
  return { ...addressOf(rest), secure: scheme === 'rediss://' };
}

export function durationOf(text: string): number {
  const ms = parseDuration(text);
  if (ms !== undefined) return Math.ceil(ms);
  throw new InvalidArgumentError('accepts a duration such as 500ms, 10s or 5m');
}
