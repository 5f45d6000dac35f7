// What an instance says about the run that it was given.
import type { ByteString } from '@lockstep/model';
import { toByteString, utf8Bytes } from '@lockstep/model';
import type { Stored } from '../store.ts';
import { countOf, parse, textOf } from './json.ts';

const OUTCOMES = ['given', 'running', 'succeeded', 'failed', 'stopped', 'lost'] as const;
const OUTPUT_LENGTH_MAX = 4096;

export interface JobReport {
  /** The controller writes `given`. `stopped` is a clean stop, and `lost` the loss of the hold. */
  readonly outcome: (typeof OUTCOMES)[number];
  readonly token: number;
  /** The key by which the instance holds the job's lock. */
  readonly lock: ByteString | undefined;
  readonly error: string | undefined;
  readonly exitCode: number | undefined;
  /** The end of what a command has printed. */
  readonly output: string | undefined;
}

const UNREADABLE = `the report must be JSON with an outcome: ${OUTCOMES.slice(1).join(', ')}`;

/** A report that cannot be read is a failure, so that the worker's author sees why. */
export function jobReportOf({ value, modRevision }: Stored): JobReport {
  const fields = parse(value) ?? {};
  const outcome = OUTCOMES.find((one) => one === fields.outcome);
  const { lock, output } = fields;
  return {
    outcome: outcome ?? 'failed',
    // The transaction that takes the lock may also report the start, before it knows its token.
    token: countOf(fields.token) ?? (outcome === 'running' ? modRevision : 0),
    lock: typeof lock === 'string' ? toByteString(utf8Bytes(lock)) : undefined,
    error: outcome ? textOf(fields.error) : UNREADABLE,
    exitCode: countOf(fields.exitCode),
    output: typeof output === 'string' ? output.slice(-OUTPUT_LENGTH_MAX) : undefined,
  };
}
