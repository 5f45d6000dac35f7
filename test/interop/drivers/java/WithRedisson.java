import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

class WithRedisson extends Driver {
  private RedissonClient client;

  void open(String[] addresses) {
    Config config = new Config().setNettyThreads(2).setLockWatchdogTimeout(LEASE_MS);
    if (addresses.length > 1) {
      var servers = config.useSentinelServers().setMasterName("mymaster").setTimeout(SILENT_LIMIT_MS)
          .setMasterConnectionMinimumIdleSize(2).setSlaveConnectionMinimumIdleSize(1);
      for (String address : addresses) servers.addSentinelAddress("redis://" + address);
    } else {
      // Enough connections for a balancer to spread them over all nodes.
      config.useSingleServer().setAddress("redis://" + addresses[0]).setTimeout(SILENT_LIMIT_MS)
          .setConnectionMinimumIdleSize(6);
    }
    client = Redisson.create(config);
  }

  boolean acquire(String name) {
    return client.getLock(name).tryLock();
  }

  /** The lock is re-entrant, so each attempt whose reply was lost may have raised its count. */
  void release(String name) {
    var lock = client.getLock(name);
    try {
      do lock.unlock();
      while (lock.isHeldByCurrentThread());
    } catch (IllegalMonitorStateException notHeld) {
      // An earlier attempt has released it.
    }
  }
}
