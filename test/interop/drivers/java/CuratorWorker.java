import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.data.Stat;

/** Curator's mutex and LeaderLatch, each with its own session. */
class CuratorWorker extends Worker {
  void open(String client) throws Exception {
    if (client.equals("Curator-mutex")) mutex(client);
    else latch(client);
  }

  static CuratorFramework connect() {
    CuratorFramework curator = CuratorFrameworkFactory.builder()
        .connectString(System.getenv("ZOOKEEPER")).ensembleTracker(false)
        .sessionTimeoutMs(LEASE_MS).connectionTimeoutMs(LEASE_MS)
        .retryPolicy(new RetryNTimes(10, 500)).build();
    curator.start();
    return curator;
  }

  static void use(String client, CuratorFramework curator, String path) throws Exception {
    Stat node = path == null ? null : curator.checkExists().forPath(path);
    if (node != null) use(client, node.getCzxid());
  }

  static void mutex(String client) throws Exception {
    try (CuratorFramework curator = connect()) {
      var mutex = new InterProcessMutex(curator, "/job") {
        String path() {
          return getLockPath();
        }
      };
      while (true) {
        mutex.acquire();
        use(client, curator, mutex.path());
        mutex.release();
      }
    }
  }

  static void latch(String client) throws Exception {
    try (CuratorFramework curator = connect()) {
      while (true) {
        try (LeaderLatch latch = new LeaderLatch(curator, "/job-latch")) {
          latch.start();
          latch.await();
          // After a lost session the latch makes a new node, which need not lead.
          use(client, curator, latch.getLastPathIsLeader());
        }
      }
    }
  }
}
