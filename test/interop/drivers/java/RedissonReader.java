import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.config.Config;

/** A read lock that the watchdog renews every 2 s. Compiles with versions 3 and 4. */
class RedissonReader {
  private RLock lock;

  void open(String address, String name) {
    Config config = new Config().setLockWatchdogTimeout(6000);
    // The test holds a renewal back, and a busy machine must not turn that into a timeout.
    config.useSingleServer().setAddress("redis://" + address).setTimeout(60_000).setPingConnectionInterval(0);
    lock = Redisson.create(config).getReadWriteLock(name).readLock();
  }

  void lock() {
    lock.lock();
  }

  void unlock() {
    lock.unlock();
  }
}
