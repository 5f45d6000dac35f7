import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import io.etcd.jetcd.*;
import io.etcd.jetcd.common.exception.*;
import io.etcd.jetcd.kv.GetResponse;
import io.etcd.jetcd.op.*;
import io.etcd.jetcd.options.*;
import io.grpc.Context;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;

/**
 * Runs work under a Lockstep lock. Copy this file into your project, and add your package line.
 *
 * <p>Each call puts a key under NAME/, with a lease of its own, and the oldest key holds the lock.
 * No key is used twice, so a request that arrives late cannot end a later hold.
 */
public final class Locks {
  /** How long a lock outlives a holder that has crashed. Set it only before the first call. */
  public static Duration ttl = Duration.ofSeconds(30);

  public interface Work<T> {
    T run(long token) throws Exception;
  }

  public static final class BusyException extends Exception {
    BusyException(String name) {
      super("Lock " + name + " is taken.");
    }
  }

  public static final class LostException extends Exception {
    LostException(String name, Exception cause) {
      super("Lock " + name + " is no longer held.", cause);
    }
  }

  /** Returns a client that drops its connection to a silent member after 15 seconds. */
  public static Client connect(ClientBuilder builder) {
    return builder.loadBalancerPolicy("round_robin").waitForReady(false)
        .keepaliveTime(Duration.ofSeconds(10)).keepaliveTimeout(Duration.ofSeconds(5)).build();
  }

  /**
   * Waits up to {@code wait} for the lock, runs the work on this thread with the fencing token, and
   * releases the lock. The thread is interrupted if the lock is lost. The work's result is returned
   * only if the cluster has confirmed afterwards that the lock was still held.
   */
  public static <T> T withLock(Client client, String name, Duration wait, Work<T> work) throws Exception {
    var contender = new Locks(client, name);
    try {
      contender.acquire(NANOSECONDS.convert(wait));
      return contender.hold(work);
    } finally {
      contender.release();
    }
  }

  private static final long ATTEMPT_NANOS = SECONDS.toNanos(2); // For a member's answer, at the first attempt.
  private static final long FAILOVER_NANOS = SECONDS.toNanos(10); // For reaching the cluster, on top of the wait.
  private static final long WATCH_NANOS = SECONDS.toNanos(5), RELEASE_NANOS = SECONDS.toNanos(5);
  private static final Set<ErrorCode> REFUSALS =
      EnumSet.of(ErrorCode.NOT_FOUND, ErrorCode.PERMISSION_DENIED, ErrorCode.INVALID_ARGUMENT);
  private static final ExecutorService THREADS = Executors.newCachedThreadPool(task -> {
    var thread = new Thread(task, "locks");
    thread.setDaemon(true);
    return thread;
  });

  private final Client client;
  private final KV keys;
  private final Lease leases;
  private final String name;
  private final List<Future<?>> tasks = new ArrayList<>();
  private long lease;
  private long renewedAt; // When the last renewal was sent.
  private ByteSequence key;
  private long token;
  private Thread worker; // Set while the work runs.
  private Exception loss;

  private Locks(Client client, String name) {
    this.client = client;
    this.keys = client.getKVClient();
    this.leases = client.getLeaseClient();
    this.name = Objects.requireNonNull(name);
  }

  private void acquire(long wait) throws Exception {
    long waitEnd = System.nanoTime() + Math.max(0, Math.min(wait, Long.MAX_VALUE / 2));
    long deadline = waitEnd + FAILOVER_NANOS;
    lease = retry(deadline, () -> {
      renewedAt = System.nanoTime();
      return leases.grant(ttl.toSeconds(), FAILOVER_NANOS, NANOSECONDS);
    }).getID();
    key = ByteSequence.from(name + "/" + Long.toHexString(lease), UTF_8);
    every(ttl.dividedBy(6), this::renew);

    var isNew = new Cmp(key, Cmp.Op.EQUAL, CmpTarget.createRevision(0));
    var put = Op.put(key, ByteSequence.EMPTY, PutOption.builder().withLeaseId(lease).build());
    var get = Op.get(key, GetOption.DEFAULT);
    token = retry(deadline, () -> keys.txn().If(isNew).Then(put, get).Else(get).commit())
        .getGetResponses().get(0).getKvs().get(0).getCreateRevision();

    var ownAndPrevious = GetOption.builder().isPrefix(true).withMaxCreateRevision(token).withLimit(2)
        .withSortField(GetOption.SortTarget.CREATE).withSortOrder(GetOption.SortOrder.DESCEND).build();
    while (true) {
      var queue = requireOwnKey(retry(deadline, () -> keys.get(ByteSequence.from(name + "/", UTF_8), ownAndPrevious)));
      if (queue.getKvs().size() == 1) return;
      if (waitEnd - System.nanoTime() <= 0) throw new BusyException(name);
      var previous = queue.getKvs().get(1).getKey();
      var sinceRead = WatchOption.builder().withRevision(queue.getHeader().getRevision() + 1).build();
      var changed = new CountDownLatch(1);
      // Closing the context ends the gRPC stream, which jetcd leaves open.
      try (var context = Context.ROOT.withCancellation();
          var watch = context.call(() -> client.getWatchClient().watch(previous, sinceRead, event -> changed.countDown()))) {
        // A watch at a silent member reports nothing, so the queue is read again after a while.
        changed.await(Math.min(WATCH_NANOS, waitEnd - System.nanoTime()), NANOSECONDS);
      }
    }
  }

  private <T> T hold(Work<T> work) throws Exception {
    synchronized (this) {
      if (Thread.interrupted()) throw new InterruptedException();
      if (loss != null) throw loss;
      worker = Thread.currentThread();
    }
    T result;
    try {
      every(Duration.ofSeconds(1), this::checkKey);
      result = work.run(token);
    } catch (Throwable failure) {
      endWork(failure);
      throw failure;
    }
    endWork(null);
    try {
      checkKey();
    } catch (Exception failure) {
      if (failure instanceof InterruptedException) Thread.currentThread().interrupt();
      throw new LostException(name, failure);
    }
    return result;
  }

  private synchronized void endWork(Throwable failure) throws LostException {
    worker = null;
    if (loss == null) return;
    Thread.interrupted(); // The interrupt was meant for the work, not for the caller.
    var lost = new LostException(name, loss);
    if (failure != null) lost.addSuppressed(failure);
    throw lost;
  }

  private synchronized void lose(Exception cause) {
    if (loss != null) return;
    loss = cause;
    if (worker != null) worker.interrupt();
  }

  /** Gives up a sixth of the TTL before the lease can expire. The work has that long to stop. */
  private Object renew() throws Exception {
    return retry(renewedAt + ttl.toNanos() / 6 * 5, () -> {
      renewedAt = System.nanoTime();
      return leases.keepAliveOnce(lease);
    });
  }

  /** Notices `lockstep unlock`, which deletes the key and leaves the lease. */
  private GetResponse checkKey() throws Exception {
    return requireOwnKey(retry(System.nanoTime() + ttl.toNanos(), () -> keys.get(key)));
  }

  private GetResponse requireOwnKey(GetResponse reply) {
    var found = reply.getKvs();
    if (!found.isEmpty() && found.get(0).getKey().equals(key) && found.get(0).getCreateRevision() == token) return reply;
    throw new IllegalStateException("The key of lock " + name + " was removed.");
  }

  /** Revokes the lease, which deletes the key. In an outage, it goes on in the background. */
  private void release() {
    tasks.forEach(task -> task.cancel(true));
    if (lease == 0) return;
    var revoke = new FutureTask<>(() -> retry(System.nanoTime() + ttl.toNanos(), () -> leases.revoke(lease)));
    CompletableFuture.runAsync(revoke, THREADS).completeOnTimeout(null, RELEASE_NANOS, NANOSECONDS).join();
  }

  /** Repeats a task until the release. If the task fails, the lock is lost. */
  private void every(Duration interval, Callable<?> task) {
    tasks.add(THREADS.submit(() -> {
      try {
        while (true) {
          Thread.sleep(interval.toMillis());
          task.call();
        }
      } catch (Exception failure) {
        lose(failure);
      }
    }));
  }

  /** Repeats a request until it succeeds or is refused. The client takes the members in turn. */
  private <T> T retry(long deadline, Callable<CompletableFuture<T>> request) throws Exception {
    Throwable last = null;
    for (long left, limit = ATTEMPT_NANOS; (left = deadline - System.nanoTime()) > 0; ) {
      try (var context = Context.ROOT.withCancellation()) {
        // join() ignores interrupts: an interrupted caller still needs its lease's ID, to revoke it.
        return context.call(request).orTimeout(Math.min(left, limit), NANOSECONDS).join();
      } catch (CompletionException failure) {
        last = failure.getCause();
        if (last instanceof TimeoutException) limit = Math.min(2 * limit, FAILOVER_NANOS); // The whole cluster may be slow.
        for (var cause = last; cause != null; cause = cause.getCause()) {
          var error = EtcdExceptionFactory.toEtcdException(cause);
          if (REFUSALS.contains(error.getErrorCode())) throw error;
        }
      }
      Thread.sleep(ThreadLocalRandom.current().nextLong(200));
    }
    var timeout = new TimeoutException("No member has served a request for lock " + name + " in time.");
    timeout.initCause(last);
    throw timeout;
  }
}
