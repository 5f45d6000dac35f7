import io.lettuce.core.ClientOptions;
import io.lettuce.core.SslOptions;
import java.io.File;
import java.time.Duration;
import java.time.Instant;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.provider.redis.spring.RedisLockProvider;
import org.springframework.data.redis.connection.RedisStandaloneConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceClientConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;

/** Holds a job's lock while other tenants do. */
public class WithShedLock {
  public static void main(String[] args) throws Exception {
    // EXAMPLE
    factory.afterPropertiesSet();
    var provider = new RedisLockProvider(factory);
    var name = System.getenv("PREFIX") + "nightly";
    var job = new LockConfiguration(Instant.now(), name, Duration.ofMinutes(10), Duration.ZERO);
    var held = provider.lock(job).orElseThrow();
    System.out.println("holding");
    System.in.read();
    assert provider.lock(job).isEmpty();
    held.unlock();
    assert provider.lock(job).isPresent();
    System.out.println("saw " + System.getenv("TENANT") + ".");
  }
}
