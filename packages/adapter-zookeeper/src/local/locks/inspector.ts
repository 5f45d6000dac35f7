import {
  ascending,
  type ByteString,
  LeaseKind,
  NameMap,
  runWhole,
  type Sliced,
  toByteString,
} from '@lockstep/model';
import {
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
  bindingIndex,
  encodeForcedRelease,
  hasBindings,
  type LiveRecord,
  type LockRow,
  type StateView,
} from '@lockstep/state-machine';
import { forcedRelease } from '../../procedures/forced-release.ts';
import { type Identified, permits } from '../../state/acl.ts';
import {
  CURATOR_GATE,
  claimOf,
  type Intent,
  KAZOO_GATE,
  semaphoreBehind,
} from '../../state/locks/recognize.ts';
import {
  childrenIndex,
  findNode,
  findRecord,
  NodeMode,
  type NodeValue,
  pathOfNodeKey,
  readData,
  ZOOKEEPER_KEYSPACE,
} from '../../state/tree.ts';
import { Permission } from '../../wire/opcodes.ts';
import { parentPath } from '../../wire/paths.ts';
import { RecipeNode, sessionText } from './recipe-node.ts';
import {
  duplicateOf,
  holdersOf,
  isUncertain,
  recipeOf,
  unrelatedOf,
  waitsForSibling,
} from './recipes.ts';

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

const IDENTIFIER_BYTES_MAX = 256;
const ANYONE: Identified = { identities: [] };

/** Persistent nodes are not searched among more children. */
const SIBLINGS_MAX = 1000;

const RULES: Omit<QueueRules<RecipeNode>, 'holdersOf'> = {
  duplicateOf,
  unrelatedOf,
  partyFields: (node, nodes) => ({
    ...(isUncertain(node, nodes) && { uncertain: true }),
    ...(node.recipe === 'latch' && { isCandidate: true }),
  }),
  // Nodes created by one multi share a revision, so their sequence numbers break the tie.
  compare: (a, b) => ascending(a.key.slice(-10), b.key.slice(-10)) || ascending(a.key, b.key),
  leaseText: sessionText,
  isRestricted({ key }, state) {
    const node = findRecord(state, key);
    return node !== undefined && !permits(node.acl, Permission.Read, ANYONE);
  },
  identifierOf({ key }, state) {
    const node = findRecord(state, key);
    if (node?.data !== undefined) return node.data?.slice(0, IDENTIFIER_BYTES_MAX) || undefined;
    const data = readData(state, key.slice(1), node)?.subarray(0, IDENTIFIER_BYTES_MAX);
    return data?.length ? toByteString(data) : undefined;
  },
};

/** The key of a persistent node for which the first contender of a lock waits. */
function obstacleOf(
  state: StateView,
  path: ByteString,
  first: RecipeNode,
  contenders: number,
): ByteString | undefined {
  const children = findNode(state, path)?.children ?? 0;
  if (children <= contenders || children > SIBLINGS_MAX) return undefined;
  // A bridged lock has mirrors, and an inspector of its own.
  if (hasBindings(state) && bindingIndex(state).placeAt(ZOOKEEPER_KEYSPACE.id, path))
    return undefined;
  for (const key of childrenIndex(state).family(path).keys) {
    const node = waitsForSibling(first, key) ? findRecord(state, key) : undefined;
    // After a restart, a contender that is older than the node is taken to hold already.
    const isSeen = first.askedAt !== undefined || (node?.czxid ?? 0) < first.token;
    if (node !== undefined && node.mode !== NodeMode.Ephemeral && isSeen) return key;
  }
  return undefined;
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
  /** By the name of the lock that they block. */
  const obstacles = new NameMap<ByteString>();
  const queues: LockQueues<RecipeNode> = new LockQueues(state, observer, {
    ...RULES,
    holdersOf(nodes, name) {
      const holders = holdersOf(nodes);
      const isGrant = holders.length === 1 && !holders[0]!.holds;
      const obstacle = isGrant ? obstacleOf(state, name, holders[0]!, nodes.length) : undefined;
      if (obstacle !== undefined) obstacles.set(name, obstacle);
      else if (obstacles.size > 0) obstacles.delete(name);
      return obstacle === undefined ? holders : [];
    },
    summaryFields: (nodes, name) => ({
      blockedBy: obstacles.get(name)?.slice(1),
      isSemaphore: nodes[0]?.recipe === 'semaphore',
    }),
  });

  /** A mutex of its own may also be named `locks`, so Curator's gate needs further evidence. */
  function semaphoreGuardedBy(lock: ByteString): ByteString | undefined {
    const name = semaphoreBehind(lock);
    if (name === undefined || lock.endsWith(KAZOO_GATE)) return name;
    if (queues.contendersOf(name).some(({ recipe }) => recipe === 'semaphore')) return name;
    const leases = findNode(state, `${name}/leases`);
    const isIdle = leases?.mode === NodeMode.Container && leases.children === 0;
    return isIdle && queues.contendersOf(lock).length === 0 ? name : undefined;
  }

  /** The first permit shows that the mutex beside it is a gate. */
  function adoptGate(name: ByteString): void {
    const gate = name + CURATOR_GATE;
    for (const node of [...queues.contendersOf(gate)]) {
      queues.leave(gate, node.key, node.token, RELEASED);
      queues.join(name, node.asGate());
    }
  }

  function join(key: ByteString, record: LiveRecord, askedAt: number | undefined, claim: Intent) {
    const isPermit = claim.wants === 'permit';
    if (isPermit && parentPath(key.slice(1)) !== claim.lock) adoptGate(claim.lock);
    const semaphore = isPermit ? undefined : semaphoreGuardedBy(claim.lock);
    const isGate = semaphore !== undefined;
    const wants = isGate ? 'gate' : claim.wants;
    const recipe = isGate || isPermit ? 'semaphore' : recipeOf(claim.node);
    const { owner, czxid } = record.value as NodeValue;
    const node = { key, session: owner, token: czxid, lease: record.lease, askedAt };
    queues.join(semaphore ?? claim.lock, new RecipeNode(node, wants, recipe));
  }

  /** The deleted node may have been the obstacle, or the last contender that it blocked. */
  function recheckObstacle(name: ByteString): void {
    if (!obstacles.has(name)) return;
    obstacles.delete(name);
    queues.reconsider(name);
  }

  /** A node is queued under its parent, or under the semaphore that the parent belongs to. */
  function leave(key: ByteString, record: LiveRecord, ending: LockEnding): void {
    const { czxid } = record.value as NodeValue;
    const parent = parentPath(key.slice(1));
    if (queues.leave(parent, key, czxid, ending)) return;
    queues.leave(semaphoreBehind(parent) ?? parentPath(parent), key, czxid, ending);
  }

  function claimAt(key: ByteString): Intent | undefined {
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
        } else if (record === undefined) {
          if (previous.lease !== 0) leave(key, previous, endingOf(transaction, previous, state));
          if (obstacles.size > 0) recheckObstacle(parentPath(key.slice(1)));
        }
      }
      queues.settle();
    },

    keys: () => queues.names(),
    contended: () => queues.contended(),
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
