import static java.util.concurrent.TimeUnit.SECONDS;

import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.redisson.Redisson;
import org.redisson.api.NodeType;
import org.redisson.api.RCountDownLatch;
import org.redisson.api.RLock;
import org.redisson.api.RPermitExpirableSemaphore;
import org.redisson.api.RScript;
import org.redisson.api.RSemaphore;
import org.redisson.api.RedissonClient;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;
import org.redisson.connection.ConnectionListener;

/** Compiles with versions 3 and 4. The watchdog renews all locks. */
class WithRedisson extends Client implements ConnectionListener {
  /** A waiter asks again after this time, because it misses what is published while its node restarts. */
  private static final int WAIT_S = 5;
  private static final boolean RENEWS_AFTER_ERRORS = WithRedisson.class.getResource("/org/redisson/renewal/RenewalTask.class") != null;
  /** Programs with default settings share a client, as the parts of one service do. */
  private static final Map<String, RedissonClient> CLIENTS = new ConcurrentHashMap<>();
  /** The addresses whose client has lost a node since their semaphore last worked. */
  private static final Set<String> INTERRUPTED = ConcurrentHashMap.newKeySet();

  private String recipe, addresses;
  private RedissonClient client;
  private RLock lock;
  /** The locks on which a failed or resent call can leave a hold. */
  private RLock[] parts;
  private boolean isInCall, holds;
  private long lockedAt;

  void open(String recipe, String addresses, String name) {
    this.recipe = recipe;
    this.addresses = addresses;
    client = LIMIT_MS > 0 || name.equals("-") ? connect() : CLIENTS.computeIfAbsent(addresses, unused -> connect());
    step = switch (recipe) {
      case "renewal" -> renewal(name);
      case "Semaphore" -> semaphore(client.getSemaphore(name));
      case "PermitExpirableSemaphore" -> expirable(client.getPermitExpirableSemaphore(name));
      case "CountDownLatch" -> latch(client.getCountDownLatch(name));
      default -> null;
    };
  }

  private RedissonClient connect() {
    Config config = new Config().setNettyThreads(2).setConnectionListener(this);
    String[] urls = nodesOf(addresses, "redis://");
    if (LEASE_MS > 0) config.setLockWatchdogTimeout(LEASE_MS);
    switch (modeOf(addresses)) {
      case "cluster" -> config.useClusterServers().addNodeAddress(urls);
      case "sentinel" -> {
        var servers = config.useSentinelServers().setMasterName("mymaster").addSentinelAddress(urls);
        if (LIMIT_MS > 0) servers.setTimeout(SILENT_LIMIT_MS).setMasterConnectionMinimumIdleSize(2).setSlaveConnectionMinimumIdleSize(1);
      }
      default -> {
        var server = config.useSingleServer().setAddress(urls[0]);
        // Enough connections for a balancer to spread them over all nodes.
        if (LIMIT_MS > 0) server.setTimeout(SILENT_LIMIT_MS).setConnectionMinimumIdleSize(6);
      }
    }
    return Redisson.create(config);
  }

  boolean acquire(String key, String ms, String mode) throws Exception {
    switch (recipe) {
      case "MultiLock" -> {
        parts = new RLock[] {client.getLock(key + "-a"), client.getLock(key + "-b")};
        lock = client.getMultiLock(parts);
      }
      case "ReadWriteLock", "renewal" -> {
        var both = client.getReadWriteLock(key);
        parts = new RLock[] {both.readLock(), both.writeLock()};
        lock = parts[mode.equals("shared") ? 0 : 1];
      }
      default -> {
        lock = (RLock) RedissonClient.class.getMethod("get" + recipe, String.class).invoke(client, key);
        parts = new RLock[] {lock};
      }
    }
    if (LIMIT_MS > 0) return lock.tryLock();
    if (isInCall && drop(parts)) report("left-taken", "the hold count is not 0 after a failed call");
    isInCall = true;
    boolean isGranted = lock.tryLock(WAIT_S, SECONDS);
    isInCall = false;
    lockedAt = System.nanoTime();
    return isGranted;
  }

  /** The lock is re-entrant, so each attempt whose reply was lost may have raised its count. */
  boolean release() {
    isInCall = true;
    // After a long hold, the read of the count would reach a paused node before the next release does.
    boolean readsCount = LIMIT_MS > 0 || System.nanoTime() - lockedAt < 700_000_000;
    try {
      lock.unlock();
    } catch (IllegalMonitorStateException notHeld) {
      return false;
    }
    if (readsCount && drop(parts)) report("left-taken", "the hold count is not 0 after unlock");
    isInCall = false;
    return true;
  }

  void token(String key) {
    Object token = client.getScript(StringCodec.INSTANCE).eval(
        RScript.Mode.READ_WRITE, "return redis.call('FENCE', KEYS[1], ARGV[1])", RScript.ReturnType.VALUE,
        List.of(key), client.getId() + ":" + Thread.currentThread().threadId());
    if (token != null) report("token", token);
  }

  void read(String key) {
    client.getBucket(key).get();
  }

  void close() {
    client.shutdown();
  }

  /** Returns whether there was a hold to give back. */
  private static boolean drop(RLock... locks) {
    boolean wasHeld = false;
    for (RLock lock : locks) for (; lock.isHeldByCurrentThread(); wasHeld = true) lock.unlock();
    return wasHeld;
  }

  /** The watchdog keeps one read lock, while the program comes and goes as a reader of its neighbour's. */
  private Hold.Action renewal(String name) {
    RLock own = client.getReadWriteLock(name).readLock();
    int last = name.length() - 1;
    String neighbours = name.substring(0, last) + (Integer.parseInt(name.substring(last)) + 1) % 3;
    return () -> {
      boolean isLost = holds && !own.isHeldByCurrentThread();
      if (isLost) report("lost-hold", "the read lock is gone");
      // A restart can stop version 3's watchdog. That would show much later, and count as a loss at a running node.
      // Version 4 must keep its hold. To take it again could lose it, as redisson-renewal.test.ts shows.
      if (isLost || !holds || hasRestarted && modeOf(addresses).isEmpty() && !RENEWS_AFTER_ERRORS) {
        holds = false;
        drop(own);
        own.lock();
        holds = true;
      }
      while (!acquire(neighbours, "", "shared")) {}
      Thread.sleep(50);
      if (!release()) report("lost-hold", "the release found no lock");
    };
  }

  private Hold.Action semaphore(RSemaphore semaphore) {
    semaphore.trySetPermits(2);
    return () -> {
      while (!holds) {
        // Permits never expire, so after a restart the program assumes that an unanswered call has taken one.
        holds = semaphore.tryAcquire(WAIT_S, SECONDS);
        if (!holds && INTERRUPTED.contains(addresses)) {
          report("left-taken", "no permit is left after a restart");
          holds = true;
        }
      }
      Thread.sleep(50);
      semaphore.release();
      if (hasRestarted) INTERRUPTED.remove(addresses);
      holds = false;
    };
  }

  private Hold.Action expirable(RPermitExpirableSemaphore semaphore) {
    semaphore.trySetPermits(2);
    return () -> {
      String permit = null;
      while (permit == null) permit = semaphore.tryAcquire(WAIT_S, 30, SECONDS);
      Thread.sleep(50);
      semaphore.release(permit);
    };
  }

  private Hold.Action latch(RCountDownLatch latch) {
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
    INTERRUPTED.add(addresses);
    report("disconnect", address);
  }
}
