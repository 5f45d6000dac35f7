import java.util.List;
import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RScript;
import org.redisson.api.RedissonClient;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;

/** Redisson's RLock, at the first member. */
class RedissonWorker extends Worker {
  static final String FENCE = "return redis.call('FENCE', KEYS[1], ARGV[1])";
  static final RedissonClient redisson = connect();

  static RedissonClient connect() {
    Config config = new Config();
    config.setNettyThreads(2).useSingleServer()
        .setAddress("redis://" + System.getenv("REDIS").split(",")[0])
        .setConnectionMinimumIdleSize(1).setSubscriptionConnectionMinimumIdleSize(1);
    return Redisson.create(config);
  }

  void open(String client) throws Exception {
    RLock lock = redisson.getLock("job");
    String owner = redisson.getId() + ":" + Thread.currentThread().getId();
    while (true) {
      lock.lock(LEASE_MS, TimeUnit.MILLISECONDS);
      Long token = redisson.getScript(StringCodec.INSTANCE)
          .eval(RScript.Mode.READ_WRITE, FENCE, RScript.ReturnType.LONG, List.of("job"), owner);
      if (token != null) use(client, token);
      // Redisson repeats a request whose reply was lost, which takes the lock twice.
      while (lock.isHeldByCurrentThread()) lock.unlock();
    }
  }
}
