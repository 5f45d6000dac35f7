import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.barriers.DistributedBarrier;
import org.apache.curator.framework.recipes.barriers.DistributedDoubleBarrier;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.cache.PathChildrenCache;
import org.apache.curator.framework.recipes.cache.TreeCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderSelector;
import org.apache.curator.framework.recipes.leader.LeaderSelectorListenerAdapter;
import org.apache.curator.framework.recipes.locks.InterProcessMultiLock;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.recipes.nodes.GroupMember;
import org.apache.curator.framework.recipes.nodes.PersistentNode;
import org.apache.curator.framework.recipes.nodes.PersistentTtlNode;
import org.apache.curator.framework.recipes.queue.DistributedQueue;
import org.apache.curator.framework.recipes.queue.QueueBuilder;
import org.apache.curator.framework.recipes.queue.QueueConsumer;
import org.apache.curator.framework.recipes.queue.QueueSerializer;
import org.apache.curator.framework.recipes.queue.SimpleDistributedQueue;
import org.apache.curator.framework.recipes.shared.SharedCount;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.apache.curator.retry.RetryOneTime;
import org.apache.curator.x.discovery.ServiceDiscovery;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;
import org.apache.curator.x.discovery.ServiceProvider;
import org.apache.zookeeper.CreateMode;

/**
 * Curator's recipes, then three clients that count under one lock: MEMBERS ROUNDS. Says `half` when
 * half of the rounds are done, and `ok` when every recipe has kept its promise.
 */
public final class CuratorProgram {
  private static final int WAIT_S = 60;

  private final String members;
  private final String root;
  private final List<CuratorFramework> clients = new ArrayList<>();

  private CuratorProgram(String members, String root) {
    this.members = members;
    this.root = root;
  }

  public static void main(String[] arguments) throws Exception {
    CuratorProgram program = new CuratorProgram(arguments[0], "/curator-" + System.nanoTime());
    program.recipes();
    program.count(Integer.parseInt(arguments[1]));
    for (CuratorFramework client : program.clients) {
      client.close();
    }
    System.out.println("ok");
    System.exit(0);
  }

  private CuratorFramework client() throws Exception {
    CuratorFramework client =
        CuratorFrameworkFactory.newClient(members, 8000, 5000, new ExponentialBackoffRetry(100, 10));
    client.start();
    check(client.blockUntilConnected(WAIT_S, TimeUnit.SECONDS), "connects");
    clients.add(client);
    return client;
  }

  private static void check(boolean holds, String what) {
    if (!holds) {
      throw new AssertionError(what);
    }
  }

  /** What another client did reaches a cache some time later. */
  private static void await(Callable<Boolean> condition, String what) throws Exception {
    long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(WAIT_S);
    while (!condition.call()) {
      check(System.nanoTime() < end, what);
      Thread.sleep(20);
    }
  }

  private void recipes() throws Exception {
    CuratorFramework one = client();
    CuratorFramework two = client();
    locks(one, two);
    leaders(one, two);
    cache(one, two);
    olderCaches(one, two);
    counters(one, two);
    barriers(one, two);
    nodes(one, two);
    queues(one, two);
    discovery(one, two);
  }

  private void locks(CuratorFramework one, CuratorFramework two) throws Exception {
    InterProcessMutex mine = new InterProcessMutex(one, root + "/lock");
    InterProcessMutex theirs = new InterProcessMutex(two, root + "/lock");
    mine.acquire();
    check(!theirs.acquire(200, TimeUnit.MILLISECONDS), "a held lock is not given");
    mine.release();
    check(theirs.acquire(WAIT_S, TimeUnit.SECONDS), "a free lock is given");
    theirs.release();

    InterProcessReadWriteLock first = new InterProcessReadWriteLock(one, root + "/shared");
    InterProcessReadWriteLock shared = new InterProcessReadWriteLock(two, root + "/shared");
    first.readLock().acquire();
    check(shared.readLock().acquire(WAIT_S, TimeUnit.SECONDS), "readers share");
    shared.readLock().release();
    check(!shared.writeLock().acquire(200, TimeUnit.MILLISECONDS), "a reader keeps a writer out");
    first.readLock().release();

    InterProcessSemaphoreV2 semaphore = new InterProcessSemaphoreV2(one, root + "/semaphore", 1);
    InterProcessSemaphoreV2 other = new InterProcessSemaphoreV2(two, root + "/semaphore", 1);
    var lease = semaphore.acquire();
    check(other.acquire(200, TimeUnit.MILLISECONDS) == null, "one lease is one lease");
    semaphore.returnLease(lease);
    other.returnLease(other.acquire(WAIT_S, TimeUnit.SECONDS));

    List<String> names = List.of(root + "/first", root + "/second");
    InterProcessMultiLock both = new InterProcessMultiLock(one, names);
    InterProcessMutex second = new InterProcessMutex(two, names.get(1));
    both.acquire();
    check(!second.acquire(200, TimeUnit.MILLISECONDS), "several locks are held as one");
    both.release();
    check(second.acquire(WAIT_S, TimeUnit.SECONDS), "and let go as one");
    second.release();
  }

  private void leaders(CuratorFramework one, CuratorFramework two) throws Exception {
    LeaderLatch first = new LeaderLatch(one, root + "/latch", "one");
    first.start();
    check(first.await(WAIT_S, TimeUnit.SECONDS), "the only one leads");
    LeaderLatch second = new LeaderLatch(two, root + "/latch", "two");
    second.start();
    // Another member may not show yet what was written through the first.
    two.sync().forPath(root + "/latch");
    check(second.getLeader().getId().equals("one"), "both know who leads");
    first.close();
    check(second.await(WAIT_S, TimeUnit.SECONDS), "the next one follows");
    second.close();

    CountDownLatch terms = new CountDownLatch(2);
    for (CuratorFramework client : List.of(one, two)) {
      LeaderSelectorListenerAdapter listener =
          new LeaderSelectorListenerAdapter() {
            @Override
            public void takeLeadership(CuratorFramework ignored) {
              terms.countDown();
            }
          };
      new LeaderSelector(client, root + "/selector", listener).start();
    }
    check(terms.await(WAIT_S, TimeUnit.SECONDS), "each leads once");
  }

  private void cache(CuratorFramework one, CuratorFramework two) throws Exception {
    BlockingQueue<String> seen = new LinkedBlockingQueue<>();
    one.create().forPath(root + "/cache", new byte[0]);
    CuratorCache cache = CuratorCache.build(one, root + "/cache");
    cache.listenable().addListener((type, before, now) -> seen.add(type.name()));
    cache.start();
    check("NODE_CREATED".equals(seen.poll(WAIT_S, TimeUnit.SECONDS)), "finds what is there");
    two.create().creatingParentsIfNeeded().forPath(root + "/cache/a/b", "x".getBytes());
    check("NODE_CREATED".equals(seen.poll(WAIT_S, TimeUnit.SECONDS)), "sees a new child");
    check("NODE_CREATED".equals(seen.poll(WAIT_S, TimeUnit.SECONDS)), "and what is below it");
    two.setData().forPath(root + "/cache/a/b", "y".getBytes());
    check("NODE_CHANGED".equals(seen.poll(WAIT_S, TimeUnit.SECONDS)), "sees new data");
    two.delete().forPath(root + "/cache/a/b");
    check("NODE_DELETED".equals(seen.poll(WAIT_S, TimeUnit.SECONDS)), "sees it go");
    cache.close();
  }

  /** They set one-shot watches where the newer one has persistent ones. */
  private void olderCaches(CuratorFramework one, CuratorFramework two) throws Exception {
    String path = root + "/older";
    PathChildrenCache children = new PathChildrenCache(one, path, true);
    TreeCache tree = new TreeCache(one, path);
    children.start(PathChildrenCache.StartMode.BUILD_INITIAL_CACHE);
    tree.start();
    two.create().creatingParentsIfNeeded().forPath(path + "/a/b", "x".getBytes());
    await(() -> children.getCurrentData(path + "/a") != null, "a child is found");
    await(() -> tree.getCurrentData(path + "/a/b") != null, "and its own");
    two.delete().deletingChildrenIfNeeded().forPath(path + "/a");
    await(() -> children.getCurrentData().isEmpty(), "a child is forgotten");
    await(() -> tree.getCurrentData(path + "/a") == null, "with its own");
    children.close();
    tree.close();
  }

  private void counters(CuratorFramework one, CuratorFramework two) throws Exception {
    DistributedAtomicLong number =
        new DistributedAtomicLong(one, root + "/number", new RetryOneTime(10));
    for (int i = 0; i < 5; i++) {
      check(number.increment().succeeded(), "counts");
    }
    check(number.get().postValue() == 5, "has counted to five");
    SharedCount mine = new SharedCount(one, root + "/count", 3);
    SharedCount theirs = new SharedCount(two, root + "/count", 0);
    mine.start();
    theirs.start();
    two.sync().forPath(root + "/count");
    check(theirs.getCount() == 3, "a shared count starts once");
    mine.close();
    theirs.close();
  }

  private void barriers(CuratorFramework one, CuratorFramework two) throws Exception {
    DistributedBarrier gate = new DistributedBarrier(one, root + "/gate");
    gate.setBarrier();
    two.sync().forPath(root);
    DistributedBarrier other = new DistributedBarrier(two, root + "/gate");
    check(!other.waitOnBarrier(200, TimeUnit.MILLISECONDS), "a barrier holds");
    gate.removeBarrier();
    check(other.waitOnBarrier(WAIT_S, TimeUnit.SECONDS), "and opens");

    ExecutorService threads = Executors.newFixedThreadPool(2);
    List<Future<Boolean>> entered = new ArrayList<>();
    for (CuratorFramework client : List.of(one, two)) {
      DistributedDoubleBarrier barrier = new DistributedDoubleBarrier(client, root + "/barrier", 2);
      entered.add(
          threads.submit(
              () ->
                  barrier.enter(WAIT_S, TimeUnit.SECONDS) && barrier.leave(WAIT_S, TimeUnit.SECONDS)));
    }
    for (Future<Boolean> each : entered) {
      check(each.get(), "both enter and leave");
    }
    threads.shutdown();
  }

  private void nodes(CuratorFramework one, CuratorFramework two) throws Exception {
    PersistentNode node =
        new PersistentNode(one, CreateMode.EPHEMERAL, false, root + "/node", "x".getBytes());
    node.start();
    check(node.waitForInitialCreate(WAIT_S, TimeUnit.SECONDS), "is made");
    node.close();
    PersistentTtlNode ttl = new PersistentTtlNode(one, root + "/ttl", 60_000, "x".getBytes());
    ttl.start();
    check(ttl.waitForInitialCreate(WAIT_S, TimeUnit.SECONDS), "is made with a TTL");
    ttl.close();
    GroupMember first = new GroupMember(one, root + "/group", "one");
    GroupMember second = new GroupMember(two, root + "/group", "two");
    first.start();
    second.start();
    await(() -> first.getCurrentMembers().size() == 2, "a group knows its members");
    second.close();
    await(() -> first.getCurrentMembers().size() == 1, "and who has left");
    first.close();
    two.transaction()
        .forOperations(
            two.transactionOp().create().forPath(root + "/t", "x".getBytes()),
            two.transactionOp().check().withVersion(0).forPath(root + "/t"),
            two.transactionOp().delete().forPath(root + "/t"));
  }

  private void queues(CuratorFramework one, CuratorFramework two) throws Exception {
    BlockingQueue<String> taken = new LinkedBlockingQueue<>();
    QueueConsumer<String> consumer =
        new QueueConsumer<>() {
          @Override
          public void consumeMessage(String message) {
            taken.add(message);
          }

          @Override
          public void stateChanged(CuratorFramework client, ConnectionState state) {}
        };
    QueueSerializer<String> text =
        new QueueSerializer<>() {
          @Override
          public byte[] serialize(String item) {
            return item.getBytes();
          }

          @Override
          public String deserialize(byte[] bytes) {
            return new String(bytes);
          }
        };
    String path = root + "/queue";
    try (DistributedQueue<String> from = QueueBuilder.builder(one, null, text, path).buildQueue();
        DistributedQueue<String> to = QueueBuilder.builder(two, consumer, text, path).buildQueue()) {
      from.start();
      to.start();
      for (String item : List.of("a", "b", "c")) {
        from.put(item);
      }
      for (String item : List.of("a", "b", "c")) {
        check(item.equals(taken.poll(WAIT_S, TimeUnit.SECONDS)), "a queue keeps its order");
      }
    }
    SimpleDistributedQueue simple = new SimpleDistributedQueue(one, root + "/simple");
    simple.offer("x".getBytes());
    byte[] item = new SimpleDistributedQueue(two, root + "/simple").poll(WAIT_S, TimeUnit.SECONDS);
    check("x".equals(new String(item)), "what one offers another takes");
  }

  private void discovery(CuratorFramework one, CuratorFramework two) throws Exception {
    ServiceInstance<Void> instance =
        ServiceInstance.<Void>builder().name("web").address("10.0.0.1").port(80).build();
    ServiceDiscovery<Void> offered = discovery(one).thisInstance(instance).build();
    ServiceDiscovery<Void> known = discovery(two).build();
    offered.start();
    known.start();
    ServiceProvider<Void> provider = known.serviceProviderBuilder().serviceName("web").build();
    provider.start();
    await(() -> provider.getInstance() != null, "a service is found");
    check(provider.getInstance().equals(instance), "as it was offered");
    offered.close();
    await(() -> provider.getInstance() == null, "a service that has gone is not found");
    provider.close();
    known.close();
  }

  private ServiceDiscoveryBuilder<Void> discovery(CuratorFramework client) {
    return ServiceDiscoveryBuilder.builder(Void.class).client(client).basePath(root + "/services");
  }

  /** A number that is lost was written by two who held the lock at once. */
  private void count(int rounds) throws Exception {
    CuratorFramework first = client();
    first.create().creatingParentsIfNeeded().forPath(root + "/turns", "0".getBytes());
    first.create().withMode(CreateMode.EPHEMERAL).forPath(root + "/mine");
    AtomicInteger begun = new AtomicInteger();
    AtomicInteger unknown = new AtomicInteger();
    ExecutorService threads = Executors.newFixedThreadPool(3);
    List<Future<?>> turns = new ArrayList<>();
    for (int i = 0; i < 3; i++) {
      Mutex mutex = new Mutex(client(), root + "/mutex");
      CuratorFramework client = clients.get(clients.size() - 1);
      turns.add(
          threads.submit(
              () -> {
                for (int round = 0; round < rounds; round++) {
                  if (begun.incrementAndGet() == rounds * 3 / 2) {
                    System.out.println("half");
                  }
                  takeTurn(client, mutex, unknown);
                }
              }));
    }
    for (Future<?> each : turns) {
      each.get();
    }
    first.sync().forPath(root + "/turns");
    int counted = Integer.parseInt(new String(first.getData().forPath(root + "/turns")));
    int certain = rounds * 3 - unknown.get();
    check(counted >= certain, counted + " counted in " + certain + " turns");
  }

  /** Tells which node is its own. */
  private static final class Mutex extends InterProcessMutex {
    Mutex(CuratorFramework client, String path) {
      super(client, path);
    }

    String node() {
      return getLockPath();
    }
  }

  private void takeTurn(CuratorFramework client, Mutex mutex, AtomicInteger unknown) {
    try {
      long asked = System.nanoTime();
      mutex.acquire();
      long got = System.nanoTime();
      try {
        client.sync().forPath(root + "/turns");
        int number = Integer.parseInt(new String(client.getData().forPath(root + "/turns")));
        client.setData().forPath(root + "/turns", String.valueOf(number + 1).getBytes());
        long token = client.checkExists().forPath(mutex.node()).getCzxid();
        String times = asked + " " + got + " " + System.nanoTime();
        System.out.println("held " + mutex.node() + " " + token + " " + times);
      } finally {
        mutex.release();
      }
    } catch (Exception lost) {
      unknown.incrementAndGet();
    }
  }
}
