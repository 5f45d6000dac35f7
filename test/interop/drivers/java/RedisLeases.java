import io.lettuce.core.RedisClient;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.SetArgs;
import io.lettuce.core.api.sync.RedisCommands;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.provider.redis.spring.RedisLockProvider;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.integration.redis.util.RedisLockRegistry;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.params.SetParams;

/** Redis locks that are tried once, for a given time. ../../redis/lock-client.ts describes the calls. */
class RedisLeases {
  Object open(String library, String address) {
    String host = address.split(":")[0];
    int port = Integer.parseInt(address.split(":")[1]);
    return switch (library) {
      case "Jedis" -> new ViaJedis(new Jedis(host, port));
      case "Lettuce" -> new ViaLettuce(RedisClient.create("redis://" + host + ":" + port).connect().sync());
      case "ShedLock" -> new ViaShedLock(new RedisLockProvider(connect(host, port), "test"));
      default -> new ViaSpring(new RedisLockRegistry(connect(host, port), "spring"));
    };
  }

  static LettuceConnectionFactory connect(String host, int port) {
    LettuceConnectionFactory factory = new LettuceConnectionFactory(host, port);
    factory.afterPropertiesSet();
    factory.start();
    return factory;
  }

  /** The recipe of Redis' documentation: SET NX PX, and scripts that look at the owner first. */
  static final String OWNER = UUID.randomUUID().toString();
  static final String EXTEND =
      "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], ARGV[2]) end return 0";
  static final String RELEASE =
      "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0";

  record ViaJedis(Jedis jedis) {
    boolean acquire(String name, Duration ttl) {
      return jedis.set(name, OWNER, SetParams.setParams().nx().px(ttl.toMillis())) != null;
    }

    boolean extend(String name, Duration ttl) {
      return jedis.eval(EXTEND, List.of(name), List.of(OWNER, "" + ttl.toMillis())).equals(1L);
    }

    boolean release(String name) {
      return jedis.eval(RELEASE, List.of(name), List.of(OWNER)).equals(1L);
    }
  }

  record ViaLettuce(RedisCommands<String, String> redis) {
    boolean acquire(String name, Duration ttl) {
      return redis.set(name, OWNER, SetArgs.Builder.nx().px(ttl)) != null;
    }

    boolean extend(String name, Duration ttl) {
      return run(EXTEND, name, OWNER, "" + ttl.toMillis());
    }

    boolean release(String name) {
      return run(RELEASE, name, OWNER);
    }

    boolean run(String script, String name, String... args) {
      return redis.<Long>eval(script, ScriptOutputType.INTEGER, new String[] {name}, args) == 1;
    }
  }

  record ViaSpring(RedisLockRegistry registry) {
    boolean acquire(String name, Duration ttl) throws Exception {
      return registry.obtain(name).tryLock(Duration.ZERO, ttl);
    }

    boolean extend(String name, Duration ttl) {
      registry.renewLock(name, ttl);
      return true;
    }

    boolean release(String name) {
      registry.obtain(name).unlock();
      return true;
    }
  }

  record ViaShedLock(RedisLockProvider provider, Map<String, SimpleLock> held) {
    ViaShedLock(RedisLockProvider provider) {
      this(provider, new HashMap<>());
    }

    boolean acquire(String name, Duration ttl) {
      return keep(name, provider.lock(new LockConfiguration(Instant.now(), name, ttl, Duration.ZERO)));
    }

    boolean extend(String name, Duration ttl) {
      return keep(name, held.get(name).extend(ttl, Duration.ZERO));
    }

    boolean keep(String name, Optional<SimpleLock> lock) {
      lock.ifPresent(got -> held.put(name, got));
      return lock.isPresent();
    }

    boolean release(String name) {
      held.remove(name).unlock();
      return true;
    }
  }
}
