import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.SetArgs;
import io.lettuce.core.api.sync.RedisCommands;
import java.util.UUID;

class WithLettuce extends Driver {
  static {
    // ZooKeeper brings the epoll transport of an older Netty than the one that Lettuce gets.
    System.setProperty("io.lettuce.core.epoll", "false");
  }

  private static final RedisClient CLIENT = RedisClient.create();
  private final String owner = UUID.randomUUID().toString();
  private RedisCommands<String, String> redis;

  void open(String[] addresses) {
    String target = String.join(",", addresses) + "?timeout=" + SILENT_LIMIT_MS + "ms";
    String uri = addresses.length > 1 ? "redis-sentinel://" + target + "#mymaster" : "redis://" + target;
    redis = CLIENT.connect(RedisURI.create(uri)).sync();
  }

  /** If the lock is taken, an attempt whose reply was lost may have taken it. */
  boolean acquire(String name) {
    return redis.set(name, owner, SetArgs.Builder.nx().px(LEASE_MS)) != null
        || ifOwner(name, "'pexpire', KEYS[1], " + LEASE_MS);
  }

  void release(String name) {
    ifOwner(name, "'del', KEYS[1]");
  }

  private boolean ifOwner(String name, String call) {
    String script = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call(" + call + ") end return 0";
    return redis.<Boolean>eval(script, ScriptOutputType.BOOLEAN, new String[] {name}, owner);
  }
}
