// Reads what the client libraries store; see docs/internals/client.md. Any client can write these
// keys, so each function returns undefined for a value of another shape.
import type { ByteString } from '@lockstep/model';
import type { InstanceView, JobRunView, JobView } from './api.ts';

export const JOB_RECORD = '.job/record';
export const GROUP_PLAN = '.group/plan';

export const isWorkKey = (key: ByteString): boolean =>
  key.endsWith(JOB_RECORD) || key.endsWith(GROUP_PLAN);

const PARTITIONS_MAX = 65_536;
/** The last time that a `Date` can hold. */
const TIME_MAX = 8.64e15;

type Fields = Readonly<Record<string, unknown>>;

const fieldsOf = (value: unknown): Fields => Object(value);
const isCount = (value: unknown, max = TIME_MAX): value is number =>
  Number.isInteger(value) && (value as number) >= 0 && (value as number) <= max;
const isText = (value: unknown): value is string => typeof value === 'string';

function parse(bytes: Uint8Array): Fields {
  try {
    return fieldsOf(JSON.parse(new TextDecoder().decode(bytes)));
  } catch {
    return {};
  }
}

function runOf(value: unknown): JobRunView | undefined {
  const { due, attempt, outcome, owner, startedAt, endedAt } = fieldsOf(value);
  if (!isCount(due) || !isCount(attempt) || !isCount(startedAt)) return undefined;
  if (!isText(outcome) || !isText(owner)) return undefined;
  return {
    due,
    attempt,
    outcome,
    owner,
    startedAt,
    endedAt: isCount(endedAt) ? endedAt : undefined,
  };
}

export type JobRecord = Pick<JobView, 'schedule' | 'next' | 'run' | 'last'> & { after: number };

export function jobRecordOf(bytes: Uint8Array): JobRecord | undefined {
  const { schedule, after, next, run, last } = parse(bytes);
  if (!isText(schedule) || !isCount(after) || !isCount(next)) return undefined;
  return { schedule, after, next, run: runOf(run), last: runOf(last) };
}

export interface Plan {
  readonly partitions: number;
  shareOf(id: string): number[];
}

/** A plan lists every partition. So the survey's cost follows the bytes that a quota limits. */
export function planOf(bytes: Uint8Array): Plan | undefined {
  const { partitions, shares } = parse(bytes);
  if (!isCount(partitions, PARTITIONS_MAX) || typeof shares !== 'object') return undefined;
  if (Object.values(fieldsOf(shares)).flat().length !== partitions) return undefined;
  const shareOf = (id: string): number[] =>
    [fieldsOf(shares)[id]].flat().filter((one) => isCount(one, partitions - 1));
  return { partitions, shareOf };
}

export function instanceOf(bytes: Uint8Array): Pick<InstanceView, 'owner' | 'value'> | undefined {
  const { owner, value } = parse(bytes);
  return isText(owner) && isText(value) ? { owner, value } : undefined;
}
