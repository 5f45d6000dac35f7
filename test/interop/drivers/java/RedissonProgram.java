import static java.util.concurrent.TimeUnit.SECONDS;

import java.net.InetSocketAddress;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.redisson.Redisson;
import org.redisson.api.NodeType;
import org.redisson.api.RCountDownLatch;
import org.redisson.api.RLock;
import org.redisson.api.RPermitExpirableSemaphore;
import org.redisson.api.RReadWriteLock;
import org.redisson.api.RSemaphore;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import org.redisson.connection.ConnectionListener;

/** Compiles with versions 3 and 4. */
class RedissonProgram extends Program implements ConnectionListener {
  /** A waiter asks again after this time, because it misses what is published while its node restarts. */
  private static final int WAIT_S = 5;

  private static final boolean RENEWS_AFTER_ERRORS = RedissonProgram.class.getResource("/org/redisson/renewal/RenewalTask.class") != null;

  private static final Map<String, RedissonClient> CLIENTS = new ConcurrentHashMap<>();
  /** The addresses whose client has lost a node since their semaphore last worked. */
  private static final Set<String> INTERRUPTED = ConcurrentHashMap.newKeySet();

  static {
    Warnings.show();
  }

  private String address;
  private boolean hasSentinels;
  private int holdMs = 50;
  /** Null if the copies do not share one lock. */
  private String mode = "exclusive";
  private boolean holds;
  private long lockedAt;
  private int turn;

  Step open(String recipe, String address, String name, int copy) throws Exception {
    this.address = address;
    hasSentinels = address.contains(",");
    var client = CLIENTS.computeIfAbsent(address, unused -> {
      Config config = new Config().setConnectionListener(this).setNettyHook(new RedissonTrace("-renewal"));
      String[] urls = ("redis://" + address.replace(",", ",redis://")).split(",");
      if (hasSentinels) config.useSentinelServers().setMasterName("mymaster").addSentinelAddress(urls);
      else config.useSingleServer().setAddress(urls[0]);
      return Redisson.create(config);
    });
    return switch (recipe) {
      case "MultiLock" -> {
        RLock[] parts = {client.getLock(name + "-a"), client.getLock(name + "-b")};
        yield () -> use(client.getMultiLock(parts), parts);
      }
      case "busy-lock" -> {
        var lock = client.getLock(name + copy);
        mode = null;
        int[] lengths = {300, 700, 50};
        yield () -> {
          holdMs = lengths[turn++ % lengths.length];
          use(lock, lock);
        };
      }
      case "ReadWriteLock" -> readWrite(client.getReadWriteLock(name));
      case "renewal" -> renewal(
          client.getReadWriteLock(name + copy).readLock(), client.getReadWriteLock(name + (copy + 1) % 3).readLock());
      case "Semaphore" -> semaphore(client.getSemaphore(name));
      case "PermitExpirableSemaphore" -> expirable(client.getPermitExpirableSemaphore(name));
      case "CountDownLatch" -> latch(client.getCountDownLatch(name));
      default -> {
        var lock = (RLock) RedissonClient.class.getMethod("get" + recipe, String.class).invoke(client, name);
        yield () -> use(lock, lock);
      }
    };
  }

  /** A failed or resent call may have left a hold on one of `parts`, which the watchdog would keep for ever. */
  private void use(RLock lock, RLock... parts) throws Exception {
    if (hasFailed && drop(parts)) report("left-taken", "the hold count is not 0 after a failed call");
    while (!lock.tryLock(WAIT_S, SECONDS)) {}
    if (mode == null) Thread.sleep(holdMs);
    else hold(mode);
    lock.unlock();
    // After the long hold, this read would reach a paused node before the next release does.
    if (holdMs < 700 && drop(parts)) report("left-taken", "the hold count is not 0 after unlock");
  }

  /** Returns whether there was a hold to give back. */
  private static boolean drop(RLock... locks) {
    boolean wasHeld = false;
    for (RLock lock : locks) for (; lock.isHeldByCurrentThread(); wasHeld = true) lock.unlock();
    return wasHeld;
  }

  private Step readWrite(RReadWriteLock lock) {
    return () -> {
      boolean writes = ++turn % 3 == 0;
      mode = writes ? "exclusive" : "shared";
      use(writes ? lock.writeLock() : lock.readLock(), lock.readLock(), lock.writeLock());
    };
  }

  /** The watchdog keeps one read lock, while the program comes and goes as a reader of its neighbour's. */
  private Step renewal(RLock own, RLock neighbours) {
    mode = null;
    return () -> {
      boolean isLost = holds && !own.isHeldByCurrentThread();
      if (isLost) report("lost-hold", "the read lock is gone, " + (System.nanoTime() - lockedAt) / 1_000_000 + " ms after its grant");
      // A restart can stop version 3's watchdog. That would show much later, and count as a loss at a running node.
      // Version 4 must keep its hold. To take it again could lose it, as redisson-renewal.test.ts shows.
      if (isLost || !holds || hasRestarted && !hasSentinels && !RENEWS_AFTER_ERRORS) {
        holds = false;
        drop(own);
        own.lock();
        lockedAt = System.nanoTime();
        holds = true;
      }
      use(neighbours, neighbours);
    };
  }

  private Step semaphore(RSemaphore semaphore) {
    semaphore.trySetPermits(2);
    return () -> {
      while (!holds) {
        // Permits never expire, so after a restart the program assumes that an unanswered call has taken one.
        holds = semaphore.tryAcquire(WAIT_S, SECONDS);
        if (!holds && INTERRUPTED.contains(address)) {
          report("left-taken", "no permit is left after a restart");
          holds = true;
        }
      }
      work();
      semaphore.release();
      if (hasRestarted) INTERRUPTED.remove(address);
      holds = false;
    };
  }

  private Step expirable(RPermitExpirableSemaphore semaphore) {
    semaphore.trySetPermits(2);
    return () -> {
      String permit = null;
      while (permit == null) permit = semaphore.tryAcquire(WAIT_S, 30, SECONDS);
      work();
      semaphore.release(permit);
    };
  }

  private Step latch(RCountDownLatch latch) {
    return () -> {
      do {
        latch.trySetCount(2);
        latch.countDown();
      } while (!latch.await(1, SECONDS));
    };
  }

  public void onConnect(InetSocketAddress address) {}

  public void onConnect(InetSocketAddress address, NodeType type) {}

  public void onDisconnect(InetSocketAddress address) {}

  public void onDisconnect(InetSocketAddress address, NodeType type) {
    // Redisson closes the connection on which it has first asked a Sentinel.
    if (type == NodeType.SENTINEL) return;
    INTERRUPTED.add(this.address);
    report("disconnect", address);
  }
}
