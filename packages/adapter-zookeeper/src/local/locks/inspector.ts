import {
  ascending,
  type ByteString,
  LeaseKind,
  runWhole,
  type Sliced,
  toByteString,
} from '@lockstep/model';
import {
  type Contender,
  commonEnding,
  inspectedLocks,
  keyText,
  type LockEnding,
  type LockInspector,
  type LockObserver,
  type LockParty,
  LockQueues,
  type QueueRules,
  RELEASED,
} from '@lockstep/replica';
import {
  type AppliedTransaction,
  encodeForcedRelease,
  type LiveRecord,
  type LockRow,
  type StateView,
} from '@lockstep/state-machine';
import { forcedRelease } from '../../procedures/forced-release.ts';
import { type Claim, CURATOR_GATE, claimOf, semaphoreBehind } from '../../state/locks/recognize.ts';
import { type NodeValue, pathOfNodeKey, readData, ZOOKEEPER_KEYSPACE } from '../../state/tree.ts';
import { baseName, parentPath } from '../../wire/paths.ts';

type Party = Pick<LockRow, 'holder' | 'token' | 'leaseMsLeft'>;

/** A lock's row names its oldest holder, and lists the other holders and the waiters in order. */
export interface RecipeRow extends LockRow {
  readonly sharers: readonly Party[];
  readonly queue: readonly Party[];
}

const partyOf = ({ owner, token, leaseMsLeft }: LockParty): Party => ({
  holder: keyText(owner),
  token: token!,
  leaseMsLeft,
});

interface RecipeNode extends Contender {
  /** `gate`: the node queues at the mutex that guards a semaphore's permits. */
  readonly wants: Claim['wants'] | 'gate';
}

const sessionText = (id: bigint): string => `0x${id.toString(16)}`;

const IDENTIFIER_BYTES_MAX = 256;

const RULES: QueueRules<RecipeNode> = {
  holdersOf(nodes) {
    const first = nodes[0]!;
    if (first.wants === 'alone') return [first];
    if (first.wants !== 'shared') return permitsOf(nodes);
    const writer = nodes.findIndex(({ wants }) => wants !== 'shared');
    return nodes.slice(0, writer === -1 ? nodes.length : writer);
  },
  duplicateOf: (nodes, holders) =>
    holders[0]?.wants === 'permit'
      ? nodes.filter(({ wants }) => wants === 'permit')[holders.length]
      : undefined,
  // Nodes created by one multi share a revision, so their sequence numbers break the tie.
  compare: (a, b) => ascending(a.key.slice(-10), b.key.slice(-10)) || ascending(a.key, b.key),
  leaseText: sessionText,
  identifierOf({ key }, state) {
    const data = readData(state, key.slice(1))?.subarray(0, IDENTIFIER_BYTES_MAX);
    return data?.length ? toByteString(data) : undefined;
  },
};

/**
 * In Curator, the client that holds the semaphore's mutex creates its permit before it may use it.
 */
function permitsOf(nodes: readonly RecipeNode[]): readonly RecipeNode[] {
  const permits = nodes.filter(({ wants }) => wants === 'permit');
  const next = nodes.find(({ wants }) => wants !== 'permit');
  const newest = permits.at(-1);
  if (newest === undefined) return [next!];
  if (next?.lease !== newest.lease || next.token > newest.token) return permits;
  newest.askedAt = next.askedAt;
  const isEarly = permits.length > 1 && parentPath(next.key).endsWith(CURATOR_GATE);
  return isEarly ? permits.slice(0, -1) : permits;
}

const DELETED: LockEnding = {
  kind: 'forced',
  cause: 'delete',
  reason: "the holder's node was deleted through the admin port",
};

function endingOf(transaction: AppliedTransaction, node: LiveRecord, state: StateView): LockEnding {
  const { session } = transaction;
  const common = commonEnding(transaction);
  if (common !== undefined || session === undefined) return common ?? DELETED;
  if (session.lease === node.lease) return RELEASED;
  const by = `session ${sessionText(state.lease(session.lease)?.id ?? 0n)}`;
  return {
    kind: 'forced',
    cause: 'delete',
    by,
    reason: "another session deleted the holder's node",
  };
}

/** The locks, elections and semaphores of client-side recipes, recognized by their node names. */
function inspectZookeeperLocks(state: StateView, observer: LockObserver): LockInspector {
  const queues = new LockQueues(state, observer, RULES);

  const hasPermits = (name: ByteString): boolean =>
    queues.contendersOf(name).some(({ wants }) => wants === 'permit');

  function join(key: ByteString, record: LiveRecord, askedAt: number | undefined, claim: Claim) {
    const semaphore = claim.wants === 'permit' ? undefined : semaphoreBehind(claim.lock);
    const isGate = semaphore !== undefined && hasPermits(semaphore);
    const node = record.value as NodeValue;
    queues.join(isGate ? semaphore : claim.lock, {
      key,
      owner: `${sessionText(node.owner)} ${baseName(key)}`,
      token: node.czxid,
      lease: record.lease,
      askedAt,
      grantedAt: undefined,
      holds: false,
      wants: isGate ? 'gate' : claim.wants,
    });
  }

  /** A node is queued under its parent, or under the semaphore that the parent belongs to. */
  function leave(key: ByteString, record: LiveRecord, ending: LockEnding): void {
    const { czxid } = record.value as NodeValue;
    const parent = parentPath(key.slice(1));
    if (queues.leave(parent, key, czxid, ending)) return;
    queues.leave(semaphoreBehind(parent) ?? parentPath(parent), key, czxid, ending);
  }

  function claimAt(key: ByteString): Claim | undefined {
    const path = pathOfNodeKey(key);
    return path === undefined ? undefined : claimOf(state, path);
  }

  function* loadNodes(permits: boolean): Sliced<void> {
    for (const { handle } of state.eachLease(LeaseKind.ZooKeeper)) {
      for (const { key } of state.eachLeaseKey(handle)) {
        const record = state.get(ZOOKEEPER_KEYSPACE, key);
        const claim = record && record.token <= loadedAt ? claimAt(key) : undefined;
        if (claim !== undefined && (claim.wants === 'permit') === permits) {
          join(key, record!, undefined, claim);
        }
        yield;
      }
      yield;
    }
  }

  /** Nodes created after this revision are added by `applied`. */
  const loadedAt = state.revision;

  return {
    *load(): Sliced<void> {
      // Permits first: they show which mutexes are the gates of semaphores.
      yield* loadNodes(true);
      yield* loadNodes(false);
      yield* queues.finishLoading();
    },

    applied(transaction) {
      for (const event of transaction.events) {
        if (event.kind !== 'change' || event.keyspace !== ZOOKEEPER_KEYSPACE) continue;
        const { key, record, previous } = event;
        if (previous === undefined) {
          const claim = record?.lease ? claimAt(key) : undefined;
          if (claim !== undefined) join(key, record!, transaction.time, claim);
        } else if (record === undefined && previous.lease !== 0) {
          leave(key, previous, endingOf(transaction, previous, state));
        }
      }
      queues.settle();
    },

    keys: () => queues.names(),
    summary: (key, clusterMs) => queues.summary(key, clusterMs),
    holders: (key, clusterMs) => queues.holders(key, clusterMs),
    queue: (key, clusterMs, limit) => queues.waiters(key, clusterMs, limit),
    rowFields: (key, clusterMs) => ({
      sharers: queues.holders(key, clusterMs).slice(1).map(partyOf),
      queue: queues.waiters(key, clusterMs, Number.POSITIVE_INFINITY).map(partyOf),
    }),
    counts: () => queues.counts(),
    releaseCommand: (...args) =>
      encodeForcedRelease(forcedRelease.id, queues.forcedRelease(...args)),
  };
}

export const zookeeperLocks = inspectedLocks('zookeeper', inspectZookeeperLocks);

/** The locks that ZooKeeper's recipes hold, by name. A node's creation revision is its token. */
export const listZookeeperLocks = (state: StateView): RecipeRow[] =>
  runWhole(zookeeperLocks.listLocks(state, state.time)) as RecipeRow[];
