import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.provider.redis.spring.RedisLockProvider;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.integration.redis.util.RedisLockRegistry;

/** Redis locks that are tried once, for a given time. ../../redis/lock-client.ts describes the calls. */
class RedisLeases {
  Object open(String library, String address) {
    String host = address.split(":")[0];
    int port = Integer.parseInt(address.split(":")[1]);
    return switch (library) {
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
