// What a caller asks for, and the rule that grants it given the older contenders.
import { hostname } from 'node:os';
import { inspect } from 'node:util';
import type { Diagnostics, HoldOptions, LeadOptions, LockOptions } from '../api.ts';
import {
  checkFlag,
  checkMs,
  checkName,
  checkOptions,
  checkText,
  TIMER_MS_MAX,
} from '../arguments.ts';
import { RefusedError } from '../errors.ts';
import {
  type Compare,
  idOf,
  type KeyRange,
  type KeyValue,
  type Operation,
  prefixRange,
} from '../etcd.ts';

/** A condition and a write, for a transaction that has others too. */
export interface Addition {
  readonly compare: Compare;
  readonly operation: Operation;
}

/** A write that goes with the join of a free lock. If the lock is busy, the join goes alone. */
export interface Rider {
  /** `key` is the contender's. */
  take(key: Buffer): Addition | undefined;
  /** `token` is also the revision of the write, or undefined if that was not made. */
  answered(token: number | undefined): void;
}

export interface Claim {
  readonly kind: Diagnostics['wait']['kind'];
  readonly names: readonly string[];
  readonly shared: boolean;
  readonly value: string;
  /** Undefined for a lock or an election. */
  readonly permits: number | undefined;
  readonly ttlMs: number;
  readonly marginMs: number | undefined;
  readonly waitMs: number;
  /** See `JOINT_OWNER`. */
  readonly jointOwner: string | undefined;
  readonly rider?: Rider | undefined;
  /** It is for a run of the job with this name. */
  readonly isRun?: boolean;
}

/**
 * An option for the `lockstep` command only. The member then grants the name's Redis lock to this
 * owner too, as part of the same hold.
 */
export const JOINT_OWNER: unique symbol = Symbol('owner of the Redis lock');

const HOLD_OPTIONS = ['ttl', 'margin', 'wait', 'signal'];
/** Each name takes three of the 128 operations that a transaction may have by default. */
const NAMES_MAX = 40;
/** Begins a reader's value. Other clients wait for a reader as for any older key. */
const SHARED = 'lockstep/shared ';
const PERMITS = /^semaphore\/(\d+) /;
const TTL_MS_MAX = TIMER_MS_MAX - (TIMER_MS_MAX % 1000);

/** A read that found only data or nested locks is repeated with this many times its limit. */
export const WIDER = 32;
const SLASH = 47;
const MIRROR = /\/bridge-\d+$/;
const LEASE_IN_KEY = /\/([\da-f]{1,16})(?:-\d{1,9})?$/;

export const queueOf = (name: string): Required<KeyRange> =>
  prefixRange(`${checkName('name', name)}/`);

/** A key without a lease never leaves the queue, unless it stands for another protocol's holder. */
export const isData = (kv: KeyValue): boolean => kv.lease === 0n && !MIRROR.test(idOf(kv));

/** The key of a nested lock is further down. It is named after its lease, or is a mirror. */
function isNested(queue: KeyRange, kv: KeyValue): boolean {
  if (!kv.key.includes(SLASH, queue.key.length)) return false;
  if (kv.lease === 0n) return !isData(kv);
  const hex = LEASE_IN_KEY.exec(idOf(kv))?.[1];
  return hex !== undefined && BigInt(`0x${hex}`) === kv.lease;
}

export const contendersIn = (queue: KeyRange, kvs: readonly KeyValue[]): KeyValue[] =>
  kvs.filter((kv) => !isData(kv) && !isNested(queue, kv));

/** Other etcd clients wait for such a key, and it may be a holder's that has lost its lease. */
export const blockedByData = (name: string, { key }: KeyValue): RefusedError =>
  new RefusedError(
    `The lock ${JSON.stringify(name)} would wait for ever for the key ` +
      `${JSON.stringify(key.toString())}, which has no lease. Move that key, or use another name.`,
  );

export const isExclusive = ({ shared, permits }: Claim): boolean =>
  !shared && permits === undefined;

function checkNames(given: readonly string[]): readonly string[] {
  if (!Array.isArray(given)) throw new TypeError(`names must be an array, not ${inspect(given)}`);
  const names = [...new Set(given)].map((name) => checkName('name', name));
  if (names.length < 1 || names.length > NAMES_MAX) {
    throw new RangeError(`Give 1 to ${NAMES_MAX} names, not ${names.length}`);
  }
  return Object.freeze(names);
}

/** Readers and semaphores would hold beside a writer whose value looks like theirs. */
export function checkValue(what: string, value: unknown): string {
  const text = checkText(what, value);
  if (PERMITS.test(text)) throw new TypeError(`${what} must not begin with 'semaphore/NUMBER '`);
  if (!text.startsWith(SHARED)) return text;
  throw new TypeError(`${what} must not begin with ${inspect(SHARED)}, which marks a reader`);
}

function claimOf(
  kind: Claim['kind'],
  names: readonly string[],
  value: string,
  options: HoldOptions,
  permits?: number,
): Claim {
  const { ttl = 15_000, margin, wait = Infinity } = options;
  return {
    kind,
    names: checkNames(names),
    shared: false,
    value,
    permits,
    ttlMs: checkMs('ttl', ttl, 1000, TTL_MS_MAX),
    marginMs: margin === undefined ? undefined : checkMs('margin', margin, 1, ttl - 500),
    waitMs: checkMs('wait', wait, 0, Infinity),
    jointOwner: (options as { [JOINT_OWNER]?: string })[JOINT_OWNER],
  };
}

export const THIS_PROCESS = `${hostname()}:${process.pid}`;

function ownerOf(options: LockOptions, ...otherOptions: string[]): string {
  checkOptions(options, [...HOLD_OPTIONS, 'owner', ...otherOptions]);
  return checkValue('owner', options.owner ?? THIS_PROCESS);
}

export function lockClaim(names: readonly string[], options: LockOptions): Claim {
  const owner = ownerOf(options, 'shared');
  const { shared = false } = options;
  checkFlag('shared', shared);
  return { ...claimOf('lock', names, shared ? SHARED + owner : owner, options), shared };
}

export function leadClaim(name: string, options: LeadOptions): Claim {
  checkOptions(options, ['ttl', 'margin', 'signal', 'value']);
  return claimOf('election', [name], checkValue('value', options.value ?? THIS_PROCESS), options);
}

export function electionClaim(name: string, value: string, options: HoldOptions): Claim {
  checkOptions(options, HOLD_OPTIONS);
  return claimOf('election', [name], checkValue('value', value), options);
}

export function semaphoreClaim(name: string, permits: number, options: LockOptions): Claim {
  if (!Number.isInteger(permits) || permits < 1 || permits > 1e9) {
    throw new RangeError(`permits must be an integer from 1 to 10^9, not ${inspect(permits)}`);
  }
  return claimOf('semaphore', [name], `semaphore/${permits} ${ownerOf(options)}`, options, permits);
}

function permitsOf({ value }: KeyValue): number | undefined {
  const match = PERMITS.exec(value.toString('latin1', 0, 32));
  return match === null ? undefined : Number(match[1]);
}

const isWriter = ({ value }: KeyValue): boolean =>
  value.toString('latin1', 0, SHARED.length) !== SHARED;

/** How many of the nearest older contenders in a queue decide about the claim. */
export const depthOf = ({ shared, permits = 1 }: Claim): number => (shared ? Infinity : permits);

/**
 * The contenders of which one must leave before the claim can hold; none if it holds. `ahead` has
 * the nearest older ones first. A semaphore waits for any contender that is not a semaphore's.
 */
export function blockersOf(
  { names: [name], shared, permits }: Claim,
  ahead: readonly KeyValue[],
): readonly KeyValue[] {
  if (shared) return ahead.filter(isWriter).slice(0, 1);
  if (permits === undefined) return ahead;
  const theirs = ahead.map(permitsOf);
  const other = theirs.find((each) => each !== undefined && each !== permits);
  if (other !== undefined) {
    throw new RefusedError(
      `Semaphore ${JSON.stringify(name)} is in use with ${other} permits, not ${permits}. ` +
        'Use the same number, or another name.',
    );
  }
  return ahead.length < permits && !theirs.includes(undefined) ? [] : ahead;
}
