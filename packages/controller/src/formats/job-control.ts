// What operators have asked of a job. The admin port writes it, and the controller ticks it off.
import type { Stored } from '../store.ts';
import { type Gap, gapOf } from './job-record.ts';
import { countOf, type Fields, FORMAT, isFields, listOf, parseMarked, textOf } from './json.ts';

/** One run for a time, or a run for each of the schedule's times in a range, ends included. */
export type Request = { readonly due: number } | Gap;

/** Why an operator has paused a job or drained an instance, who that was, and when. */
export interface Note {
  readonly reason: string;
  readonly by: string;
  readonly at: number;
}

export const noteIn = ({ reason, by, at }: Fields): Note => ({
  reason: textOf(reason) ?? '',
  by: textOf(by) ?? '',
  at: countOf(at) ?? 0,
});

export interface JobControl {
  /** No scheduled run or retry begins. Requests still run. */
  readonly paused?: Note | undefined;
  readonly requests: readonly Request[];
  /** End the unfinished run for this due time, and do not repeat it. */
  readonly cancel?: number | undefined;
  /** Forget the times that a wrong clock has recorded as done, and the gap of a restore. */
  readonly reset?: true | undefined;
}

/** The admin port adds no more. Others are ignored, because one step may go through them all. */
export const REQUESTS_MAX = 100;

export const NO_CONTROL: JobControl = { requests: [] };

function requestOf(fields: unknown): Request | undefined {
  const due = isFields(fields) ? countOf(fields.due) : undefined;
  return due === undefined ? gapOf(fields) : { due };
}

/** Undefined unless the key exists and has the controller's mark. */
export function jobControlOf(stored: Stored | undefined): JobControl | undefined {
  const fields = parseMarked(stored);
  if (fields === undefined) return undefined;
  const { paused } = fields;
  return {
    paused: isFields(paused) ? noteIn(paused) : undefined,
    requests: listOf(fields.requests)
      .slice(0, REQUESTS_MAX)
      .flatMap((one) => requestOf(one) ?? []),
    cancel: countOf(fields.cancel),
    reset: fields.reset === true || undefined,
  };
}

/** Undefined if nothing is asked, and the key is to be deleted. */
export function jobControlFields(control: JobControl): object | undefined {
  const { paused, requests, cancel, reset } = control;
  if (!paused && requests.length === 0 && cancel === undefined && !reset) return undefined;
  return { format: FORMAT, paused, requests, cancel, reset };
}
