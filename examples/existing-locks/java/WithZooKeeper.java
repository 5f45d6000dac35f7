import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryNTimes;

public class WithZooKeeper {
  public static void main(String[] args) throws Exception {
    // Closing the client ends its session, which releases the lock.
    try (var client = CuratorFrameworkFactory.newClient(
        "127.0.0.1:2181,127.0.0.1:22181,127.0.0.1:32181", 10_000, 10_000, new RetryNTimes(10, 1000))) {
      client.start();
      var mutex = new InterProcessMutex(client, "/locks/stock") {
        String node() { return getLockPath(); }
      };
      mutex.acquire();
      var node = client.checkExists().forPath(mutex.node());
      Stock.sell(node == null ? 0 : node.getCzxid(), () -> client.checkExists().forPath(mutex.node()) != null);
    }
  }
}
