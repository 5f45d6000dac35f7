import {
  type ByteString,
  fromByteString,
  groupSliced,
  LeaseKind,
  mapSliced,
  runWhole,
  type Sliced,
  sortSliced,
  utf8Text,
} from '@lockstep/model';
import type { Lease, LockRow, StateView } from '@lockstep/state-machine';
import { baseName, parentPath } from '../wire/paths.ts';
import { findNode, pathOfNodeKey } from './tree.ts';

type Party = Pick<LockRow, 'holder' | 'token' | 'leaseMsLeft'>;

/** A lock under its oldest holder, with those who hold it too and those who wait, in order. */
export interface RecipeRow extends LockRow {
  readonly sharers: readonly Party[];
  readonly queue: readonly Party[];
}

interface Contender {
  /** Path of the lock as its users name it. */
  readonly lock: ByteString;
  /** `permit`: one of the places of a semaphore. */
  readonly wants: 'alone' | 'shared' | 'permit';
  readonly node: ByteString;
  readonly czxid: number;
  readonly lease: Lease;
}

const SEQUENTIAL = /\d{10}$/;
/** As Curator, kazoo and ZooKeeper's own page of recipes name a reader. */
const READER = /(__READ__|__rlock__|(^|-)read-)\d{10}$/;
const CURATOR_PERMIT = /\/leases\/[^/]*lease-\d{10}$/;
const KAZOO_PERMIT = /^[0-9a-f]{32}$/;
/** Behind the path of a semaphore: the mutex at which those queue who want a permit. */
export const KAZOO_GATE = '-__lock__';
export const CURATOR_GATE = '/locks';

/** The semaphore that a mutex would guard, judged by its path alone. */
export function semaphoreBehind(lock: ByteString): ByteString | undefined {
  if (lock.endsWith(CURATOR_GATE)) return lock.slice(0, -CURATOR_GATE.length);
  return lock.endsWith(KAZOO_GATE) ? lock.slice(0, -KAZOO_GATE.length) : undefined;
}

export const isSequential = (path: ByteString): boolean => SEQUENTIAL.test(path);

/**
 * Locks that client-side recipes hold, told from the names of ephemeral nodes and sorted by name.
 * Of sequential siblings the oldest holds, or all readers before the first writer; of a semaphore
 * all who have a permit. A node's creation revision is its fencing token.
 */
export function listZookeeperLocks(state: StateView): RecipeRow[] {
  return runWhole(zookeeperLocks(state));
}

/** Nodes of one multi have one revision: their numbers decide. */
const byAge = (a: Contender, b: Contender): number =>
  a.czxid - b.czxid || Number(a.node.slice(-10)) - Number(b.node.slice(-10)) || 0;

/** The same in slices. */
export function* zookeeperLocks(state: StateView): Sliced<RecipeRow[]> {
  const all = yield* sortSliced(yield* contendersOf(state), byAge);
  const semaphores = new Set<ByteString>();
  for (const { wants, lock } of all) {
    if (wants === 'permit') semaphores.add(lock);
    yield;
  }
  const nameOf = ({ lock, wants }: Contender): ByteString => {
    const guarded = semaphoreBehind(lock);
    if (guarded === undefined || wants === 'permit') return lock;
    return semaphores.has(guarded) ? guarded : lock;
  };
  const rows: RecipeRow[] = [];
  for (const [name, contenders] of yield* groupSliced(all, nameOf)) {
    const { holders, waiters } = (semaphores.has(name) ? ofSemaphore : ofLock)(contenders);
    const parties = yield* mapSliced(holders, (one) => partyOf(state, one));
    const queue = yield* mapSliced(waiters, (one) => partyOf(state, one));
    const others = { waiters: queue.length, sharers: parties.slice(1), queue };
    rows.push({ door: 'zookeeper', name: shown(name), ...parties[0]!, ...others });
  }
  return rows;
}

function* contendersOf(state: StateView): Sliced<Contender[]> {
  const contenders: Contender[] = [];
  for (const lease of state.eachLease(LeaseKind.ZooKeeper)) {
    for (const { key } of state.eachLeaseKey(lease.handle)) {
      const path = pathOfNodeKey(key);
      const claim = path === undefined ? undefined : claimOf(state, path);
      if (path !== undefined && claim !== undefined) {
        const czxid = findNode(state, path)?.czxid ?? 0;
        contenders.push({
          lock: claim.lock,
          wants: claim.wants,
          node: baseName(path),
          czxid,
          lease,
        });
      }
      yield;
    }
    yield;
  }
  return contenders;
}

export type Claim = Pick<Contender, 'lock' | 'wants'>;

export function claimOf(state: StateView, path: ByteString): Claim | undefined {
  const [lock, node] = [parentPath(path), baseName(path)];
  if (CURATOR_PERMIT.test(path)) return { lock: parentPath(lock), wants: 'permit' };
  if (KAZOO_PERMIT.test(node) && findNode(state, lock + KAZOO_GATE) !== undefined) {
    return { lock, wants: 'permit' };
  }
  if (!SEQUENTIAL.test(node)) return undefined;
  return { lock, wants: READER.test(node) ? 'shared' : 'alone' };
}

/** There is always a holder. */
interface Standing {
  readonly holders: readonly Contender[];
  readonly waiters: readonly Contender[];
}

function ofLock(line: readonly Contender[]): Standing {
  const writer = line.findIndex(({ wants }) => wants === 'alone');
  const count = writer === -1 ? line.length : Math.max(1, writer);
  return { holders: line.slice(0, count), waiters: line.slice(count) };
}

/** With Curator the first at the gate makes its permit at once, and stays until that counts. */
function ofSemaphore(contenders: readonly Contender[]): Standing {
  const permits = contenders.filter(({ wants }) => wants === 'permit');
  const waiters = contenders.filter(({ wants }) => wants !== 'permit');
  const [next, newest] = [waiters[0], permits.at(-1)!];
  const isEarly =
    permits.length > 1 &&
    next?.lock.endsWith(CURATOR_GATE) === true &&
    next.lease.id === newest.lease.id &&
    next.czxid < newest.czxid;
  return { holders: isEarly ? permits.slice(0, -1) : permits, waiters };
}

const shown = (text: ByteString): string => utf8Text(fromByteString(text));

function partyOf(state: StateView, { lease, node, czxid }: Contender): Party {
  return {
    holder: `0x${lease.id.toString(16)} ${shown(node)}`,
    token: czxid,
    leaseMsLeft: Math.max(0, lease.deadline - state.time),
  };
}
