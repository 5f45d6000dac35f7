import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.framework.state.SessionConnectionStateErrorPolicy;
import org.apache.curator.retry.ExponentialBackoffRetry;

class CuratorProgram extends Program implements LeaderLatchListener {
  private static final List<LeaderLatch> LATCHES = new CopyOnWriteArrayList<>();

  Step open(String recipe, String address, String name, int copy) throws Exception {
    // Curator has no default policy. This is the one in its guide.
    var client = CuratorFrameworkFactory.builder().connectString(address)
        .retryPolicy(new ExponentialBackoffRetry(1000, 3))
        // By default a latch gives up its leadership at every disconnect, whatever the server does.
        .connectionStateErrorPolicy(new SessionConnectionStateErrorPolicy()).build();
    client.getConnectionStateListenable().addListener((source, state) -> {
      if (!state.isConnected()) report(state == ConnectionState.LOST ? "lost-hold" : "disconnect", state);
    });
    client.start();
    if (recipe.equals("InterProcessMutex")) {
      var mutex = new InterProcessMutex(client, "/" + name);
      return () -> {
        mutex.acquire();
        hold("exclusive");
        mutex.release();
      };
    }
    var latch = new LeaderLatch(client, "/" + name);
    latch.addListener(this);
    latch.start();
    LATCHES.add(latch);
    // The candidates also write a shared node, on the connection that their leadership depends on.
    return () -> {
      while (LATCHES.stream().noneMatch(LeaderLatch::hasLeadership)) work();
      client.setData().forPath("/" + name, id.getBytes());
    };
  }

  public void isLeader() {}

  public void notLeader() {
    report("lost-hold", "no longer the leader");
  }
}
