package lockstep.client;

import static java.util.Objects.requireNonNull;
import static lockstep.client.Clock.SECOND;
import static lockstep.client.Clock.now;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;

/** Takes a client's holds, and knows what runs in the client, so that it can report and close that. */
final class Holds {
  /** The hold of the job whose work runs on this thread. */
  static final ScopedValue<Hold> RUN = ScopedValue.newInstance();

  volatile boolean isClosing;
  private final Requests requests;
  private final Threads threads;
  private final Contender.Shared shared;
  private final Tracer tracer;
  /** How to stop each wait, hold and configuration, by the future of its end. Its monitor guards {@code isClosing}. */
  private final Map<CompletableFuture<Void>, Runnable> running = new ConcurrentHashMap<>();
  private final Set<Hold> unreleased = ConcurrentHashMap.newKeySet();
  private final CompletableFuture<Void> closed = new CompletableFuture<>();

  Holds(Requests requests, Leases leases, Tracer tracer) {
    this.requests = requests;
    this.threads = requests.connection.threads;
    this.shared = new Contender.Shared(requests, leases, new ConcurrentHashMap<>());
    this.tracer = tracer;
  }

  <T, E extends Exception> T with(Claim claim, Work<T, E> work) throws E, InterruptedException {
    requireNonNull(work, "work");
    var hold = acquire(claim);
    T result;
    try {
      result = hold.run(work, null);
    } catch (Throwable failure) {
      var loss = hold.release();
      if (loss == null || failure instanceof Error) {
        Interrupter.passOn(failure);
        throw failure;
      }
      loss.addSuppressed(failure);
      throw loss;
    }
    hold.close();
    return result;
  }

  Hold acquire(Claim claim) throws InterruptedException {
    if (RUN.isBound()) refuseLockOf(RUN.get(), claim);
    var report = new Report(claim.isOffer() ? null : tracer, claim);
    var left = new CompletableFuture<Void>();
    var contender = new Contender(shared, claim);
    var interrupter = new Interrupter();
    try {
      report.waiting();
      track(left, interrupter::interrupt);
      // A contender that loses its key or its lease joins again at the tail.
      for (long giveUpAt = now() + claim.options().wait; !contender.acquire(giveUpAt); contender = new Contender(shared, claim)) {
        contender.leave();
      }
      if (interrupter.end()) throw new ClientClosedException();
      report.granted(contender.token);
    } catch (Throwable failure) {
      boolean isClosed = interrupter.end();
      abandon(contender, left);
      report.gaveUp(isClosed ? new ClientClosedException() : failure);
      if (isClosed) throw new ClientClosedException();
      Interrupter.passOn(failure);
      throw failure;
    }
    var hold = new Hold(contender, report, unreleased);
    hold.start();
    Runnable stop = () -> hold.askToStop(LockLostException.Reason.CLOSED);
    running.put(left, stop);
    if (isClosing) stop.run();
    hold.left.thenRun(() -> left.complete(null));
    return hold;
  }

  /** A job's work did not take that lock itself, so its author may not know that it is held. */
  private void refuseLockOf(Hold run, Claim claim) {
    var name = run.claim.title();
    if (!claim.names().contains(name) || !unreleased.contains(run) || run.hasEnded()) return;
    throw new RefusedException("This run of the job " + Report.quoted(name) + " already holds that lock. Use the work's hold, or another name.", false);
  }

  /** Closing the client runs {@code stop}, and waits for {@code end}. */
  void track(CompletableFuture<Void> end, Runnable stop) {
    synchronized (running) {
      if (isClosing) throw new ClientClosedException();
      running.put(end, stop);
    }
    end.thenRun(() -> running.remove(end));
  }

  ClientStatus status() {
    List<String> holding = new ArrayList<>(), leading = new ArrayList<>(), overdue = new ArrayList<>();
    for (var hold : unreleased) {
      var list = hold.hasEnded() ? overdue : hold.claim.isTerm() ? leading : holding;
      if (unreleased.contains(hold)) list.addAll(hold.names()); // A release since the loop began is no loss.
    }
    for (var list : List.of(holding, leading, overdue)) list.sort(null);
    boolean isConnected = requests.connection.health.isConnected() && !requests.connection.sessions.isClosed;
    return new ClientStatus(isConnected, List.copyOf(holding), List.copyOf(leading), List.copyOf(overdue));
  }

  void close() {
    synchronized (running) {
      if (!isClosing) threads.start(this::finishClosing);
      isClosing = true;
    }
    running.values().forEach(Runnable::run);
    Clock.awaitKeepingInterrupt(closed, now() + requests.connection.settings.grace() + 2 * SECOND);
  }

  private void finishClosing() throws InterruptedException {
    List<CompletableFuture<Void>> ends;
    synchronized (running) {
      ends = List.copyOf(running.keySet());
    }
    ends.forEach(CompletableFuture::join);
    shared.leases().close();
    requests.connection.sessions.close();
    closed.complete(null);
  }

  /** The process may exit after the exception, so the waiter gets a moment to leave the queue. */
  private void abandon(Contender contender, CompletableFuture<Void> left) {
    threads.start(() -> {
      contender.leave();
      left.complete(null);
    });
    Clock.awaitKeepingInterrupt(left, now() + SECOND);
  }
}
