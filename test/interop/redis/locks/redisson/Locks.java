import java.util.HashMap;
import java.util.Map;
import java.util.Scanner;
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

/**
 * Redisson as a lock client of the tests: reads `acquire NAME MS`, `extend NAME MS`, `release NAME`
 * and answers `yes` or `no`. `check` tries its other locks between this client and one of `args[1]`.
 */
public class Locks {
  public static void main(String[] args) throws Exception {
    RedissonClient client = connect(args[0]);
    Map<String, RLock> held = new HashMap<>();
    System.out.println("ready");
    Scanner lines = new Scanner(System.in);
    while (lines.hasNextLine()) {
      String[] words = lines.nextLine().split(" ");
      try {
        System.out.println(run(client, args, words) ? "yes" : "no");
      } catch (Exception failure) {
        System.out.println("error " + String.valueOf(failure).replace('\n', ' '));
      }
    }
    System.exit(0);
  }

  static RedissonClient connect(String address) {
    Config config = new Config();
    config.useSingleServer().setAddress("redis://" + address).setConnectionMinimumIdleSize(1)
        .setSubscriptionConnectionMinimumIdleSize(1).setRetryAttempts(10);
    return Redisson.create(config);
  }

  static boolean run(RedissonClient client, String[] args, String[] words) throws Exception {
    switch (words[0]) {
      case "acquire":
        return client.getLock(words[1]).tryLock(0, Long.parseLong(words[2]), TimeUnit.MILLISECONDS);
      case "await":
        client.getLock(words[1]).lock(Long.parseLong(words[2]), TimeUnit.MILLISECONDS);
        return true;
      case "extend": {
        // An explicit lease is extended by taking the lock once more.
        RLock lock = client.getLock(words[1]);
        if (!lock.isHeldByCurrentThread()) return false;
        lock.lock(Long.parseLong(words[2]), TimeUnit.MILLISECONDS);
        return true;
      }
      case "release": {
        RLock lock = client.getLock(words[1]);
        if (!lock.isHeldByCurrentThread()) return false;
        for (int holds = lock.getHoldCount(); holds > 0; holds--) lock.unlock();
        return true;
      }
      default:
        check(client, connect(args[1]));
        return true;
    }
  }

  static void check(RedissonClient a, RedissonClient b) throws Exception {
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
