import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import org.apache.curator.framework.AuthInfo;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderSelector;
import org.apache.curator.framework.recipes.leader.LeaderSelectorListenerAdapter;
import org.apache.curator.framework.recipes.locks.InterProcessLock;
import org.apache.curator.framework.recipes.locks.InterProcessMultiLock;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreMutex;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.recipes.leader.LeaderElectionSupport;
import org.apache.zookeeper.recipes.leader.LeaderElectionSupport.EventType;
import org.apache.zookeeper.recipes.lock.LockListener;
import org.apache.zookeeper.recipes.lock.WriteLock;

/** Curator's recipes and ZooKeeper's own. All but WriteLock share one session. */
class ZooKeeperLocks {
  static final String DIGEST = System.getenv("ZOOKEEPER_DIGEST");
  static final CuratorFramework curator = newSession();

  static CuratorFramework newSession() {
    CuratorFramework client = CuratorFrameworkFactory.builder()
        .connectString(System.getenv("ZOOKEEPER")).ensembleTracker(false)
        .authorization(DIGEST == null ? List.of() : List.of(new AuthInfo("digest", DIGEST.getBytes())))
        .sessionTimeoutMs(Driver.SESSION_MS).retryPolicy(new RetryNTimes(10, 500)).build();
    client.start();
    return client;
  }

  Hold open(String recipe, String name) throws Exception {
    curator.blockUntilConnected();
    String path = "/" + name;
    return switch (recipe) {
      case "InterProcessMutex" -> lock(new InterProcessMutex(curator, path));
      case "InterProcessMultiLock" -> lock(new InterProcessMultiLock(curator, List.of(path.toUpperCase(), path)));
      case "readLock" -> lock(new InterProcessReadWriteLock(curator, path).readLock());
      case "writeLock" -> lock(new InterProcessReadWriteLock(curator, path).writeLock());
      case "InterProcessSemaphoreMutex" -> lock(new InterProcessSemaphoreMutex(curator, path));
      case "InterProcessSemaphoreV2" -> new Hold(new InterProcessSemaphoreV2(curator, path, 2).acquire()::close);
      case "LeaderLatch" -> latch(path);
      case "LeaderSelector" -> selector(path);
      case "WriteLock" -> writeLock(path);
      case "LeaderElectionSupport" -> election(path);
      default -> throw new IllegalArgumentException(recipe);
    };
  }

  static Hold lock(InterProcessLock lock) throws Exception {
    lock.acquire();
    return new Hold(lock::release);
  }

  static Hold latch(String path) throws Exception {
    LeaderLatch latch = new LeaderLatch(curator, path);
    latch.start();
    latch.await();
    return new Hold(latch::close);
  }

  static Hold selector(String path) throws Exception {
    CountDownLatch elected = new CountDownLatch(1);
    CountDownLatch resigned = new CountDownLatch(1);
    new LeaderSelector(curator, path, new LeaderSelectorListenerAdapter() {
      public void takeLeadership(CuratorFramework client) throws Exception {
        elected.countDown();
        resigned.await();
      }
    }).start();
    elected.await();
    return new Hold(resigned::countDown);
  }

  /** It finds its node by the session's id, so two locks of one session would be the same holder. */
  static Hold writeLock(String path) throws Exception {
    CuratorFramework own = newSession();
    own.blockUntilConnected();
    CountDownLatch granted = new CountDownLatch(1);
    WriteLock lock = new WriteLock(own.getZookeeperClient().getZooKeeper(), path, null, new LockListener() {
      public void lockAcquired() {
        granted.countDown();
      }

      public void lockReleased() {}
    });
    if (!lock.lock()) granted.await();
    return new Hold(() -> {
      lock.unlock();
      own.close();
    });
  }

  static Hold election(String path) throws Exception {
    if (curator.checkExists().forPath(path) == null) curator.create().forPath(path);
    CompletableFuture<Void> elected = new CompletableFuture<>();
    LeaderElectionSupport election = new LeaderElectionSupport();
    election.setZooKeeper(curator.getZookeeperClient().getZooKeeper());
    election.setRootNodeName(path);
    election.setHostName("matrix");
    election.addListener((event) -> {
      if (event == EventType.ELECTED_COMPLETE) elected.complete(null);
      if (event == EventType.FAILED) elected.completeExceptionally(new IllegalStateException("the event FAILED"));
    });
    election.start();
    elected.get();
    return new Hold(election::stop);
  }
}
