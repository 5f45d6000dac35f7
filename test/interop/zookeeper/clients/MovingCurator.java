import static java.util.concurrent.TimeUnit.SECONDS;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.data.Stat;

/**
 * Three clients hold a lock each, and a fourth waits for the first lock: CONNECT_STRING. Prints
 * `held`; then the servers are to be replaced. Given a line, it checks that no session or lock was
 * lost, and prints `ok` with the last token before the move and the first one after it.
 */
public final class MovingCurator {
  private static final int HOLDERS = 3;
  private static final int WAIT_S = 180;

  /** Its token is the czxid of its node. */
  private static final class Lock extends InterProcessMutex {
    private final CuratorFramework client;

    Lock(CuratorFramework client, int number) {
      super(client, "/locks/" + number);
      this.client = client;
    }

    Stat stat() throws Exception {
      return client.checkExists().forPath(getLockPath());
    }
  }

  public static void main(String[] args) {
    try {
      run(args[0]);
      System.exit(0);
    } catch (Throwable failure) {
      failure.printStackTrace(System.out);
      System.exit(1);
    }
  }

  private static void run(String servers) throws Exception {
    AtomicInteger losses = new AtomicInteger();
    CountDownLatch reconnected = new CountDownLatch(HOLDERS + 1);
    List<CuratorFramework> clients = new ArrayList<>();
    for (int i = 0; i <= HOLDERS; i++) {
      CuratorFramework client =
          CuratorFrameworkFactory.newClient(servers, 120_000, 120_000, new RetryForever(200));
      client.getConnectionStateListenable().addListener((unused, state) -> {
        if (state == ConnectionState.LOST) losses.incrementAndGet();
        if (state == ConnectionState.RECONNECTED) reconnected.countDown();
      });
      client.start();
      clients.add(client);
    }
    List<Lock> locks = new ArrayList<>();
    List<Stat> before = new ArrayList<>();
    for (int i = 0; i < HOLDERS; i++) {
      locks.add(new Lock(clients.get(i), i));
      locks.get(i).acquire();
      before.add(locks.get(i).stat());
    }
    CompletableFuture<Long> waiter = new CompletableFuture<>();
    new Thread(() -> {
      try {
        Lock lock = new Lock(clients.get(HOLDERS), 0);
        lock.acquire();
        long token = lock.stat().getCzxid();
        lock.release();
        waiter.complete(token);
      } catch (Exception failure) {
        waiter.completeExceptionally(failure);
      }
    }).start();
    while (clients.get(0).getChildren().forPath("/locks/0").size() < 2) Thread.sleep(20);
    System.out.println("held");
    System.in.read();

    check(reconnected.await(WAIT_S, SECONDS), "the clients reconnect");
    for (int i = 0; i < HOLDERS; i++) {
      check(before.get(i).equals(locks.get(i).stat()), "lock " + i + " has the same node");
      long session = clients.get(i).getZookeeperClient().getZooKeeper().getSessionId();
      check(before.get(i).getEphemeralOwner() == session, "client " + i + " has its session");
    }
    check(!new Lock(clients.get(0), 1).acquire(1, SECONDS), "a held lock is not granted again");
    check(!waiter.isDone(), "the waiter still waits");
    locks.get(0).release();
    long queued = waiter.get(WAIT_S, SECONDS);
    check(queued > before.get(0).getCzxid(), "the waiter's token is above the holder's");
    locks.get(0).acquire();
    check(losses.get() == 0, "no session is lost");
    System.out.println("ok " + queued + " " + locks.get(0).stat().getCzxid());
  }

  private static void check(boolean holds, String what) {
    if (!holds) throw new AssertionError(what);
  }
}
