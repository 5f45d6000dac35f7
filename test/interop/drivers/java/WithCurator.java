import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.ExponentialBackoffRetry;

class WithCurator extends Driver {
  private CuratorFramework client;
  private InterProcessMutex mutex;

  void open(String[] addresses) throws Exception {
    // Curator has no default policy. This is the one in its guide.
    var retry = new ExponentialBackoffRetry(1000, 3);
    client = CuratorFrameworkFactory.newClient(String.join(",", addresses), LEASE_MS, LIMIT_MS, retry);
    client.start();
    client.blockUntilConnected();
  }

  boolean acquire(String name) throws Exception {
    mutex = new InterProcessMutex(client, "/" + name);
    return mutex.acquire(LIMIT_MS, TimeUnit.MILLISECONDS);
  }

  /** Curator itself repeats a failed release, in the background. */
  void release(String name) throws Exception {
    if (mutex.isOwnedByCurrentThread()) mutex.release();
  }
}
