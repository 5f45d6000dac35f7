package lockstep.client;

import static java.util.Objects.requireNonNull;
import static lockstep.client.Clock.SECOND;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import lockstep.client.LockLostException.Reason;

/**
 * One call of {@code schedule} or {@code share}. It runs on threads of its own while the caller waits,
 * because on the caller's thread, the program's interrupt could not be told from that of a hold.
 */
final class Recipe {
  /** A hold of a recipe. {@code stopping} fires when the lock is no longer wanted, or the hold is stopping. */
  record Turn(Hold hold, Signal stopping) {
    /** Reads the clock. */
    boolean isStopping() {
      return hold.isStopping() || stopping.isFired();
    }
  }

  interface Body {
    void run(Turn turn) throws InterruptedException;
  }

  final LockstepClient client;
  final String name;
  final LockOptions options;
  /** Fires when the caller is interrupted, when the client closes, and after a failure. */
  final Signal stop = new Signal();
  private final Signal cancelled = new Signal();
  private final Holds holds;
  private final String kind;
  private final AtomicReference<Throwable> failure = new AtomicReference<>();
  private final AtomicReference<String> lastWarning = new AtomicReference<>();

  Recipe(LockstepClient client, Holds holds, String kind, String name, LockOptions options) {
    Arguments.require(requireNonNull(options, "options").wait == LockOptions.FOREVER, "A " + kind + " takes no wait; interrupt it instead");
    this.client = client;
    this.holds = holds;
    this.kind = kind;
    this.name = Claim.lock(name, options).title();
    this.options = options;
  }

  /** Waits for the task, which runs until {@link #stop}. It then ends as {@code lead} would. */
  void run(Threads.Task task) throws InterruptedException {
    // A close waits for the holds, within their limits. It must not also wait for work that hangs.
    var stopped = new CompletableFuture<Void>();
    stop.listen(() -> stopped.complete(null));
    holds.track(stopped, stop::fire);
    try {
      var thread = new Thread(() -> runUntil(stop, task), Thread.currentThread().getName() + "-" + kind);
      for (thread.start(); thread.isAlive(); ) {
        try {
          thread.join();
        } catch (InterruptedException interrupt) {
          stop.fire();
          cancelled.fire();
        }
      }
    } finally {
      stop.fire();
    }
    if (failure.get() == null && cancelled.isFired()) throw new InterruptedException();
    if (cancelled.isFired()) Thread.currentThread().interrupt();
    if (failure.get() instanceof Error error) throw error;
    if (failure.get() instanceof RuntimeException exception) throw exception;
    if (failure.get() != null) throw new IllegalStateException("The program has interrupted a thread of the " + kind, failure.get());
  }

  /** What the task throws ends the whole call. After {@code unwanted} or a close, only an Error does. */
  void runUntil(Signal unwanted, Threads.Task task) {
    try {
      task.run();
    } catch (Throwable thrown) {
      if (!(thrown instanceof Error) && (unwanted.isFired() || holds.isClosing)) return;
      failure.compareAndSet(null, thrown);
      stop.fire();
    }
  }

  /**
   * Waits for a lock, runs the body, and releases the lock. {@code unwanted} ends the wait, or asks
   * the holder to finish. After that or a loss, an exception is only the body's way to stop.
   */
  void withLock(Signal unwanted, String lock, LockOptions terms, Body body) throws InterruptedException {
    var hold = persistUntil(unwanted, () -> holds.acquire(new Claim(List.of(lock), 0, false, terms)));
    var turn = new Turn(hold, new Signal());
    var forget = unwanted.listen(() -> {
      hold.askToStop(holds.isClosing ? Reason.CLOSED : Reason.STEP_DOWN);
      turn.stopping().fire();
    });
    try {
      hold.stopping.thenRun(turn.stopping()::fire);
      body.run(turn);
    } catch (InterruptedException | LockstepException thrown) {
      if (!turn.isStopping()) throw thrown;
    } finally {
      forget.run();
      hold.release();
    }
  }

  /** Calls the program's work, and returns its exception or null. Work that may last for weeks stays out of the hold's span. */
  Exception call(Hold hold, boolean isLong, Work<?, Exception> work) {
    var interrupt = new CompletableFuture<Void>();
    var forget = cancelled.listen(() -> interrupt.complete(null));
    try {
      if (isLong) hold.runOutsideSpan(work, interrupt);
      else hold.run(work, interrupt);
      return null;
    } catch (Exception thrown) {
      return thrown;
    } finally {
      forget.run();
      Thread.interrupted(); // It was meant for the work.
    }
  }

  /** Repeats a request while the cluster is down or full. The signal ends only its repetitions. */
  <T> T persist(Signal signal, Signal.Call<T> request) throws InterruptedException {
    for (boolean isFirst = true; ; isFirst = false) {
      try {
        return request.run();
      } catch (UnreachableException | UnknownOutcomeException | RefusedException thrown) {
        if (thrown instanceof RefusedException refused && !refused.isQuota) throw refused;
        if (isFirst && !signal.isFired()) warn("keeps trying to reach the cluster. " + thrown.getMessage(), null);
        signal.sleep(SECOND);
      }
    }
  }

  /** Like {@link #persist}, but the signal also interrupts the request. */
  <T> T persistUntil(Signal signal, Signal.Call<T> request) throws InterruptedException {
    return persist(signal, () -> signal.interrupting(request));
  }

  /** Drops a record that repeats the last one. {@code cause} may be null. */
  void warn(String text, Exception cause) {
    var whole = text + cause;
    if (!whole.equals(lastWarning.getAndSet(whole))) Report.ofRecipe(kind, name, text, cause);
  }
}
