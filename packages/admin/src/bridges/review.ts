// The input of the checks that `bridge add` runs before it proposes a command.
import type { ByteString } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { keyText } from '@lockstep/replica';
import {
  Allowance,
  type Binding,
  type BindOutcome,
  bindingsOf,
  checkBinding,
} from '@lockstep/state-machine';
import { inSlices } from '../replica-calls.ts';
import { type ApiCall, ApiError } from '../route.ts';
import { crossingAlarm, spellingAlarm } from './alarms.ts';
import { fullCrossingOf } from './authentication.ts';
import type { BridgeMonitor } from './bridge-monitor.ts';
import type { PlaceKinds } from './places.ts';
import { combined, Nesting, type SpellingFault, spellingFaults } from './spelling.ts';

interface Review {
  readonly replica: Replica;
  readonly kinds: PlaceKinds;
  readonly monitor: BridgeMonitor | undefined;
  readonly call: ApiCall;
  /** Bits of `Allowance`. */
  readonly allowed: number;
  /** The binding exists already, so its faults are only warnings. */
  readonly isStored: boolean;
}

/** Throws an ApiError, or resolves to warnings. */
export async function reviewBinding(binding: Binding, review: Review): Promise<string[]> {
  return [...reviewSpelling(binding, review), ...(await reviewAuthentication(binding, review))];
}

function reviewSpelling(binding: Binding, review: Review): string[] {
  const { replica, kinds, allowed, isStored } = review;
  const faults = spellingFaults(kinds, binding, (allowed & Allowance.Literal) !== 0);
  if (faults.length === 0) {
    const refusal = checkBinding(replica.state, (id) => kinds.get(id), binding);
    if (refusal !== undefined && refusal.kind !== 'unchanged') throw errorOf(refusal, binding.name);
    faults.push(...nestingFaults(kinds, binding, bindingsOf(replica.state)));
  }
  if (faults.length === 0) return [];
  const { cause, fix, mayBeMeant } = combined(faults);
  const hint = fix + (mayBeMeant ? ', or pass --literal if clients use it as written' : '');
  if (!isStored) throw new ApiError(400, cause, hint);
  const { reason } = spellingAlarm(binding.name, faults);
  return [`${reason} Remove it and ${hint}.`];
}

function nestingFaults(kinds: PlaceKinds, binding: Binding, others: Binding[]): SpellingFault[] {
  const nesting = new Nesting(kinds);
  nesting.add(binding);
  for (const other of others) {
    const below = nesting.faultOf(other);
    if (below !== undefined) return [below];
  }
  for (const other of others) nesting.add(other);
  return [nesting.faultOf(binding) ?? []].flat();
}

async function reviewAuthentication(binding: Binding, review: Review): Promise<string[]> {
  const { replica, kinds, monitor, call, allowed, isStored } = review;
  if (monitor === undefined || allowed & Allowance.CrossAuthentication) return [];
  const { known, unheard } = await monitor.survey();
  const crossing = await inSlices(call, fullCrossingOf(replica.state, kinds, known, binding));
  if (isStored) {
    if (crossing === undefined) return [];
    const { reason } = crossingAlarm(binding.name, crossing);
    return [`${reason} If this is intended, add --cross-authentication.`];
  }
  if (crossing !== undefined) {
    throw new ApiError(
      409,
      `this bridge would cross authentication: ${crossing}`,
      'pass --cross-authentication to let the clients of every place read, take and break the ' +
        'lock, or leave a protocol out with --without (docs/operations/security.md#bridges)',
    );
  }
  return unheard.map(
    (name) =>
      `Authentication was not checked on ${name}, which does not answer. ` +
      'An alarm is raised if it comes back with other settings.',
  );
}

export function errorOf(outcome: BindOutcome, name: ByteString): ApiError {
  const see = '`lockstep bridge list` shows what is bridged';
  switch (outcome.kind) {
    case 'invalid':
      return new ApiError(400, keyText(outcome.why));
    case 'overlaps':
      return new ApiError(409, `its name or a place overlaps '${keyText(outcome.other)}'`, see);
    case 'busy':
      if (outcome.why !== undefined) {
        return new ApiError(
          423,
          `lock '${keyText(outcome.lock)}' needs its bridge: ${outcome.why}`,
          'stop the clients of all places but one, let the holder release, and try again ' +
            'a minute after the last poll',
        );
      }
      return new ApiError(
        423,
        `lock '${keyText(outcome.lock)}' is in use in a way that cannot be carried over`,
        'try again when one protocol alone uses it, with no shares and no LOCK waiters',
      );
    default:
      return new ApiError(404, `'${keyText(name)}' is not bridged`, see);
  }
}
