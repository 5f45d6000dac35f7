// Which classes of Curator's test jar run. Names are relative to `org.apache.curator.framework.recipes`.

/**
 * The slowest come first. Left out, because they start ZooKeeper's own server classes:
 * - with `TestingCluster`: the four classes named `…Cluster`, TestCuratorCacheConsistency,
 *   TestCuratorCacheEdges and TestLongNetworkPartition;
 * - with a connection factory that injects faults: TestLeaderSelectorEdges.
 */
export const CLASSES: readonly string[] = [
  'leader.TestLeaderLatch',
  'leader.TestLeaderSelector',
  'locks.TestInterProcessSemaphore',
  'nodes.TestPersistentEphemeralNode',
  'cache.TestTreeCache',
  'shared.TestSharedCount',
  'cache.TestPathChildrenCache',
  'locks.TestInterProcessMutex',
  'locks.TestInterProcessMultiMutex',
  'locks.TestInterProcessSemaphoreMutex',
  'queue.TestDistributedQueue',
  'nodes.TestPersistentTtlNode',
  'locks.TestInterProcessReadWriteLock',
  'nodes.TestPersistentNode',
  'watch.TestPersistentWatcher',
  'queue.TestSimpleDistributedQueue',
  'queue.TestBoundedDistributedQueue',
  'queue.TestDistributedDelayQueue',
  'queue.TestDistributedPriorityQueue',
  'queue.TestQueueSharder',
  'barriers.TestDistributedBarrier',
  'barriers.TestDistributedDoubleBarrier',
  'cache.TestCuratorCacheEventOrdering',
  'cache.TestPathChildrenCacheEventOrdering',
  'cache.TestTreeCacheEventOrdering',
  'cache.TestTreeCacheRandomTree',
  'cache.TestTreeCacheIteratorAndSize',
  'cache.TestCuratorCache',
  'cache.TestCuratorCacheBridge',
  'cache.TestCuratorCacheWrappers',
  'cache.TestNodeCache',
  'cache.TestWrappedNodeCache',
  'atomic.TestDistributedAtomicLong',
  'atomic.TestCachedAtomicCounter',
  'leader.TestLeaderAcls',
  'leader.TestLeaderSelectorParticipants',
  'leader.TestLeaderSelectorWithExecutor',
  'locks.TestLockACLs',
  'locks.TestLockInternals',
  'nodes.TestGroupMember',
  'nodes.TestPersistentEphemeralNodeListener',
  'queue.TestDistributedIdQueue',
];

/** These sleep for minutes, so their methods are divided among this many JVMs. */
export const PARTS: Readonly<Record<string, number>> = {
  'leader.TestLeaderLatch': 4,
  'leader.TestLeaderSelector': 2,
  'locks.TestInterProcessSemaphore': 3,
  'nodes.TestPersistentEphemeralNode': 4,
};

/** Methods that are left out, by class. */
export const EXCLUDED: Readonly<Record<string, readonly string[]>> = {
  // It takes thousands of leases one after another, which lasts minutes on ZooKeeper too.
  'locks.TestInterProcessSemaphore': ['testMaxPerSession'],
  // It reads a counter that its own executor may not have raised yet, and so fails on ZooKeeper too.
  'leader.TestLeaderLatch': ['testCallbackNotifyLeader'],
};
