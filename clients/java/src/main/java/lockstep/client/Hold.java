package lockstep.client;

import static java.util.Objects.requireNonNull;
import static lockstep.client.Clock.now;

import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import lockstep.client.HoldStates.State;
import lockstep.client.LockLostException.Reason;

/** A lock, a permit or a term as leader. The client renews it until it ends. Any thread may use or close it. */
public final class Hold implements AutoCloseable {
  /** A shorter hold needs no watch: its release shows whether it has lasted. */
  private static final long WATCH_AFTER = 50 * Clock.MILLISECOND;

  /** Completes when the release is over. */
  final CompletableFuture<Void> left = new CompletableFuture<>();
  /** Its dependents run under the monitor, and must not block. */
  final CompletableFuture<Void> stopping = new CompletableFuture<>();
  final Claim claim;
  private final Contender contender;
  private final Set<Hold> unreleased;
  private final Threads threads;
  private final Report report;
  private final CompletableFuture<Void> signal = new CompletableFuture<>();
  private final AtomicBoolean isLeaving = new AtomicBoolean();
  /** Guards the fields below. A program may synchronize on the hold itself. */
  private final Object monitor = new Object();
  private final HoldStates states;
  private Future<?> timer;
  private boolean isFollowing;

  /** The hold is in {@code unreleased} until the program releases it. */
  Hold(Contender contender, Report report, Set<Hold> unreleased) {
    this.claim = contender.claim;
    this.contender = contender;
    this.threads = contender.requests.connection.threads;
    this.report = report;
    this.unreleased = unreleased;
    this.states = new HoldStates(claim.isTerm(), contender.requests.connection.settings.grace(), this::enter);
  }

  /** Returns the name of the lock, semaphore or election. Of several locks, it returns the first. */
  public String name() {
    return claim.names().get(0);
  }

  /** Returns all names that are held. */
  public List<String> names() {
    return claim.names();
  }

  /** Returns the fencing token. Each later holder has a higher one. */
  public long token() {
    return contender.token;
  }

  /** Returns whether the work should finish soon: the client is closing, a step-down was requested, or it is signalled. */
  public boolean isStopping() {
    return hasReached(State.FINISHING);
  }

  /** Returns whether the work must stop now. That is so at the latest a margin before the lock can expire. */
  public boolean isSignalled() {
    return hasReached(State.SIGNALLED);
  }

  /** Runs the action on another thread, once {@link #isStopping} is true. */
  public void onStopping(Runnable action) {
    runAfter(stopping, action);
  }

  /** Runs the action on another thread, once {@link #isSignalled} is true. The release also signals. */
  public void onSignal(Runnable action) {
    runAfter(signal, action);
  }

  /** Throws a {@link LockLostException} if the hold has ended. It reads the clock, and sends no request. */
  public void assertHeld() {
    if (hasEnded()) throw new LockLostException(name(), token(), states.ending);
  }

  /**
   * Applies the writes atomically if the cluster still has this hold, and returns the revision.
   *
   * @throws LockLostException if the hold has ended. Nothing was written.
   * @throws UnknownOutcomeException if the request was sent and not answered. It is not repeated.
   * @throws InterruptedException if the thread was interrupted before the request was sent
   */
  public long commit(Write... writes) throws InterruptedException {
    var request = Requests.ifCreatedAt(contender.keys, token());
    for (var write : writes) {
      for (var name : names()) {
        if (requireNonNull(write, "write").key.startsWith(name + "/")) {
          throw new IllegalArgumentException("Cannot write \"" + write.key + "\": every key under \"" + name
              + "/\" contends for the lock. Keep data under another prefix.");
        }
      }
      request.addSuccess(write.operation);
    }
    // A member would answer an empty transaction from its own state.
    if (writes.length == 0) request.addSuccess(Requests.get(contender.keys.get(0)));
    assertHeld();
    var plan = contender.requests.connection.plan();
    plan.onceIf = this::assertHeld;
    var answer = contender.requests.txn(plan, request);
    if (!answer.reply().getSucceeded()) {
      assertHeld(); // The holder's own release may have deleted the key.
      contender.isRemoved = true;
      assertHeld();
    }
    return answer.revision();
  }

  /**
   * Releases the lock, also on an interrupted thread. Call it after a loss too, once the work has
   * stopped. After 5 seconds without an answer it returns, and keeps trying in the background.
   *
   * @throws LockLostException if the hold had not lasted
   */
  @Override
  public void close() {
    var loss = release();
    if (loss != null) throw loss;
  }

  void start() {
    if (!claim.isOffer()) unreleased.add(this);
    contender.onChange = this::update;
    synchronized (monitor) {
      timer = threads.after(WATCH_AFTER, this::tick);
    }
  }

  /**
   * Calls the work, which a signal or {@code cancelled} interrupts. It returns null without a call
   * if the hold is already signalled. {@code cancelled} may be null.
   */
  <T, E extends Exception> T run(Work<T, E> work, CompletableFuture<Void> cancelled) throws E, InterruptedException {
    var leaveSpan = report.enterSpan();
    try {
      return runOutsideSpan(work, cancelled);
    } finally {
      leaveSpan.run();
    }
  }

  <T, E extends Exception> T runOutsideSpan(Work<T, E> work, CompletableFuture<Void> cancelled) throws E, InterruptedException {
    if (isSignalled()) return null;
    var interrupter = new Interrupter();
    signal.thenRun(() -> {
      if (wasSignalled()) interrupter.interrupt();
    });
    if (cancelled != null) cancelled.thenRun(interrupter::interrupt);
    try {
      return work.run(this);
    } catch (InterruptedException interrupt) {
      // Unless this hold has caused it, the interrupt is the caller's. A loss must not replace it.
      if (!interrupter.end()) Thread.currentThread().interrupt();
      throw interrupt;
    } finally {
      interrupter.end();
    }
  }

  /** Returns the loss, or null if the hold has lasted. The release itself may find a loss. */
  LockLostException release() {
    unreleased.remove(this);
    synchronized (monitor) {
      update();
      states.move(State.RELEASED, Reason.RELEASED);
    }
    leave();
    left.join();
    var loss = loss();
    return loss == null ? null : new LockLostException(name(), token(), loss);
  }

  /** After the signal or the release: whether the work was told to stop. */
  boolean wasSignalled() {
    return states.alarm != Reason.RELEASED;
  }

  boolean hasEnded() {
    return hasReached(State.LOST);
  }

  /** Returns why the holder was signalled, or null. It does not read the clock. */
  Reason alarm() {
    return states.alarm;
  }

  boolean wasAskedToStop() {
    return states.asked != null;
  }

  String key() {
    return contender.keys.getFirst().toStringUtf8();
  }

  void askToStop(Reason reason) {
    synchronized (monitor) {
      if (states.askToStop(reason, now())) threads.after(0, this::tick);
    }
  }

  private boolean hasReached(State least) {
    synchronized (monitor) {
      update();
      return states.hasReached(least);
    }
  }

  /** Applies what has happened. The program's threads also call it, because after a pause they may run before the timers do. */
  private void update() {
    synchronized (monitor) {
      if (contender.isRemoved || contender.lease.isGone) states.move(State.LOST, Reason.REMOVED);
      if (contender.isRewritten) askToStop(Reason.STEP_DOWN);
      states.advance(now(), contender.lease.state);
    }
  }

  /** Runs on the timer thread whenever the clock may have changed the state. */
  private void tick() {
    synchronized (monitor) {
      update();
      timer.cancel(false);
      if (states.hasReached(State.RELEASED)) {
        if (states.ending != Reason.RELEASED) threads.chore(this::leave);
        return;
      }
      timer = threads.after(states.dueAt() - now(), this::tick);
      if (isFollowing) return;
      isFollowing = true;
    }
    contender.follow();
  }

  private void enter(State state) {
    switch (state) {
      case FINISHING -> stopping.complete(null);
      case SIGNALLED -> signal.complete(null);
      case EXPIRING -> contender.lease.stopRenewing(contender);
      case LOST -> {
        if (states.ending != Reason.RELEASED) threads.log(() -> report.lost(states.ending));
      }
      default -> { }
    }
  }

  private void leave() {
    if (isLeaving.getAndSet(true)) return;
    try {
      synchronized (monitor) {
        timer.cancel(false);
      }
      boolean isReleased = contender.leave();
      report.ended(loss(), isReleased);
    } finally {
      left.complete(null);
    }
  }

  private Reason loss() {
    if (states.ending != Reason.RELEASED) return states.ending;
    return contender.isRemoved ? Reason.REMOVED : null;
  }

  private void runAfter(CompletableFuture<Void> event, Runnable action) {
    requireNonNull(action, "action");
    event.thenRun(() -> threads.start(action::run));
  }
}
