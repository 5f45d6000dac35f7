import { type ByteString, fromByteString, LeaseKind, utf8Text } from '@lockstep/model';
import type { Lease, LockRow, StateView } from '@lockstep/state-machine';
import { baseName, parentPath } from '../wire/paths.ts';
import { groupsOf } from './groups.ts';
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
const KAZOO_GATE = '-__lock__';
const CURATOR_GATE = '/locks';

/**
 * Locks that client-side recipes hold, told from the names of ephemeral nodes and sorted by name.
 * Of sequential siblings the oldest holds, or all readers before the first writer; of a semaphore
 * all who have a permit. A node's creation revision is its fencing token.
 */
export function listZookeeperLocks(state: StateView): RecipeRow[] {
  const all = contendersOf(state).sort((a, b) => a.czxid - b.czxid);
  const semaphores = new Set(all.filter(({ wants }) => wants === 'permit').map(({ lock }) => lock));
  const nameOf = ({ lock, wants }: Contender): ByteString => {
    const gate = [KAZOO_GATE, CURATOR_GATE].find((end) => lock.endsWith(end));
    if (gate === undefined || wants === 'permit') return lock;
    const guarded = lock.slice(0, -gate.length);
    return semaphores.has(guarded) ? guarded : lock;
  };
  return [...groupsOf(all.map((one) => [nameOf(one), one] as const))]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, contenders]) => {
      const { holders, waiters } = (semaphores.has(name) ? ofSemaphore : ofLock)(contenders);
      const [first, ...sharers] = holders.map((one) => partyOf(state, one));
      const queue = waiters.map((one) => partyOf(state, one));
      const others = { waiters: queue.length, sharers, queue };
      return { door: 'zookeeper', name: shown(name), ...first!, ...others };
    });
}

function contendersOf(state: StateView): Contender[] {
  const contenders: Contender[] = [];
  for (const lease of state.leases(LeaseKind.ZooKeeper)) {
    for (const { key } of state.leaseKeys(lease.handle)) {
      const path = pathOfNodeKey(key);
      const claim = path === undefined ? undefined : claimOf(state, path);
      if (path === undefined || claim === undefined) continue;
      const czxid = findNode(state, path)?.czxid ?? 0;
      contenders.push({ ...claim, node: baseName(path), czxid, lease });
    }
  }
  return contenders;
}

type Claim = Pick<Contender, 'lock' | 'wants'>;

function claimOf(state: StateView, path: ByteString): Claim | undefined {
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

function ofLock(contenders: readonly Contender[]): Standing {
  // Nodes of one multi have one revision: their numbers decide.
  const numberOf = ({ node }: Contender): number => Number(node.slice(-10));
  const line = [...contenders].sort((a, b) => a.czxid - b.czxid || numberOf(a) - numberOf(b));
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
