import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Redisson's locks, which its watchdog renews, and its semaphores. */
public class RedissonLocks {
  public static void main(String[] args) {
    Config config = new Config().setNettyThreads(2).setLockWatchdogTimeout(Driver.SESSION_MS);
    config.useSingleServer().setAddress("redis://" + System.getenv("REDIS")).setTimeout(Driver.LEASE_MS)
        .setConnectionMinimumIdleSize(1).setSubscriptionConnectionMinimumIdleSize(1);
    RedissonClient redisson = Redisson.create(config);
    Driver.serve((recipe, name) -> switch (recipe) {
      case "getLock" -> lock(redisson.getLock(name));
      case "heldTwice" -> twice(redisson.getLock(name));
      case "getFencedLock" -> lock(redisson.getFencedLock(name));
      case "getSpinLock" -> lock(redisson.getSpinLock(name));
      case "getFairLock" -> lock(redisson.getFairLock(name));
      case "getMultiLock" -> lock(redisson.getMultiLock(redisson.getLock(name), redisson.getLock(name.toUpperCase())));
      case "readLock" -> lock(redisson.getReadWriteLock(name).readLock());
      case "writeLock" -> lock(redisson.getReadWriteLock(name).writeLock());
      case "getSemaphore" -> semaphore(redisson, name);
      case "getPermitExpirableSemaphore" -> expirableSemaphore(redisson, name);
      default -> throw new IllegalArgumentException(recipe);
    });
  }

  static Driver.Hold lock(RLock lock) {
    lock.lock();
    return new Driver.Hold(lock::unlock);
  }

  static Driver.Hold twice(RLock lock) {
    lock.lock();
    lock.lock();
    return new Driver.Hold(() -> {
      lock.unlock();
      lock.unlock();
    });
  }

  static Driver.Hold semaphore(RedissonClient redisson, String name) throws Exception {
    var semaphore = redisson.getSemaphore(name);
    semaphore.trySetPermits(2);
    semaphore.acquire();
    return new Driver.Hold(semaphore::release);
  }

  static Driver.Hold expirableSemaphore(RedissonClient redisson, String name) throws Exception {
    var semaphore = redisson.getPermitExpirableSemaphore(name);
    semaphore.trySetPermits(2);
    String permit = semaphore.acquire(Driver.LEASE_MS, TimeUnit.MILLISECONDS);
    return new Driver.Hold(
        () -> semaphore.release(permit),
        () -> semaphore.updateLeaseTime(permit, Driver.LEASE_MS, TimeUnit.MILLISECONDS));
  }
}
