import type { IncomingMessage } from 'node:http';
import type { LockstepError } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import {
  acceptedValues,
  acceptsOption,
  type ClusterOption,
  type CommandOutcome,
  encodeSetOption,
  levelError,
  type OptionSetting,
  PREFERRED_LEADERS_OPTION,
  QUOTA_OPTION,
  type SetOptionOutcome,
  TENANTS_SHARE,
} from '@lockstep/state-machine';
import { tenantsOf } from '@lockstep/tenants';
import { type Audit, auditOf, type RecordAct, reasonOf } from './audit.ts';
import { type Answer, readJsonBody } from './json-body.ts';

/** One cluster option as `/options` shows it: its definition, and what it is set to. */
export interface OptionRow extends ClusterOption {
  readonly value: number | string | boolean;
  /** Range in words. */
  readonly accepted: string;
}

/** The response of `GET /options`. */
export interface OptionTable {
  readonly options: readonly OptionRow[];
}

const rowOf = ({ option, value }: OptionSetting): OptionRow => ({
  ...option,
  value,
  accepted: acceptedValues(option),
});

const failed = (answer: Answer) => (error: LockstepError) =>
  answer(503, { error: error.message, hint: error.hint, outcome: error.outcome });

/** Every cluster option with its value, linearizable. */
export function showOptions(replica: Replica, answer: Answer): void {
  replica.readIndex({
    reached: () => answer(200, { options: replica.state.options().map(rowOf) }),
    failed: failed(answer),
  });
}

/** Sets one cluster option through the log: body `{"name": …, "value": …, "reason": …}`. */
export function setOption(
  replica: Replica,
  request: IncomingMessage,
  answer: Answer,
  audit?: Audit,
): void {
  readJsonBody(request, answer, (body) =>
    proposeOption(replica, body, answer, auditOf(request, audit)),
  );
}

function proposeOption(
  replica: Replica,
  { name, value, reason }: Readonly<Record<string, unknown>>,
  answer: Answer,
  record: RecordAct,
): void {
  const setting = replica.state.options().find(({ option }) => option.name === name);
  if (setting === undefined) {
    answer(404, { error: `no cluster option ${shown(name)}; GET /options lists them` });
    return;
  }
  const { option } = setting;
  const isScalar = typeof value === 'number' || typeof value === 'string' || value === !!value;
  if (!isScalar || !acceptsOption(option, value)) {
    answer(400, {
      error: `${option.name}: ${shown(value)} is not accepted; ${acceptedValues(option)}`,
    });
    return;
  }
  if ((option.since ?? 0) > replica.state.featureLevel) {
    failed(answer)(levelError(replica.state, option.since ?? 0));
    return;
  }
  const conflict =
    (option.name === PREFERRED_LEADERS_OPTION.name && unknownMember(replica, String(value))) ||
    (option.name === QUOTA_OPTION.name && belowTenants(replica, Number(value)));
  if (conflict) {
    answer(409, { error: `${option.name}: ${conflict}` });
    return;
  }
  const act = { action: 'set option', subject: `${name}=${value}`, reason: reasonOf(reason) };
  replica.submit(encodeSetOption(option.name, value), {
    applied: (outcome) => {
      if (outcome.kind === 'done' && outcome.result === 'set') record(act);
      answerApplied(outcome, { ...rowOf(setting), value }, answer);
    },
    failed: (error) => {
      if (error.outcome === 'unknown') record({ ...act, outcome: 'unknown' });
      failed(answer)(error);
    },
  });
}

/** Refuses an unknown member name, because a typo would silently have no effect. */
function unknownMember({ state }: Replica, list: string): string | undefined {
  const members = state
    .members()
    .map(({ name }) => name)
    .filter((name) => name !== '');
  const names = list.split(',').map((name) => name.trim());
  const unknown = names.find((name) => name !== '' && !members.includes(name));
  return unknown && `no member is named '${unknown}'; the members are ${members.join(', ')}`;
}

function belowTenants({ state }: Replica, quota: number): string | undefined {
  const needed = Math.ceil(tenantsOf(state).reservedBytes / TENANTS_SHARE);
  if (quota < 0 || (quota || QUOTA_OPTION.default) >= needed) return undefined;
  return `the tenants' quotas need at least ${needed}; lower them with \`lockstep tenant set\``;
}

/** An object may be nested too deeply for JSON.stringify. */
function shown(given: unknown): string | undefined {
  return typeof given === 'object' ? 'an object' : JSON.stringify(given);
}

/** The option is validated again at apply, where an older member may know other ranges. */
function answerApplied(outcome: CommandOutcome, row: OptionRow, answer: Answer): void {
  if (outcome.kind === 'void') {
    answer(503, { error: `not applied: ${outcome.reason}`, outcome: 'failed' });
    return;
  }
  const result = outcome.result as SetOptionOutcome;
  if (result === 'set') answer(200, row);
  else answer(400, { error: `${row.name}: ${result}` });
}
