// The wording of what members and `doctor` report about bridges.
import type { ByteString } from '@lockstep/model';
import {
  Allowance,
  allowancesOf,
  type RefusedClaims,
  STRICT_BRIDGE_LEVEL,
  type StateView,
  type UnservedClaim,
} from '@lockstep/state-machine';
import type { Alarm } from '../api.ts';
import { excerpt, quoted } from './places.ts';
import type { SpellingFault } from './spelling.ts';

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

export function crossingAlarm(state: StateView, name: ByteString, crossing: string): Alarm {
  const reason =
    `The bridge ${quoted(name)} crosses authentication: ${crossing}. ` +
    'A client of any of its places can read, take and break the lock.';
  const remedy =
    'Remove the bridge and add it again with --without PROTOCOL, or protect all ports alike ' +
    '(docs/operations/security.md#bridges). If this is intended, ';
  const isStored = state.featureLevel >= STRICT_BRIDGE_LEVEL;
  return warning(
    'bridge-authentication',
    reason,
    remedy + (isStored ? 'allow it with this command.' : 'allow it once all members are upgraded.'),
    isStored ? `lockstep bridge allow ${quoted(name)} --cross-authentication` : 'lockstep status',
  );
}

export function spellingAlarm(name: ByteString, faults: readonly SpellingFault[]): Alarm {
  const causes = faults.map(({ cause }) => cause).join('; ');
  const fixes = faults.map(({ fix }) => fix).join(', and ');
  const literal = faults.every(({ mayBeMeant }) => mayBeMeant)
    ? ` If clients use it as written, run: lockstep bridge allow ${quoted(name)} --literal`
    : '';
  return warning(
    'bridge-spelling',
    `The bridge ${quoted(name)} may not bind the keys that its clients use: ${causes}.`,
    `It keeps its places until you remove it. To add it again, ${fixes}.${literal}`,
  );
}

const OTHER_CLIENT =
  'Change that client to a lock that can be bridged (docs/guides/bridge.md), or remove the bridge.';

const claimText = ({ place, key, lock }: UnservedClaim): string =>
  `${place} ${excerpt(key)} of the bridged lock ${excerpt(lock)}`;

const sentence = (text: string): string => text.replace(/\.?$/, '.');

/** The latest first. */
export function refusalAlarms(state: StateView, withinMs: number, limit: number): Alarm[] {
  const describe = (refused: RefusedClaims): Alarm => {
    const { count, lastAt, cause } = refused;
    const seconds = Math.round((state.time - lastAt) / 1000);
    const ago = seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`;
    const times = count === 1 ? `${ago} ago` : `${count} times, last ${ago} ago`;
    const reason = `A client was refused at ${claimText(refused)} ${times}: ${sentence(cause)}`;
    return warning('bridge-refused', reason, OTHER_CLIENT);
  };
  return (state.refusedClaims?.() ?? [])
    .filter(({ lastAt }) => state.time - lastAt < withinMs)
    .reverse()
    .slice(0, limit)
    .map(describe);
}

export function unservedAlarm(state: StateView, claim: UnservedClaim): Alarm {
  const isAhead = state.featureLevel < STRICT_BRIDGE_LEVEL;
  const when = isAhead ? 'once the last member is upgraded' : 'at its next claim';
  const effect = `The client at ${claimText(claim)} will be refused ${when}`;
  return warning('bridge-unserved', `${effect}: ${sentence(claim.cause)}`, OTHER_CLIENT);
}
