import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.framework.state.SessionConnectionStateErrorPolicy;
import org.apache.curator.retry.ExponentialBackoffRetry;

class WithCurator extends Client implements LeaderLatchListener {
  private static final List<LeaderLatch> LATCHES = new CopyOnWriteArrayList<>();
  private CuratorFramework client;
  private boolean takesLatch;
  /** Of the last grant. */
  private Supplier<String> node;
  private AutoCloseable hold;

  void open(String recipe, String addresses, String name) throws Exception {
    // Curator has no default policy. This is the one in its guide.
    var builder = CuratorFrameworkFactory.builder().connectString(addresses)
        .retryPolicy(new ExponentialBackoffRetry(1000, 3));
    // By default a latch gives up its leadership at every disconnect, whatever the server does.
    if (recipe.equals("LeaderLatch")) builder.connectionStateErrorPolicy(new SessionConnectionStateErrorPolicy());
    if (LEASE_MS > 0) builder.sessionTimeoutMs(LEASE_MS);
    if (LIMIT_MS > 0) builder.connectionTimeoutMs(LIMIT_MS);
    client = builder.build();
    client.getConnectionStateListenable().addListener((source, state) -> {
      if (!state.isConnected()) report(state == ConnectionState.LOST ? "lost-hold" : "disconnect", state);
    });
    client.start();
    client.blockUntilConnected();
    takesLatch = recipe.equals("latch-turns");
    if (!recipe.equals("LeaderLatch")) return;
    var latch = new LeaderLatch(client, "/" + name);
    latch.addListener(this);
    latch.start();
    LATCHES.add(latch);
    // The candidates also write a shared node, on the connection that their leadership depends on.
    step = () -> {
      while (LATCHES.stream().noneMatch(LeaderLatch::hasLeadership)) Thread.sleep(50);
      client.setData().forPath("/" + name, id.getBytes());
    };
  }

  boolean acquire(String key) throws Exception {
    if (takesLatch) {
      var latch = new LeaderLatch(client, "/" + key);
      // After a lost session the latch makes a new node, which need not lead.
      node = latch::getLastPathIsLeader;
      hold = latch;
      latch.start();
      latch.await();
      return true;
    }
    var mutex = new InterProcessMutex(client, "/" + key) {
      String node() {
        return getLockPath();
      }
    };
    node = mutex::node;
    hold = mutex::release;
    return LIMIT_MS > 0 ? mutex.acquire(LIMIT_MS, TimeUnit.MILLISECONDS) : mutex.acquire(1, TimeUnit.DAYS);
  }

  void token() throws Exception {
    var stat = client.checkExists().forPath(node.get());
    if (stat != null) report("token", stat.getCzxid());
  }

  /** Curator itself repeats a failed release, in the background. */
  void release() throws Exception {
    try (var last = hold) {
      hold = null;
    }
  }

  public void isLeader() {}

  public void notLeader() {
    report("lost-hold", "no longer the leader");
  }
}
