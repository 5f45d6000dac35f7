import java.time.Duration;
import lockstep.client.LockOptions;
import lockstep.client.LockstepClient;

/** Our own Java client. */
class WithLockstep extends Client {
  private LockstepClient client;
  private LockOptions options = LockOptions.defaults();
  private AutoCloseable hold;

  void open(String recipe, String addresses, String name) throws Exception {
    var builder = LockstepClient.builder().endpoints(addresses);
    if (LIMIT_MS > 0) {
      // The client gives the first member a third of its timeout.
      builder = builder.timeout(Duration.ofMillis(3 * LIMIT_MS));
      options = options.withTtl(Duration.ofMillis(LEASE_MS)).withWait(Duration.ofMillis(LIMIT_MS));
    }
    client = builder.connect();
    if (recipe.equals("lead")) new Thread(() -> campaign(name)).start();
    step = () -> {
      while (client.leader(name).isEmpty()) Thread.sleep(500);
    };
  }

  void acquire(String key) throws Exception {
    hold = client.lock(key, options);
  }

  /** It throws if the lock was lost. */
  void release() throws Exception {
    try (var last = hold) {
      hold = null;
    }
  }

  private void campaign(String name) {
    try {
      client.lead(name, options, term -> {
        try {
          Thread.sleep(Long.MAX_VALUE);
        } finally {
          report("lost-hold", "token " + term.token());
        }
        return null;
      });
    } catch (Exception failure) {
      report("error", failure);
    }
  }
}
