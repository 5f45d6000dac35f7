import java.time.Duration;
import lockstep.client.LockOptions;
import lockstep.client.LockstepClient;

class WithLockstep extends Driver {
  private LockstepClient client;
  private AutoCloseable hold;

  /** The client gives the first member a third of its timeout. */
  void open(String addresses) throws Exception {
    client = LockstepClient.builder().endpoints(addresses).timeout(Duration.ofMillis(3 * LIMIT_MS)).connect();
  }

  boolean acquire(String name) throws Exception {
    hold = client.lock(name, LockOptions.defaults().withTtl(Duration.ofMillis(LEASE_MS)).withWait(Duration.ofMillis(LIMIT_MS)));
    return true;
  }

  void release(String name) throws Exception {
    try (var last = hold) {
      hold = null;
    }
  }
}
