// What a member reports when apply throws. It then exits, so it leaves the report in its data
// directory, for `doctor` and for its own next start. It never skips a step by itself.
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Alarm } from '@lockstep/admin/api';
import {
  BinaryFormatError,
  type Index,
  InvariantError,
  printable,
  quotedKey,
} from '@lockstep/model';
import type { ApplyStep } from '@lockstep/state-machine';
import { shellWord } from '../client/output.ts';
import { VERSION } from '../version.ts';

const FILE = 'apply-failure.json';
const KEYS_SHOWN_MAX = 5;
const PAUSE_MS = 30_000;

const REMEDY =
  'If a majority still serves, restart this member, and replace it if it fails again. ' +
  'If all fail on this entry, stop them, and run this on one (docs/operations/recovery.md):';

export interface ApplyFailure {
  readonly cluster: string;
  readonly member: string;
  readonly version: string;
  readonly index: Index;
  readonly step: string;
  /** The previous start failed on the same entry. */
  readonly isRepeated: boolean;
}

export function describeStep({ index, kind, name, tenant, keys }: ApplyStep): string {
  const parts = [kind === 'expiry' ? `the expiry of ${name}` : name];
  parts.push(tenant === undefined ? 'no tenant' : `tenant ${tenant}`);
  parts.push(...keys.slice(0, KEYS_SHOWN_MAX).map((key) => `key ${quotedKey(key)}`));
  if (keys.length > KEYS_SHOWN_MAX) parts.push(`${keys.length - KEYS_SHOWN_MAX} more keys`);
  return `entry ${index} (${parts.join(', ')})`;
}

/** Leaves out a message that may quote a value, as those of `BigInt` and `JSON.parse` do. */
export function stackWithoutValues(error: Error): string {
  const { name, message, stack = '' } = error;
  const isSafe =
    error instanceof InvariantError ||
    error instanceof BinaryFormatError ||
    /^(Array buffer allocation failed|Maximum call stack size exceeded)$/.test(message);
  const frames = stack.replace(`: ${message}`, '').match(/^ {4}at .*/gm) ?? [];
  return [isSafe ? `${name}: ${printable(message)}` : name, ...frames].join('\n');
}

export function recordFailure(
  path: string,
  { cluster, name }: { readonly cluster: string; readonly name: string },
  step: ApplyStep,
): ApplyFailure {
  const { index } = step;
  const isRepeated = readFailure(path)?.index === index;
  const failure = {
    cluster,
    member: name,
    version: VERSION,
    index,
    step: describeStep(step),
    isRepeated,
  };
  try {
    writeFileSync(join(path, FILE), `${JSON.stringify(failure)}\n`, { mode: 0o600, flush: true });
  } catch {
    // The log has the same report.
  }
  return failure;
}

/** The report is only advice, so one that is damaged, or of a former cluster, is ignored. */
export function readFailure(path: string): ApplyFailure | undefined {
  const firstLine = (name: string): ApplyFailure =>
    JSON.parse(readFileSync(join(path, name), 'utf8').split('\n')[0]!);
  try {
    const failure = firstLine(FILE);
    const isCurrent = failure.cluster === firstLine('identity.json').cluster;
    return isCurrent && Number.isSafeInteger(failure.index) ? failure : undefined;
  } catch {
    return undefined;
  }
}

const alarm = (member: string, step: string, command: string): Alarm => ({
  id: 'apply-failed',
  level: 'error',
  member,
  reason: `${member} could not apply ${step}.`,
  remedy: REMEDY,
  command,
});

export const skipCommand = (path: string, index: Index): string =>
  `lockstep recover --data-dir ${shellWord(resolve(path))} --skip-failed ${index}`;

export const failureAlarm = (path: string, { member, step, index }: ApplyFailure): Alarm =>
  alarm(member, step, skipCommand(path, index));

export function failureText(path: string, failure: ApplyFailure): string {
  const { reason, remedy, command } = failureAlarm(path, failure);
  return `${reason} ${remedy} ${command}`;
}

/** The inverse of `failureText`, which a pausing member gives as its answer on the admin port. */
export function alarmInText(text: string): Alarm | undefined {
  // A key comes before the remedy, and may contain any text.
  const at = text.lastIndexOf(` ${REMEDY} `);
  const found = at > 0 && /^(\S+) could not apply (.*)\.$/.exec(text.slice(0, at));
  return found ? alarm(found[1]!, found[2]!, text.slice(at + REMEDY.length + 2)) : undefined;
}

/** Under a supervisor, a member that fails at once would never be up when `doctor` asks. */
export const pauseMsAfter = (failure: ApplyFailure | undefined): number =>
  failure?.isRepeated && failure.version === VERSION ? PAUSE_MS : 0;

/** Raises the alarm until the member has passed the entry, and then removes the report. */
export function failureCheck(path: string, appliedIndex: () => Index): () => Alarm[] {
  let failure = readFailure(path);
  return () => {
    if (failure === undefined) return [];
    if (appliedIndex() < failure.index) return [failureAlarm(path, failure)];
    failure = undefined;
    rmSync(join(path, FILE), { force: true });
    return [];
  };
}
