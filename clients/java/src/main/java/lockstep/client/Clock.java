package lockstep.client;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;

/** All times and durations in this library are nanoseconds on this monotonic clock. */
final class Clock {
  static final long MILLISECOND = 1_000_000, SECOND = 1000 * MILLISECOND;
  /** A time before any other. */
  static final long NEVER = Long.MIN_VALUE / 4;
  private static final long START = System.nanoTime();

  private Clock() {}

  /** It starts at 0, so that times can be compared without an overflow. */
  static long now() {
    return System.nanoTime() - START;
  }

  /** Returns whether the future is done by that time. */
  static boolean await(CompletableFuture<?> future, long until) throws InterruptedException {
    try {
      future.get(until - now(), NANOSECONDS);
    } catch (ExecutionException | TimeoutException notSucceeded) {
      // The caller reads the outcome from the future.
    }
    return future.isDone();
  }

  /** For a clean-up. Only a new interrupt ends the wait, and the thread stays interrupted. */
  static void awaitKeepingInterrupt(CompletableFuture<?> future, long until) {
    boolean isInterrupted = Thread.interrupted();
    try {
      await(future, until);
    } catch (InterruptedException interrupt) {
      isInterrupted = true;
    }
    if (isInterrupted) Thread.currentThread().interrupt();
  }
}
