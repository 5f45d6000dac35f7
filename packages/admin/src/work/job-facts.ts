// What a job's keys say, whatever the time is.
import {
  type Folder,
  historyOf,
  type JobControl,
  type JobRecord,
  type JobTerms,
  jobControlOf,
  jobRecordOf,
  jobTermsOf,
  type Keys,
  NO_CONTROL,
  nameOf,
  type Offer,
  offersIn,
  PART,
  type Stored,
} from '@lockstep/controller';
import { utf8Text } from '@lockstep/model';
import { cached } from './source.ts';

const USUAL_ATTEMPTS = 20;
/** Other keys may lie below a lock's name, and the search for its holder ends after so many. */
const LOCK_KEYS_MAX = 100;
const OWNER_BYTES_MAX = 256;

export interface Contender {
  readonly owner: string;
  readonly token: number;
}

export interface JobFacts {
  readonly folder: Folder;
  readonly record: JobRecord;
  readonly control: JobControl;
  readonly offers: readonly Offer<JobTerms>[];
  /** The instances of 0.11.0 that hold the job's former lock or wait for it, the oldest first. */
  readonly rivals: readonly Contender[];
  /** See `JobView`. */
  readonly isOld: boolean;
  /** Set by `durationsOf`. */
  durations?: readonly number[];
}

export const ownerIn = (value: Uint8Array): string => utf8Text(value.subarray(0, OWNER_BYTES_MAX));

const queueOf = (keys: readonly Stored[]): Contender[] =>
  keys
    .filter(({ lease }) => lease !== 0n)
    .map(({ value, createRevision: token }) => ({ owner: ownerIn(value), token }))
    .sort((a, b) => a.token - b.token);

/** Undefined unless the folder has a job's record. */
export const jobFactsOf = cached((keys, folder): JobFacts | undefined => {
  const stored = keys.get(folder + PART.record);
  const record = stored && jobRecordOf(stored.value);
  if (record === undefined) return undefined;
  const offers = offersIn(keys, folder, jobTermsOf).valid;
  const queue = keys.under(folder + PART.queue);
  return {
    folder,
    record,
    control: jobControlOf(keys.get(folder + PART.control)) ?? NO_CONTROL,
    offers,
    rivals: queueOf(queue.filter(({ key }) => !key.startsWith(folder + PART.jobOrders))),
    // Only the controller writes a reading, and only for a job that has had an offer.
    isOld: offers.length === 0 && record.reading === undefined,
  };
});

/** Those of the job's last successful attempts. */
export function durationsOf(keys: Keys, facts: JobFacts): readonly number[] {
  const { last } = facts.record;
  facts.durations ??= (facts.isOld && last ? [last] : historyOf(keys, facts.folder, USUAL_ATTEMPTS))
    .filter(({ outcome }) => outcome === 'succeeded')
    .map(({ startedAt, endedAt = startedAt }) => Math.max(0, endedAt - startedAt));
  return facts.durations;
}

/** The job's lock lies outside its folder, so this is never cached. */
export function holderOf(keys: Keys, { folder, record, rivals }: JobFacts): Contender | undefined {
  const { run } = record;
  if (run?.instance === undefined && rivals.length > 0) return rivals[0];
  // The controller ends an attempt as soon as its hold has gone.
  if (run?.instance !== undefined && run.outcome === 'running') {
    return { owner: run.owner, token: run.token };
  }
  const lock = `${nameOf(folder)}/`;
  const below = keys.under(lock, LOCK_KEYS_MAX);
  return queueOf(below.filter(({ key }) => /^[\da-f]+(-\w+)?$/.test(key.slice(lock.length))))[0];
}
