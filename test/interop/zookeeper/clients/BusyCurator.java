import static java.util.concurrent.TimeUnit.SECONDS;

import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderSelector;
import org.apache.curator.framework.recipes.leader.LeaderSelectorListenerAdapter;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.framework.state.SessionConnectionStateErrorPolicy;
import org.apache.curator.retry.RetryForever;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.HostProvider;

/**
 * Curator's recipes, in use without a pause by one client per member: MEMBER... Says `half` when
 * all are busy: then the first member is to be killed. Given a line, each does some more rounds;
 * `ok` when every recipe has kept its promise.
 */
public final class BusyCurator {
  private static final int ROUNDS = 10;
  private static final int WAIT_S = 180;
  private static final String ROOT = "/busy-curator-" + System.nanoTime();

  private interface Step {
    void run() throws Exception;
  }

  private final List<CuratorFramework> clients = new ArrayList<>();
  private final List<Thread> threads = new ArrayList<>();
  /** What is checked when the threads have ended. */
  private final List<Step> afterwards = new ArrayList<>();
  private final AtomicInteger losses = new AtomicInteger();
  private final Set<Long> numbers = ConcurrentHashMap.newKeySet();
  private final Semaphore busy = new Semaphore(0);
  private volatile boolean finishing;

  public static void main(String[] members) {
    orExit(() -> new BusyCurator().run(members));
    System.exit(0);
  }

  private void run(String[] members) throws Exception {
    for (int at = 0; at < members.length; at++) {
      connect(new InTurn(members, at));
    }
    clients.get(0).create().creatingParentsIfNeeded().forPath(ROOT + "/cache");
    latch();
    selector();
    semaphore();
    counter();
    cache();
    discovery();
    threads.forEach(Thread::start);
    check(busy.tryAcquire(threads.size(), WAIT_S, SECONDS), "every recipe begins");
    System.out.println("half");
    System.in.read();
    finishing = true;
    for (Thread thread : threads) {
      thread.join(SECONDS.toMillis(WAIT_S));
      check(!thread.isAlive(), thread.getName() + " goes on");
    }
    check(losses.get() > 0, "a client has lost its member");
    for (CuratorFramework client : clients) {
      // Its member has then applied all that the others wrote.
      client.setData().forPath(ROOT);
    }
    for (Step step : afterwards) {
      step.run();
    }
    System.out.println("ok: counted to " + numbers.size() + ", connections lost: " + losses);
    clients.forEach(CuratorFramework::close);
  }

  private void connect(InTurn hosts) throws Exception {
    CuratorFramework client =
        CuratorFrameworkFactory.builder()
            .connectString(String.join(",", hosts.members))
            .zookeeperFactory(
                (all, ms, watcher, readOnly) -> new ZooKeeper(all, ms, watcher, readOnly, hosts))
            .sessionTimeoutMs(30_000)
            .retryPolicy(new RetryForever(50))
            // Who leads does so as long as its session lives.
            .connectionStateErrorPolicy(new SessionConnectionStateErrorPolicy())
            .build();
    client
        .getConnectionStateListenable()
        .addListener(
            (ignored, state) -> {
              orExit(() -> check(state != ConnectionState.LOST, "sessions live on"));
              if (state == ConnectionState.SUSPENDED) {
                losses.incrementAndGet();
              }
            });
    client.start();
    check(client.blockUntilConnected(WAIT_S, SECONDS), "connects");
    clients.add(client);
  }

  /** The client of the member that is killed leads, the others wait. */
  private void latch() throws Exception {
    List<LeaderLatch> latches = new ArrayList<>();
    for (CuratorFramework client : clients) {
      LeaderLatch latch = new LeaderLatch(client, ROOT + "/latch");
      latches.add(latch);
      latch.start();
      await(() -> latch.getOurPath() != null, "a latch queues");
      afterwards.add(
          () -> {
            check(latch.await(WAIT_S, SECONDS), "latches lead in the order in which they came");
            check(latches.stream().filter(LeaderLatch::hasLeadership).count() == 1, "one leads");
            latch.close();
          });
    }
  }

  private void selector() {
    Semaphore places = new Semaphore(1);
    for (CuratorFramework client : clients) {
      Semaphore terms = new Semaphore(0);
      var listener =
          new LeaderSelectorListenerAdapter() {
            @Override
            public void takeLeadership(CuratorFramework leader) throws Exception {
              writeWithin(places, leader, "one is selected at a time");
              terms.release();
            }
          };
      LeaderSelector selector = new LeaderSelector(client, ROOT + "/selector", listener);
      selector.autoRequeue();
      selector.start();
      repeat(
          "the selector",
          () -> {
            terms.drainPermits();
            terms.acquire();
          });
      afterwards.add(selector::close);
    }
  }

  private void semaphore() {
    Semaphore places = new Semaphore(2);
    for (CuratorFramework client : clients) {
      var semaphore = new InterProcessSemaphoreV2(client, ROOT + "/semaphore", 2);
      repeat(
          "the semaphore",
          () -> {
            try (var lease = semaphore.acquire()) {
              writeWithin(places, client, "two leases are two leases");
            }
          });
      afterwards.add(
          () -> {
            var leases = semaphore.acquire(2, WAIT_S, SECONDS);
            check(leases != null, "no lease is lost");
            semaphore.returnAll(leases);
          });
    }
  }

  private void counter() {
    for (CuratorFramework client : clients) {
      var counter = new DistributedAtomicLong(client, ROOT + "/counter", new RetryForever(1));
      repeat(
          "the counter",
          () -> {
            check(numbers.add(counter.increment().postValue()), "a number is given once");
            // Without a break the quickest client could win every time.
            client.setData().forPath(ROOT);
          });
      afterwards.add(
          () -> {
            // The recipe adds once more when the answer was lost with the connection.
            long surplus = counter.get().postValue() - numbers.size();
            check(surplus >= 0 && surplus <= losses.get(), "the count is off by " + surplus);
          });
    }
  }

  /** Each node is written once, so that no later event makes up for one that was missed. */
  private void cache() {
    AtomicInteger made = new AtomicInteger();
    for (CuratorFramework client : clients) {
      CuratorCache cache = CuratorCache.build(client, ROOT + "/cache");
      cache.start();
      repeat(
          "the cache",
          () -> client.create().idempotent().forPath(ROOT + "/cache/" + made.incrementAndGet()));
      afterwards.add(
          () -> {
            await(() -> cache.size() == made.get() + 1, "a cache has every node");
            cache.close();
          });
    }
  }

  /** Each client offers an instance whose port keeps changing. */
  private void discovery() throws Exception {
    var offered = new ConcurrentHashMap<String, ServiceInstance<Void>>();
    for (CuratorFramework client : clients) {
      String id = "web-" + clients.indexOf(client);
      var instance = ServiceInstance.<Void>builder().name("web").id(id).address("10.0.0.1");
      var builder = ServiceDiscoveryBuilder.builder(Void.class).basePath(ROOT + "/services");
      var discovery = builder.client(client).thisInstance(instance.build()).build();
      discovery.start();
      var known = discovery.serviceCacheBuilder().name("web").build();
      known.start();
      AtomicInteger port = new AtomicInteger();
      repeat(
          "discovery",
          () -> {
            offered.put(id, instance.port(port.incrementAndGet()).build());
            discovery.updateService(offered.get(id));
          });
      afterwards.add(
          () ->
              await(
                  () -> Set.copyOf(known.getInstances()).equals(Set.copyOf(offered.values())),
                  "services are known as they were last offered"));
    }
  }

  private void repeat(String name, Step round) {
    Step rounds =
        () -> {
          for (int i = 0; i < ROUNDS; i++) {
            round.run();
          }
          busy.release();
          while (!finishing) {
            round.run();
          }
          for (int i = 0; i < ROUNDS; i++) {
            round.run();
          }
        };
    threads.add(new Thread(() -> orExit(rounds), name));
  }

  /** Takes one of the places that a recipe guards, for as long as a write takes. */
  private static void writeWithin(Semaphore places, CuratorFramework client, String promise)
      throws Exception {
    orExit(() -> check(places.tryAcquire(), promise));
    try {
      client.setData().forPath(ROOT);
    } finally {
      places.release();
    }
  }

  /** Curator's threads would only log what is thrown. */
  private static void orExit(Step step) {
    try {
      step.run();
    } catch (Throwable error) {
      error.printStackTrace();
      System.exit(1);
    }
  }

  private static void check(boolean holds, String what) {
    if (!holds) {
      throw new AssertionError(what);
    }
  }

  private static void await(Callable<Boolean> condition, String what) throws Exception {
    long end = System.nanoTime() + SECONDS.toNanos(WAIT_S);
    while (!condition.call()) {
      check(System.nanoTime() < end, what);
      Thread.sleep(20);
    }
  }

  /** The members from a given one on, where the library would choose by chance. */
  private static final class InTurn implements HostProvider {
    final String[] members;
    private int next;

    InTurn(String[] members, int first) {
      this.members = members;
      this.next = first;
    }

    @Override
    public int size() {
      return members.length;
    }

    @Override
    public InetSocketAddress next(long spinDelay) {
      String[] address = members[next++ % members.length].split(":");
      return new InetSocketAddress(address[0], Integer.parseInt(address[1]));
    }

    @Override
    public void onConnected() {}

    @Override
    public boolean updateServerList(Collection<InetSocketAddress> all, InetSocketAddress now) {
      return false;
    }
  }
}
