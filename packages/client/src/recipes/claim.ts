// What a caller asks for, and the rule that grants it given the older contenders.
import { hostname } from 'node:os';
import { inspect } from 'node:util';
import type { HoldOptions, LockOptions } from '../api.ts';
import { checkMs, checkName, checkOptions, checkText, TIMER_MS_MAX } from '../arguments.ts';
import { RefusedError } from '../errors.ts';
import { type KeyRange, type KeyValue, prefixRange } from '../etcd.ts';

export interface Claim {
  readonly name: string;
  readonly value: string;
  /** Undefined for a lock or an election. */
  readonly permits: number | undefined;
  readonly ttlMs: number;
  readonly marginMs: number | undefined;
  readonly waitMs: number;
}

const HOLD_OPTIONS = ['ttl', 'margin', 'wait', 'signal'];
const TTL_MS_MAX = TIMER_MS_MAX - (TIMER_MS_MAX % 1000);

/** Every key in this range is a contender, whatever its name, lease or value. */
export const queueOf = (name: string): KeyRange => prefixRange(`${checkName('name', name)}/`);

function claimOf(name: string, value: string, options: HoldOptions, permits?: number): Claim {
  const { ttl = 15_000, margin, wait = Infinity } = options;
  return {
    name: checkName('name', name),
    value,
    permits,
    ttlMs: checkMs('ttl', ttl, 1000, TTL_MS_MAX),
    marginMs: margin === undefined ? undefined : checkMs('margin', margin, 1, ttl - 500),
    waitMs: checkMs('wait', wait, 0, Infinity),
  };
}

function ownerOf(options: LockOptions): string {
  checkOptions(options, [...HOLD_OPTIONS, 'owner']);
  return checkText('owner', options.owner ?? `${hostname()}:${process.pid}`);
}

export const lockClaim = (name: string, options: LockOptions): Claim =>
  claimOf(name, ownerOf(options), options);

export function electionClaim(name: string, value: string, options: HoldOptions): Claim {
  checkOptions(options, HOLD_OPTIONS);
  return claimOf(name, checkText('value', value), options);
}

export function semaphoreClaim(name: string, permits: number, options: LockOptions): Claim {
  if (!Number.isInteger(permits) || permits < 1 || permits > 1e9) {
    throw new RangeError(`permits must be an integer from 1 to 10^9, not ${inspect(permits)}`);
  }
  return claimOf(name, `semaphore/${permits} ${ownerOf(options)}`, options, permits);
}

function permitsOf({ value }: KeyValue): number | undefined {
  const match = /^semaphore\/(\d+) /.exec(value.toString('latin1', 0, 32));
  return match === null ? undefined : Number(match[1]);
}

/**
 * `ahead` has the nearest older contenders: as many as the claim has permits, or all of them. A
 * plain lock contender expects exclusive access, so a semaphore waits for it.
 */
export function isGranted({ name, permits }: Claim, ahead: readonly KeyValue[]): boolean {
  if (permits === undefined) return ahead.length === 0;
  const theirs = ahead.map(permitsOf);
  const other = theirs.find((each) => each !== undefined && each !== permits);
  if (other !== undefined) {
    throw new RefusedError(
      `Semaphore ${JSON.stringify(name)} is in use with ${other} permits, not ${permits}. ` +
        'Use the same number, or another name.',
    );
  }
  return ahead.length < permits && !theirs.includes(undefined);
}
