// An offer is the key by which a live instance says what it can run.
import { utf8Bytes } from '@lockstep/model';
import type { Keys, Stored, Write } from '../store.ts';
import { plainLine } from '../time/cron-line.ts';
import { EVERY_MS, type Schedule, scheduleOf } from '../time/schedule.ts';
import { type Fields, isCount, NUMBER_MAX, parse } from './json.ts';
import { type Folder, idAfter, type Kind, PART } from './keys.ts';

export const PARTITIONS_MAX = 65_536;
const MISSED = ['latest', 'all', 'none'] as const;
const OWNER_LENGTH_MAX = 256;
const ID = /^[\w-]{1,64}$/;

export interface JobTerms {
  readonly owner: string;
  readonly schedule: Schedule;
  readonly missed: (typeof MISSED)[number];
  readonly attempts: number;
  readonly backoff: number;
  readonly timeLimit: number | undefined;
}

export interface GroupTerms {
  readonly owner: string;
  readonly value: string;
  readonly partitions: number;
  /** The name by which a restarted instance gets its partitions back. */
  readonly instance: string | undefined;
  /** For so long, the partitions of a named instance wait for its restart. */
  readonly ttl: number;
  /** False for the libraries of 0.11.0, which follow the plan and send no reports. */
  readonly reports: boolean;
}

export type Offer<Terms> = Terms & { readonly id: string; readonly stored: Stored };

export interface Offers<Terms> {
  /** The oldest first. */
  readonly valid: Offer<Terms>[];
  readonly invalid: Offer<{ readonly refused: string }>[];
}

function fail(name: string, what: string, value: unknown): never {
  throw new RangeError(`${name} must be ${what}, not ${JSON.stringify(value)?.slice(0, 200)}`);
}

function whole(name: string, value: unknown, min: number, max: number, what: string): number {
  return isCount(value, max) && value >= min ? value : fail(name, what, value);
}

const text = (name: string, value: unknown): string =>
  typeof value === 'string' ? value : fail(name, 'text', value);

function fieldsOf(bytes: Uint8Array, known: string): Fields {
  const fields = parse(bytes);
  if (fields === undefined) throw new RangeError('an offer must be a JSON object');
  const unknown = Object.keys(fields).find((name) => !known.split(', ').includes(name));
  return unknown === undefined ? fields : fail('each option', `one of ${known}`, unknown);
}

function scheduleIn({ every, cron, timeZone }: Fields): Schedule {
  if (every === undefined && cron !== undefined && timeZone !== undefined) {
    const [line, zone] = [plainLine(text('cron', cron)), text('timeZone', timeZone)];
    if (!/^\S+$/.test(zone)) fail('timeZone', "like 'Europe/Berlin' or 'UTC'", zone);
    if (line.includes(' and ')) fail('cron', 'one line', cron);
    return scheduleOf(`${line} ${zone}`);
  }
  if (every === undefined || cron !== undefined || timeZone !== undefined) {
    throw new RangeError("give either every, or cron with a timeZone such as 'Europe/Berlin'");
  }
  const { min, max } = EVERY_MS;
  const ms = whole('every', every, min, max, 'whole milliseconds, 1 s to 366 days');
  return scheduleOf(`every ${ms} ms`);
}

const duration = (name: string, value: unknown, min: number): number =>
  whole(name, value, min, EVERY_MS.max, `whole milliseconds, ${min} ms to 366 days`);

/** Throws a RangeError that names the mistake. */
export function jobTermsOf(bytes: Uint8Array): JobTerms {
  const known = 'every, cron, timeZone, missed, attempts, backoff, timeLimit, owner';
  const fields = fieldsOf(bytes, known);
  const { owner = '', missed = 'latest', attempts = 5, backoff = 5000, timeLimit } = fields;
  return {
    owner: text('owner', owner).slice(0, OWNER_LENGTH_MAX),
    schedule: scheduleIn(fields),
    missed:
      MISSED.find((one) => one === missed) ?? fail('missed', "'latest', 'all' or 'none'", missed),
    // For no limit, programs give the largest number of their language. The record holds less.
    attempts: Math.min(
      whole('attempts', attempts, 1, Infinity, 'a whole number, 1 or more'),
      NUMBER_MAX,
    ),
    backoff: duration('backoff', backoff, 0),
    timeLimit: timeLimit === undefined ? undefined : duration('timeLimit', timeLimit, 1),
  };
}

/** Throws a RangeError that names the mistake. */
export function groupTermsOf(bytes: Uint8Array): GroupTerms {
  const fields = fieldsOf(bytes, 'partitions, value, instance, ttl, reports, owner');
  const { partitions, owner = '', value = '', instance, ttl = 15_000, reports } = fields;
  const isName = typeof instance === 'string' && /^.{1,256}$/.test(instance);
  if (instance !== undefined && !isName) fail('instance', '1 to 256 characters', instance);
  const range = `a whole number from 1 to ${PARTITIONS_MAX}`;
  return {
    owner: text('owner', owner).slice(0, OWNER_LENGTH_MAX),
    value: text('value', value),
    partitions: whole('partitions', partitions, 1, PARTITIONS_MAX, range),
    instance: isName ? instance : undefined,
    ttl: duration('ttl', ttl, 0),
    reports: reports === true,
  };
}

/** For a check without a cluster. Throws the RangeError with which the cluster would refuse. */
export const scheduleOfOffer = (offer: object): Schedule =>
  jobTermsOf(utf8Bytes(JSON.stringify(offer))).schedule;

/** Why the controller would refuse this offer, if it would. */
export function mistakeIn(kind: Kind, bytes: Uint8Array): string | undefined {
  try {
    (kind === 'job' ? jobTermsOf : groupTermsOf)(bytes);
    return undefined;
  } catch (error) {
    return (error as RangeError).message;
  }
}

/** A key without a lease is no offer, because its instance could never be seen to die. */
export function offersIn<Terms>(
  keys: Keys,
  folder: Folder,
  termsOf: (bytes: Uint8Array) => Terms,
): Offers<Terms> {
  const prefix = folder + PART.offers;
  const offers: Offers<Terms> = { valid: [], invalid: [] };
  const seen = new Set<string>();
  for (const stored of keys.under(prefix).sort((a, b) => a.createRevision - b.createRevision)) {
    const id = idAfter(prefix, stored.key);
    if (stored.lease === 0n || seen.has(id) || !ID.test(id) || id in Object.prototype) continue;
    seen.add(id);
    try {
      offers.valid.push({ ...termsOf(stored.value), id, stored });
    } catch (error) {
      offers.invalid.push({ refused: (error as RangeError).message, id, stored });
    }
  }
  return offers;
}

const ORDER_FIELDS = ['due,attempt', 'due,attempt,ends', 'partitions,ask', 'refused'];

/** Leaves out any key that only has the name of an order. */
export const deleteOrders = (orders: readonly Stored[]): Write[] =>
  orders
    .filter(
      (one) => one.lease !== 0n && ORDER_FIELDS.includes(`${Object.keys(parse(one.value) ?? {})}`),
    )
    .map(({ key }) => ({ key, text: undefined }));
