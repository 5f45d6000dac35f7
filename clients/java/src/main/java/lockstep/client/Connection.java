package lockstep.client;

import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static lockstep.client.Clock.MILLISECOND;
import static lockstep.client.Clock.SECOND;
import static lockstep.client.Clock.now;

import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;

/** Sends requests to one member at a time, and moves to the next one on failure. */
final class Connection {
  /** A member has this long to answer a request's first attempt. */
  static final long ATTEMPT = 2 * SECOND;
  static final long PAUSE = 250 * MILLISECOND;

  /** The secret, the user and the password may be null. */
  record Settings(List<Endpoint> endpoints, String secret, String user, String password, long timeout, long grace) {}

  /** How a request is repeated. */
  static final class Plan {
    long timeout, patience = ATTEMPT;
    /** Runs for each attempt that may have been applied, or may be applied later. */
    Runnable onUnanswered = () -> {};
    /** If it is set, the request is not repeated after such an attempt, nor sent if this throws. */
    Runnable onceIf;
  }

  interface Attempt<R> {
    R send(Session session, long limit) throws Failure, InterruptedException;
  }

  final Settings settings;
  final Threads threads = new Threads();
  /** A caller was interrupted before its attempt could time out. */
  volatile boolean isSuspect;
  volatile boolean isClosed;
  volatile long answeredAt = Clock.NEVER;
  /** How long the last answer took. If the cluster is slow, not every request should time out first. */
  private volatile long latency;
  private volatile Session session;
  /** An attempt to get a session, which all callers share. It yields the refusal, if there is one. */
  private CompletableFuture<Failure> opening;
  private int next;
  /** The last failure of each member, and the number of failures, since the last answer. */
  private final Map<String, String> failures = new TreeMap<>();
  private volatile int failuresInARow;

  Connection(Settings settings) {
    this.settings = settings;
  }

  Plan plan() {
    var plan = new Plan();
    plan.timeout = settings.timeout();
    return plan;
  }

  /** Tries the members in turn. */
  <R> R call(Plan plan, Attempt<R> attempt) throws InterruptedException {
    long giveUpAt = now() + plan.timeout, step = Math.min(plan.patience, settings.timeout() / 3);
    for (long patience = Math.min(Math.max(step, 2 * latency), 2 * step); ; ) {
      var member = session(giveUpAt);
      long limit = Math.min(patience, Math.max(giveUpAt - now(), step / 4));
      if (plan.onceIf != null) {
        plan.onceIf.run();
        limit = Math.max(giveUpAt - now(), ATTEMPT);
      }
      try {
        long sentAt = now();
        var reply = attempt.send(member, limit);
        latency = now() - sentAt;
        answered();
        return reply;
      } catch (InterruptedException interrupt) {
        isSuspect = true;
        plan.onUnanswered.run();
        if (plan.onceIf == null) throw interrupt;
        Thread.currentThread().interrupt();
        throw new UnknownOutcomeException("the thread was interrupted");
      } catch (Failure failure) {
        boolean mayHelpToRepeat = failure.isTransient() || canLogInAgain(failure);
        if (mayHelpToRepeat) fail(member, failure);
        if (failure.mayTakeEffect()) {
          plan.onUnanswered.run();
          if (plan.onceIf != null) throw new UnknownOutcomeException(member.address + ": " + failure.getMessage());
        }
        if (!mayHelpToRepeat) throw failure.refusal();
        if (failure.says(Failure.SILENCE)) patience += step; // The whole cluster may be slow.
      }
    }
  }

  /** Waits for a session. */
  Session session(long giveUpAt) throws InterruptedException {
    while (true) {
      if (isClosed) throw new ClientClosedException();
      if (Thread.interrupted()) throw new InterruptedException();
      if (now() >= giveUpAt) throw unreachable();
      var current = session;
      if (current != null) return current;
      var attempt = startOpening();
      if (Clock.await(attempt, giveUpAt) && attempt.join() != null) throw attempt.join().refusal();
    }
  }

  /** Ends a session. Only the first call for it has an effect. */
  void fail(Session failed, Failure failure) {
    synchronized (this) {
      if (failed != session) return;
      session = null;
      noteFailure(failed.address, failure);
    }
    threads.start(failed::leave); // The caller may be inside gRPC, which would call back.
  }

  synchronized UnreachableException unreachable() {
    var message = new StringBuilder("The cluster did not answer in time. ");
    failures.forEach((address, why) -> message.append(address).append(": ").append(why).append(". "));
    return new UnreachableException(message + "Check the endpoints, the TLS settings and that a majority of the members is running.");
  }

  void close() {
    Session last;
    synchronized (this) {
      isClosed = true;
      last = session;
      session = null;
    }
    if (last != null) last.close();
  }

  private synchronized CompletableFuture<Failure> startOpening() {
    if (session != null) return CompletableFuture.completedFuture(null);
    if (opening == null) {
      var attempt = opening = new CompletableFuture<>();
      var to = settings.endpoints().get(next);
      threads.start(() -> attempt.complete(connect(to, failuresInARow)));
    }
    return opening;
  }

  private Failure connect(Endpoint to, int failed) throws InterruptedException {
    long backoff = Math.min(10 * MILLISECOND * Math.min(failed, 5) * failed, PAUSE);
    NANOSECONDS.sleep(backoff / 2 + ThreadLocalRandom.current().nextLong(backoff / 2 + 1));
    long limit = Math.min(ATTEMPT, settings.timeout() / 3);
    // If every member has failed, they may be slow. Connecting takes two answers.
    if (failed >= settings.endpoints().size()) limit = limit * 5 / 2;
    Session opened = null;
    try {
      opened = new Session(to, this::fail);
      opened.token = settings.secret();
      if (settings.user() != null) opened.logIn(settings.user(), settings.password(), 2 * limit);
      opened.pipeline.open(opened, limit);
      synchronized (this) {
        opening = null;
        session = opened;
      }
      if (isClosed) close();
      threads.log(() -> Report.connected(to.address()));
      return null;
    } catch (Failure failure) {
      if (opened != null) opened.close();
      synchronized (this) {
        opening = null;
        noteFailure(to.address(), failure);
      }
      return failure.isTransient() || failure.needsLogin() ? null : failure;
    }
  }

  private void noteFailure(String address, Failure failure) {
    boolean isKnown = failures.containsKey(address);
    // A last attempt that ran out of time must not hide a cause such as a bad certificate.
    if (!isKnown || !failure.says(Failure.SILENCE)) failures.put(address, failure.getMessage());
    failuresInARow++;
    if (canLogInAgain(failure)) return;
    next = (next + 1) % settings.endpoints().size();
    if (!isKnown && !isClosed) threads.log(() -> Report.failedOver(address, failure.getMessage()));
  }

  private boolean canLogInAgain(Failure failure) {
    return settings.user() != null && failure.needsLogin();
  }

  private void answered() {
    answeredAt = now();
    isSuspect = false;
    if (failuresInARow == 0) return;
    synchronized (this) {
      failuresInARow = 0;
      failures.clear();
    }
  }
}
