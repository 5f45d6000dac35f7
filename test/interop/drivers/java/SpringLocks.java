import com.alicp.jetcache.redis.springdata.RedisSpringDataCacheBuilder;
import com.baomidou.lock.executor.RedisTemplateLockExecutor;
import com.baomidou.lock.spring.boot.autoconfigure.Lock4jProperties;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.Lock;
import java.util.function.Supplier;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.provider.redis.spring.RedisLockProvider;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.integration.redis.util.RedisLockRegistry;
import org.springframework.integration.redis.util.RedisLockRegistry.RedisLockType;

/** The locks that run over Spring Data Redis. */
class SpringLocks {
  static final Duration LEASE = Duration.ofMillis(Driver.LEASE_MS);
  static final LettuceConnectionFactory redis = connect();

  static LettuceConnectionFactory connect() {
    String[] address = System.getenv("REDIS").split(":");
    var redis = new LettuceConnectionFactory(address[0], Integer.parseInt(address[1]));
    redis.afterPropertiesSet();
    redis.start();
    return redis;
  }

  Hold open(String recipe, String name) throws Exception {
    return switch (recipe) {
      case "ShedLock" -> shedLock(new RedisLockProvider(redis), name);
      case "ShedLock/safeUpdate" -> shedLock(new RedisLockProvider.Builder(redis).safeUpdate(true).build(), name);
      case "lock4j" -> lock4j(name);
      case "JetCache" -> jetCache(name);
      default -> registry(new RedisLockRegistry(redis, "REGISTRY", Driver.LEASE_MS), recipe, name);
    };
  }

  static Hold registry(RedisLockRegistry registry, String type, String name) {
    registry.setRedisLockType(RedisLockType.valueOf(type));
    Lock lock = registry.obtain(name);
    lock.lock();
    return new Hold(lock::unlock, () -> registry.renewLock(name));
  }

  /** For calls that try once. */
  static <T> T poll(Supplier<Optional<T>> attempt) throws Exception {
    for (; ; Thread.sleep(Driver.POLL_MS)) {
      Optional<T> lock = attempt.get();
      if (lock.isPresent()) return lock.get();
    }
  }

  static Hold shedLock(RedisLockProvider provider, String name) throws Exception {
    var lock = new AtomicReference<SimpleLock>(
        poll(() -> provider.lock(new LockConfiguration(Instant.now(), name, LEASE, Duration.ZERO))));
    return new Hold(
        () -> lock.get().unlock(),
        () -> lock.set(lock.get().extend(LEASE, Duration.ZERO).orElseThrow()));
  }

  /** With the expiry -1, it takes the expiry of its properties and renews by itself. */
  static Hold lock4j(String name) throws Exception {
    Lock4jProperties properties = new Lock4jProperties();
    properties.setExpire((long) Driver.SESSION_MS);
    var executor = new RedisTemplateLockExecutor(new StringRedisTemplate(redis), properties);
    String owner = UUID.randomUUID().toString();
    String lock = poll(() -> Optional.ofNullable(executor.acquire(name, owner, -1, 0)));
    return new Hold(() -> executor.releaseLock(name, owner, lock));
  }

  static Hold jetCache(String name) throws Exception {
    var cache = RedisSpringDataCacheBuilder.createBuilder().connectionFactory(redis).keyPrefix("")
        .keyConvertor((key) -> key).<String, String>buildCache();
    var lock = poll(() -> Optional.ofNullable(cache.tryLock(name, Driver.LEASE_MS, TimeUnit.MILLISECONDS)));
    return new Hold(lock::close);
  }
}
