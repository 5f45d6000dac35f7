package lockstep.client;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static lockstep.client.Clock.SECOND;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import lockstep.client.LockLostException.Reason;
import org.slf4j.event.Level;

/**
 * One job or group of a client. It runs on threads of its own, also while the caller waits,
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

  interface ProgramsWork {
    void run(Hold hold) throws Exception;
  }

  /** How one call of the work has ended. {@code failure} is null unless it has failed. */
  record Ending(String outcome, Throwable failure) {
    boolean isSuccess() {
      return outcome.equals("succeeded");
    }

    String summary() {
      return failure == null ? null : "%.500s".formatted(failure);
    }
  }

  final LockstepClient client;
  final Requests requests;
  final String name, folder;
  final LockOptions options;
  /** Fires when the caller is interrupted, when the client closes, and after a failure. */
  final Signal stop = new Signal();
  private final Signal cancelled = new Signal();
  private final Holds holds;
  private final String kind;
  private final AtomicReference<Throwable> failure = new AtomicReference<>();
  private final AtomicReference<String> lastOutage = new AtomicReference<>();

  Recipe(LockstepClient client, Requests requests, Holds holds, String kind, String name, LockOptions options) {
    Arguments.require(requireNonNull(options, "options").wait == LockOptions.FOREVER, "A " + kind + " takes no wait; interrupt it instead");
    this.client = client;
    this.requests = requests;
    this.holds = holds;
    this.kind = kind;
    this.name = Claim.lock(name, options).title();
    this.folder = name + "." + kind + "/";
    this.options = options;
  }

  /** Waits for the task, which runs until {@link #stop}. It then ends as {@code lead} would. */
  void run(Threads.Task task) throws InterruptedException {
    stopAtClose();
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

  /** Starts the task on a virtual thread. */
  Worker start(Threads.Task task) {
    stopAtClose();
    CompletableFuture<Void> ended = new CompletableFuture<>(), endedOrOverdue = new CompletableFuture<>();
    stop.listen(() -> endedOrOverdue.completeOnTimeout(null, requests.connection.settings.grace() + 2 * SECOND, NANOSECONDS));
    requests.connection.threads.keepAlive(endedOrOverdue);
    Thread.ofVirtual().name("lockstep-" + kind).start(() -> {
      runUntil(stop, task);
      if (failure.get() == null) {
        ended.complete(null);
      } else {
        Report.ofRecipe(Level.ERROR, kind, name, "has ended", failure.get());
        ended.completeExceptionally(failure.get());
      }
      endedOrOverdue.complete(null);
    });
    return new Worker(stop, ended, endedOrOverdue);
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
  void withLock(Signal unwanted, Claim claim, Body body) throws InterruptedException {
    var hold = persistUntil(unwanted, () -> holds.acquire(claim));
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

  /** Calls the program's work, unless the offer or the lock is stopping. */
  Ending attempt(Offer offer, Turn turn, ProgramsWork work) {
    var hold = turn.hold();
    boolean isSkipped = offer.turn.isStopping() || turn.isStopping();
    var thrown = isSkipped ? null : call(hold, work);
    if (thrown != null) hold.hasEnded(); // It reads the clock. Work that has returned is judged only by what it was told.
    var alarm = hold.alarm();
    if (alarm == Reason.UNCONFIRMED || alarm == Reason.REMOVED) return new Ending("lost", null);
    if (isSkipped || alarm != null && alarm != Reason.RELEASED || thrown != null && hold.wasAskedToStop()) return new Ending("stopped", null);
    return new Ending(thrown == null ? "succeeded" : "failed", thrown);
  }

  /** Returns what the work has thrown, or null. An Error is a failure too, or it would end one instance after another. */
  private Throwable call(Hold hold, ProgramsWork given) {
    Work<Void, Exception> work = held -> {
      given.run(held);
      return null;
    };
    var interrupt = new CompletableFuture<Void>();
    var forget = cancelled.listen(() -> interrupt.complete(null));
    try {
      if (kind.equals("job")) hold.run(work, interrupt);
      else hold.runOutsideSpan(work, interrupt); // A partition's work may last for weeks.
      return null;
    } catch (Throwable thrown) {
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
        var result = request.run();
        lastOutage.set(null);
        return result;
      } catch (UnreachableException | UnknownOutcomeException | RefusedException thrown) {
        if (thrown instanceof RefusedException refused && !refused.isQuota) throw refused;
        boolean isNews = !thrown.getMessage().equals(lastOutage.getAndSet(thrown.getMessage())); // Each partition notices it.
        if (isFirst && isNews && !signal.isFired()) warn("keeps trying to reach the cluster. " + thrown.getMessage(), null);
        signal.sleep(SECOND);
      }
    }
  }

  /** Like {@link #persist}, but the signal also interrupts the request. */
  <T> T persistUntil(Signal signal, Signal.Call<T> request) throws InterruptedException {
    return persist(signal, () -> signal.interrupting(request));
  }

  /** {@code cause} may be null. */
  void warn(String text, Throwable cause) {
    Report.ofRecipe(Level.WARN, kind, name, text, cause);
  }

  /** A close waits for the holds, within their limits. It must not also wait for work that hangs. */
  private void stopAtClose() {
    var stopped = new CompletableFuture<Void>();
    stop.listen(() -> stopped.complete(null));
    holds.track(stopped, stop::fire);
  }
}
