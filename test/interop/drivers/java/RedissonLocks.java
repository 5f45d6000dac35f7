import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Redisson's locks, which its watchdog renews, and its semaphores. */
class RedissonLocks {
  static final RedissonClient redisson = connect();

  static RedissonClient connect() {
    Config config = new Config().setNettyThreads(2).setLockWatchdogTimeout(Driver.SESSION_MS);
    config.useSingleServer().setAddress("redis://" + System.getenv("REDIS")).setTimeout(Driver.LEASE_MS)
        .setConnectionMinimumIdleSize(1).setSubscriptionConnectionMinimumIdleSize(1);
    return Redisson.create(config);
  }

  Hold open(String recipe, String name) throws Exception {
    return switch (recipe) {
      case "getLock" -> lock(redisson.getLock(name));
      case "heldTwice" -> twice(redisson.getLock(name));
      case "getFencedLock" -> lock(redisson.getFencedLock(name));
      case "getSpinLock" -> lock(redisson.getSpinLock(name));
      case "getFairLock" -> lock(redisson.getFairLock(name));
      case "getMultiLock" -> lock(redisson.getMultiLock(redisson.getLock(name), redisson.getLock(name.toUpperCase())));
      case "readLock" -> lock(redisson.getReadWriteLock(name).readLock());
      case "writeLock" -> lock(redisson.getReadWriteLock(name).writeLock());
      case "getSemaphore" -> semaphore(name);
      case "getPermitExpirableSemaphore" -> expirableSemaphore(name);
      default -> throw new IllegalArgumentException(recipe);
    };
  }

  static Hold lock(RLock lock) {
    lock.lock();
    return new Hold(lock::unlock);
  }

  static Hold twice(RLock lock) {
    lock.lock();
    lock.lock();
    return new Hold(() -> {
      lock.unlock();
      lock.unlock();
    });
  }

  static Hold semaphore(String name) throws Exception {
    var semaphore = redisson.getSemaphore(name);
    semaphore.trySetPermits(2);
    semaphore.acquire();
    return new Hold(semaphore::release);
  }

  static Hold expirableSemaphore(String name) throws Exception {
    var semaphore = redisson.getPermitExpirableSemaphore(name);
    semaphore.trySetPermits(2);
    String permit = semaphore.acquire(Driver.LEASE_MS, TimeUnit.MILLISECONDS);
    return new Hold(
        () -> semaphore.release(permit),
        () -> semaphore.updateLeaseTime(permit, Driver.LEASE_MS, TimeUnit.MILLISECONDS));
  }
}
