// The wording of what members and `doctor` report about bridges.

import type { ByteString } from '@lockstep/model';
import { commandLine } from '@lockstep/model/names';
import {
  Allowance,
  allowancesOf,
  bridgedLock,
  REFUSED_NAME_BYTES_MAX,
  type RefusedClaims,
  type StateView,
  type UnservedClaim,
} from '@lockstep/state-machine';
import type { Alarm } from '../api.ts';
import { excerpt, nameWord, quoted } from './places.ts';
import { combined, type SpellingFault } from './spelling.ts';

export const warning = (
  id: string,
  reason: string,
  remedy: string,
  command = 'lockstep bridge list',
): Alarm => ({ id, level: 'warning', reason, remedy, command });

export const mayCross = (state: StateView, name: ByteString): boolean =>
  (allowancesOf(state, name) & Allowance.CrossAuthentication) !== 0;

export const isLiteral = (state: StateView, name: ByteString): boolean =>
  (allowancesOf(state, name) & Allowance.Literal) !== 0;

/** Adds the `command` with which the operator can accept the finding. */
function allowable(alarm: Alarm, command: string): Alarm {
  return {
    ...alarm,
    remedy: `${alarm.remedy} If it is intended, allow it with this command.`,
    command,
  };
}

export function crossingAlarm(name: ByteString, crossing: string): Alarm {
  const alarm = warning(
    'bridge-authentication',
    `The bridge ${quoted(name)} crosses authentication: ${crossing}. ` +
      'A client of any of its places can read, take and break the lock.',
    'Remove the bridge and add it again with --without PROTOCOL, or use only client certificates ' +
      '(docs/operations/security.md#bridges).',
  );
  return allowable(
    alarm,
    commandLine`lockstep bridge allow ${nameWord(name)} --cross-authentication`,
  );
}

export function spellingAlarm(name: ByteString, faults: readonly SpellingFault[]): Alarm {
  const { cause, fix, mayBeMeant } = combined(faults);
  const alarm = warning(
    'bridge-spelling',
    `The bridge ${quoted(name)} may not bind the keys that its clients use: ${cause}.`,
    `It keeps its places until you remove it. To add it again, ${fix}.`,
  );
  if (!mayBeMeant) return alarm;
  return allowable(alarm, commandLine`lockstep bridge allow ${nameWord(name)} --literal`);
}

const OTHER_CLIENT =
  'Change that client to a lock that can be bridged (docs/guides/bridge.md), or remove the bridge.';

const claimText = ({ place, key, lock }: UnservedClaim): string =>
  `${place} ${excerpt(key)} of the bridged lock ${excerpt(lock)}`;

const sentence = (text: string): string => text.replace(/\.?$/, '.');

/** A long name was truncated when it was recorded, so it cannot be looked up. */
const mayBeBridged = (state: StateView, lock: ByteString): boolean =>
  lock.length >= REFUSED_NAME_BYTES_MAX || bridgedLock(state, lock) !== undefined;

/** Newest first. Omits the refusals of a bridge that has been removed. */
export function refusalAlarms(state: StateView, withinMs: number, limit: number): Alarm[] {
  const describe = (refused: RefusedClaims): Alarm => {
    const { count, lastAt, cause } = refused;
    const seconds = Math.round((state.time - lastAt) / 1000);
    const ago = seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`;
    const times = count === 1 ? `${ago} ago` : `${count} times, last ${ago} ago`;
    const reason = `A client was refused at ${claimText(refused)} ${times}: ${sentence(cause)}`;
    return warning('bridge-refused', reason, OTHER_CLIENT);
  };
  return state
    .refusedClaims()
    .filter(({ lock, lastAt }) => state.time - lastAt < withinMs && mayBeBridged(state, lock))
    .reverse()
    .slice(0, limit)
    .map(describe);
}

export function unservedAlarm(claim: UnservedClaim): Alarm {
  const effect = `The client at ${claimText(claim)} will be refused at its next claim`;
  return warning('bridge-unserved', `${effect}: ${sentence(claim.cause)}`, OTHER_CLIENT);
}
