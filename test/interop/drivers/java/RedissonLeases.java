import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.RFencedLock;
import org.redisson.api.RLock;
import org.redisson.api.RPermitExpirableSemaphore;
import org.redisson.api.RReadWriteLock;
import org.redisson.api.RSemaphore;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Redisson's lock for a given time. ../../redis/lock-client.ts describes the calls. */
class RedissonLeases {
  private String[] addresses;
  private RedissonClient client;

  void open(String library, String[] addresses) {
    this.addresses = addresses;
    client = connect(addresses[0]);
  }

  static RedissonClient connect(String address) {
    Config config = new Config();
    config.useSingleServer().setAddress("redis://" + address).setConnectionMinimumIdleSize(1)
        .setSubscriptionConnectionMinimumIdleSize(1).setRetryAttempts(10);
    return Redisson.create(config);
  }

  boolean acquire(String name, int ms) throws Exception {
    return client.getLock(name).tryLock(0, ms, TimeUnit.MILLISECONDS);
  }

  void await(String name, int ms) {
    client.getLock(name).lock(ms, TimeUnit.MILLISECONDS);
  }

  /** An explicit lease is extended by taking the lock once more. */
  boolean extend(String name, int ms) {
    if (!client.getLock(name).isHeldByCurrentThread()) return false;
    await(name, ms);
    return true;
  }

  boolean release(String name) {
    RLock lock = client.getLock(name);
    if (!lock.isHeldByCurrentThread()) return false;
    for (int holds = lock.getHoldCount(); holds > 0; holds--) lock.unlock();
    return true;
  }

  /** Tries its other locks between this client and one at the second address. */
  void check() throws Exception {
    RedissonClient a = client, b = connect(addresses[1]);
    // A waiter hears of the release.
    RLock lock = a.getLock("redisson:lock");
    lock.lock();
    CompletableFuture<Boolean> waiting = CompletableFuture.supplyAsync(() -> {
      try {
        RLock other = b.getLock("redisson:lock");
        boolean got = other.tryLock(20, TimeUnit.SECONDS);
        if (got) other.unlock();
        return got;
      } catch (InterruptedException failure) {
        return false;
      }
    });
    expect(!waiting.isDone(), "lock is exclusive");
    lock.unlock();
    expect(waiting.get(), "waiter got the lock");

    RLock fair = a.getFairLock("redisson:fair");
    fair.lock(10, TimeUnit.SECONDS);
    expect(!b.getFairLock("redisson:fair").tryLock(), "fair lock is exclusive");
    fair.unlock();
    expect(b.getFairLock("redisson:fair").tryLock(5, 10, TimeUnit.SECONDS), "fair lock moved on");
    b.getFairLock("redisson:fair").unlock();

    RReadWriteLock one = a.getReadWriteLock("redisson:rw");
    RReadWriteLock two = b.getReadWriteLock("redisson:rw");
    expect(one.readLock().tryLock() && two.readLock().tryLock(), "two may read");
    expect(!two.writeLock().tryLock(), "nobody writes beside a reader");
    one.readLock().unlock();
    two.readLock().unlock();
    expect(one.writeLock().tryLock(), "one may write");
    expect(!two.readLock().tryLock() && !two.writeLock().tryLock(), "a writer is alone");
    one.writeLock().unlock();

    RSemaphore semaphore = a.getSemaphore("redisson:semaphore");
    expect(semaphore.trySetPermits(2), "permits are set once");
    expect(semaphore.tryAcquire(2), "two permits");
    expect(!b.getSemaphore("redisson:semaphore").tryAcquire(), "no third permit");
    semaphore.release();
    expect(b.getSemaphore("redisson:semaphore").tryAcquire(), "a released permit");

    RPermitExpirableSemaphore leased = a.getPermitExpirableSemaphore("redisson:leased");
    expect(leased.trySetPermits(1), "one leased permit");
    String permit = leased.tryAcquire(0, 10, TimeUnit.SECONDS);
    expect(permit != null, "leased permit");
    expect(b.getPermitExpirableSemaphore("redisson:leased").tryAcquire() == null, "leased out");
    leased.release(permit);

    RFencedLock fenced = a.getFencedLock("redisson:fenced");
    Long first = fenced.lockAndGetToken();
    fenced.unlock();
    Long second = b.getFencedLock("redisson:fenced").lockAndGetToken();
    expect(second > first, "tokens grow");
    b.getFencedLock("redisson:fenced").unlock();
  }

  static void expect(boolean holds, String what) {
    if (!holds) throw new IllegalStateException("not so: " + what);
  }
}
