import static java.util.concurrent.TimeUnit.SECONDS;

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;

/**
 * Holds one lock with ZooKeeper's own client and one with Curator: SERVERS. Says `held`, and then
 * `kept` for each line of input, if both sessions have their locks and can read a private node.
 */
public final class Holder {
  private static final int SESSION_MS = 60_000;

  public static void main(String[] arguments) {
    try {
      hold(arguments[0]);
    } catch (Throwable error) {
      error.printStackTrace();
    }
    System.exit(1);
  }

  private static void hold(String servers) throws Exception {
    CuratorFramework curator =
        CuratorFrameworkFactory.newClient(servers, SESSION_MS, SESSION_MS, new RetryForever(100));
    curator.start();
    InterProcessMutex mutex = new InterProcessMutex(curator, "/curator");
    check(mutex.acquire(120, SECONDS), "Curator gets its lock");
    String node = mutex.getParticipantNodes().iterator().next();
    ZooKeeper plain = new ZooKeeper(servers, SESSION_MS, event -> {});
    plain.create("/java", new byte[0], ZooDefs.Ids.CREATOR_ALL_ACL, CreateMode.EPHEMERAL);
    System.out.println("held");
    while (System.in.read() != -1) {
      curator.getData().forPath("/java");
      long session = curator.getZookeeperClient().getZooKeeper().getSessionId();
      check(curator.checkExists().forPath(node).getEphemeralOwner() == session, "Curator holds");
      check(ownerOf(plain) == plain.getSessionId(), "the plain client holds");
      System.out.println("kept");
    }
  }

  private static long ownerOf(ZooKeeper client) throws Exception {
    var stat = new org.apache.zookeeper.data.Stat();
    while (true) {
      try {
        client.getData("/java", false, stat);
        return stat.getEphemeralOwner();
      } catch (KeeperException.ConnectionLossException reconnecting) {
        Thread.sleep(100);
      }
    }
  }

  private static void check(boolean holds, String what) {
    if (!holds) {
      throw new AssertionError(what);
    }
  }
}
