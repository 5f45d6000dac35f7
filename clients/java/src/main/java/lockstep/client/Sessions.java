package lockstep.client;

import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static lockstep.client.Clock.now;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;

/** Keeps a session with one member. When that fails, it opens one with the next member. */
final class Sessions {
  volatile boolean isClosed;
  private final Connection.Settings settings;
  private final Health health;
  private final Threads threads;
  private volatile Session current;
  /** An attempt to get a session, which all callers share. It yields the refusal, if there is one. */
  private CompletableFuture<Failure> opening;
  private int next;

  Sessions(Connection.Settings settings, Health health, Threads threads) {
    this.settings = settings;
    this.health = health;
    this.threads = threads;
  }

  /** Waits for a session. */
  Session take(long giveUpAt) throws InterruptedException {
    while (true) {
      if (isClosed) throw new ClientClosedException();
      if (Thread.interrupted()) throw new InterruptedException();
      if (now() >= giveUpAt) throw health.unreachable();
      var session = current;
      if (session != null) return session;
      var attempt = startOpening();
      if (Clock.await(attempt, giveUpAt) && attempt.join() != null) throw attempt.join().refusal();
    }
  }

  /** Ends a session. Only the first call for it has an effect. */
  void fail(Session failed, Failure failure) {
    synchronized (this) {
      if (failed != current) return;
      current = null;
      moveOn(failed.address, failure);
    }
    threads.start(failed::leave); // The caller may be inside gRPC, which would call back.
  }

  boolean canLogInAgain(Failure failure) {
    return settings.user() != null && failure.needsLogin();
  }

  void close() {
    Session last;
    synchronized (this) {
      isClosed = true;
      last = current;
      current = null;
    }
    if (last != null) last.close();
  }

  private synchronized CompletableFuture<Failure> startOpening() {
    if (current != null) return CompletableFuture.completedFuture(null);
    if (opening == null) {
      var attempt = opening = new CompletableFuture<>();
      var to = settings.endpoints().get(next);
      threads.start(() -> attempt.complete(open(to)));
    }
    return opening;
  }

  private Failure open(Endpoint to) throws InterruptedException {
    var limits = TimeLimits.opening(settings.timeout(), health.failuresInARow, settings.endpoints().size());
    NANOSECONDS.sleep(limits.backoff() / 2 + ThreadLocalRandom.current().nextLong(limits.backoff() / 2 + 1));
    Session opened = null;
    try {
      opened = new Session(to, Addresses.of(to, threads, limits.greeting()), this::fail);
      opened.token = settings.secret();
      if (settings.user() != null) opened.logIn(settings.user(), settings.password(), limits.login());
      opened.pipeline.open(opened, limits.greeting());
      synchronized (this) {
        opening = null;
        current = opened;
      }
      if (isClosed) close();
      threads.log(() -> Report.connected(to.address()));
      return null;
    } catch (Failure failure) {
      if (opened != null) opened.close();
      synchronized (this) {
        opening = null;
        moveOn(to.address(), failure);
      }
      return failure.isTransient() || failure.needsLogin() ? null : failure;
    }
  }

  private void moveOn(String address, Failure failure) {
    boolean isNews = health.noteFailure(address, failure);
    if (canLogInAgain(failure)) return;
    next = (next + 1) % settings.endpoints().size();
    if (isNews && !isClosed) threads.log(() -> Report.failedOver(address, failure.getMessage()));
  }
}
