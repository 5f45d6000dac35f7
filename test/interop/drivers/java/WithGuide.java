import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.ClientBuilder;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/** Runs the Java guide's withLock in the background. Its work lasts until `release` or `fail`, even if it is interrupted. */
class WithGuide extends Driver {
  static {
    if (LEASE_MS > 0) Locks.ttl = Duration.ofMillis(LEASE_MS);
  }

  private Client client;
  private Thread thread;
  private CompletableFuture<Boolean> started, succeeds;
  private Exception failure;

  static ClientBuilder builder(String addresses) {
    return Client.builder().endpoints(("http://" + addresses.replace(",", ",http://")).split(","));
  }

  void open(String addresses) {
    client = Locks.connect(builder(addresses));
  }

  void open(String addresses, String user, String password) {
    client = Locks.connect(
        builder(addresses).user(ByteSequence.from(user.getBytes())).password(ByteSequence.from(password.getBytes())));
  }

  boolean acquire(String name) throws Exception {
    start(name, Duration.ofMillis(LIMIT_MS), "-");
    return granted();
  }

  /** The work reports its events under the given ID. */
  void start(String name, Duration wait, String id) {
    started = new CompletableFuture<>();
    succeeds = new CompletableFuture<>();
    thread = new Thread(() -> {
      try {
        Locks.withLock(client, name, wait, token -> work(id, token));
      } catch (Locks.BusyException busy) {
        // `granted` answers no.
      } catch (Exception error) {
        // The driver would print only the innermost cause.
        failure = new Exception(Thread.interrupted() ? "still interrupted" : error + " " + error.getCause());
      }
      started.complete(false);
    });
    thread.start();
  }

  private Void work(String id, long token) throws Exception {
    System.out.println(id + " saw token " + token);
    started.complete(true);
    try {
      succeeds.get();
    } catch (InterruptedException interrupt) {
      System.out.println(id + " saw cancelled");
      Thread.currentThread().interrupt();
    }
    if (!succeeds.join()) throw new Exception("the work has failed");
    return null;
  }

  boolean granted() throws Exception {
    if (!started.get()) finish(true);
    return started.get();
  }

  void cancel() {
    thread.interrupt();
  }

  void release(String name) throws Exception {
    finish(true);
  }

  void fail() throws Exception {
    finish(false);
  }

  /** Only the first call throws withLock's exception. */
  private void finish(boolean isSuccess) throws Exception {
    succeeds.complete(isSuccess);
    thread.join();
    var thrown = failure;
    failure = null;
    if (thrown != null) throw thrown;
  }
}
