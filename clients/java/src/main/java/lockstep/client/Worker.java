package lockstep.client;

import java.util.concurrent.CompletableFuture;

/**
 * A job or a group that runs in the background. Like an executor, it keeps the JVM alive: until it is
 * closed, its client is closed, or the cluster refuses it.
 */
public final class Worker implements AutoCloseable {
  private final Signal stop;
  private final CompletableFuture<Void> ended, endedOrOverdue;

  Worker(Signal stop, CompletableFuture<Void> ended, CompletableFuture<Void> endedOrOverdue) {
    this.stop = stop;
    this.ended = ended;
    this.endedOrOverdue = endedOrOverdue;
  }

  /**
   * Completes once the worker has stopped and all its work has ended. It fails with what the blocking
   * call would throw, such as an IllegalArgumentException for a wrong schedule. That is also logged.
   */
  public CompletableFuture<Void> ended() {
    return ended.copy();
  }

  /** Takes no more work, and asks running work to finish. It waits for that, but not much longer than the client's grace. */
  @Override
  public void close() {
    stop.fire();
    if (!ended.isDone()) Clock.awaitKeepingInterrupt(endedOrOverdue, Clock.now() + LockOptions.FOREVER);
  }
}
