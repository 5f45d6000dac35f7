// The hint for a name that is held in several protocols, with the command that bridges it.

import type { ByteString } from '@lockstep/model';
import { commandLine, type Word } from '@lockstep/model/names';
import { BRIDGE_LIMITS, type PlaceKind } from '@lockstep/state-machine';
import type { BridgeFindings } from '../api.ts';
import { excerpt, isPattern, nameWord, type PlaceKinds, protocolOf } from './places.ts';
import { spellingFaults } from './spelling.ts';

export type BridgeHint = NonNullable<BridgeFindings['hints']>[number];

export interface PlacedLock {
  readonly kind: PlaceKind;
  readonly location: ByteString;
}

/** Also strips what libraries add: `/locks/job`, `lock:job` and `job/lock` all become `job`. */
export const bareName = (location: ByteString): ByteString =>
  location.replace(/^\/?(locks?[/:])?|\/(\.?lock)?$/g, '');

const PYTHON_ETCD3 =
  "A bridge refuses python-etcd3's lock, so replace that one (docs/guides/fencing-python.md). ";

const mayBePythonEtcd3 = ({ kind, location }: PlacedLock): boolean =>
  protocolOf(kind) === 'etcd' && location.startsWith('/locks/');

function flagsOf(name: ByteString, { kind, location }: PlacedLock): Word[] {
  if (kind.defaultLocation?.(name) === location) return [];
  // `bridge add` drops the final slash of an etcd prefix.
  const slash = location.endsWith('/') && kind.form === 'queue' ? '/' : '';
  const flag = `--${protocolOf(kind)}`;
  const database = /\/(\d+)$/.exec(kind.name)?.[1];
  const place = [flag, nameWord(location + (kind.suffix ?? slash))];
  return database === undefined ? place : [...place, `${flag}-db ${database}`];
}

/**
 * The flags without which `bridge add` would refuse an unusual name. Undefined if it would refuse
 * the place of one of the locks in any case.
 */
function allowancesFor(
  kinds: PlaceKinds,
  name: ByteString,
  locks: readonly PlacedLock[],
): string[] | undefined {
  const hasFaults = ({ kind, location }: PlacedLock, isLiteral: boolean): boolean => {
    const places = [{ keyspace: kind.keyspace.id, location }];
    return spellingFaults(kinds, { name, places }, isLiteral).length > 0;
  };
  const isPossible = (place: PlacedLock): boolean =>
    place.kind.isLocation(place.location) && !hasFaults(place, true);
  if (!locks.every(isPossible)) return undefined;
  const defaults = [...kinds.values()].flatMap((kind) => {
    const location = kind.defaultLocation?.(name);
    const isHeld = locks.some((lock) => protocolOf(lock.kind) === protocolOf(kind));
    return location === undefined || isHeld ? [] : { kind, location };
  });
  const isOdd = [...locks, ...defaults.filter(isPossible)].some((one) => hasFaults(one, false));
  const left = defaults.filter((one) => !isPossible(one));
  return [
    ...left.map(({ kind }) => `--without ${protocolOf(kind)}`),
    ...(isOdd ? ['--literal'] : []),
  ];
}

/** `locks` have one bare name, and each another protocol. */
export function hintFor(kinds: PlaceKinds, locks: readonly PlacedLock[]): BridgeHint | undefined {
  const name = bareName(locks[0]?.location ?? '');
  // A final star would bridge other locks too.
  if (locks.length < 2 || name === '' || isPattern(name)) return undefined;
  if (locks.some(({ location }) => location.length > BRIDGE_LIMITS.bytes)) return undefined;
  const allowances = allowancesFor(kinds, name, locks);
  if (allowances === undefined) return undefined;
  const sorted = locks.toSorted((a, b) => (protocolOf(a.kind) < protocolOf(b.kind) ? -1 : 1));
  const protocols = sorted.map(({ kind }) => protocolOf(kind));
  const flags = sorted.flatMap((lock) => flagsOf(name, lock));
  const caveat = locks.some(mayBePythonEtcd3) ? PYTHON_ETCD3 : '';
  return {
    text:
      `The name ${excerpt(name)} is held in ${protocols.join(' and ')} at once. ${caveat}` +
      'If that is meant to be one lock, bridge it while at most one protocol uses it',
    command: commandLine`lockstep bridge add ${[nameWord(name), ...flags, ...allowances]}`,
  };
}
