package lockstep.client;

import static java.util.Objects.requireNonNull;
import static lockstep.client.Clock.now;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import lockstep.client.LockLostException.Reason;

/** A lock or a term as leader. The client renews it until it ends. Any thread may use or close it. */
public final class Hold implements AutoCloseable {
  /** A hold only moves down this list. */
  private enum State {
    HELD,
    FINISHING,
    SIGNALLED,
    /** Renewals have stopped. */
    EXPIRING,
    /** Commits fail. The key is kept, because the work may still run. */
    LOST,
    RELEASED
  }

  /** A shorter hold needs no watch: its release shows whether it has lasted. */
  private static final long WATCH_AFTER = 50 * Clock.MILLISECOND;

  /** Completes when the release is over. */
  final CompletableFuture<Void> left = new CompletableFuture<>();
  private final Contender contender;
  private final Threads threads;
  private final Report report;
  private final boolean isTerm;
  private final CompletableFuture<Void> stopping = new CompletableFuture<>(), signal = new CompletableFuture<>();
  private final AtomicBoolean isLeaving = new AtomicBoolean();
  /** Guards the fields below. A program may synchronize on the hold itself. */
  private final Object monitor = new Object();
  private State state = State.HELD;
  /** Why the holder was asked to stop, why it was signalled, and why the hold has ended. */
  private Reason asked, alarm, ending;
  private long graceEnd = Long.MAX_VALUE;
  /** It stays as it is once renewals have stopped, although other holds may renew the lease. */
  private Lease.State lease;
  private Future<?> timer;
  private boolean isFollowing;

  Hold(Contender contender, Report report, boolean isTerm) {
    this.contender = contender;
    this.threads = contender.requests.connection.threads;
    this.report = report;
    this.isTerm = isTerm;
  }

  /** Returns the name of the lock or election. */
  public String name() {
    return contender.name;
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
    if (hasReached(State.LOST)) throw new LockLostException(name(), token(), ending);
  }

  /**
   * Applies the writes atomically if the cluster still has this hold, and returns the revision.
   *
   * @throws LockLostException if the hold has ended. Nothing was written.
   * @throws UnknownOutcomeException if the request was sent and not answered. It is not repeated.
   * @throws InterruptedException if the thread was interrupted before the request was sent
   */
  public long commit(Write... writes) throws InterruptedException {
    var request = Requests.ifCreatedAt(contender.key, token());
    for (var write : writes) {
      if (requireNonNull(write, "write").key.startsWith(name() + "/")) {
        throw new IllegalArgumentException("Cannot write \"" + write.key + "\": every key under \"" + name()
            + "/\" contends for the lock. Keep data under another prefix.");
      }
      request.addSuccess(write.operation);
    }
    // A member would answer an empty transaction from its own state.
    if (writes.length == 0) request.addSuccess(Requests.get(contender.key));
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
    contender.onChange = this::update;
    synchronized (monitor) {
      timer = threads.after(WATCH_AFTER, this::tick);
    }
  }

  /** Calls the work, which a signal interrupts. It returns null without a call if the hold is already signalled. */
  <T, E extends Exception> T run(Work<T, E> work) throws E, InterruptedException {
    if (isSignalled()) return null;
    var interrupter = new Interrupter();
    signal.thenRun(() -> {
      if (alarm != Reason.RELEASED) interrupter.interrupt();
    });
    var leaveSpan = report.enterSpan();
    try {
      return work.run(this);
    } finally {
      interrupter.end();
      leaveSpan.run();
    }
  }

  /** Returns the loss, or null if the hold has lasted. The release itself may find a loss. */
  LockLostException release() {
    synchronized (monitor) {
      update();
      move(State.RELEASED, Reason.RELEASED);
    }
    leave();
    left.join();
    var loss = loss();
    return loss == null ? null : new LockLostException(name(), token(), loss);
  }

  /** After the release: whether the work was told to stop. */
  boolean wasSignalled() {
    return alarm != Reason.RELEASED;
  }

  /** Work under a lock has an end of its own, but a leader works until it is told to stop. */
  void askToStop(Reason reason) {
    synchronized (monitor) {
      if (state != State.HELD) return;
      asked = reason;
      graceEnd = now() + contender.requests.connection.settings.grace();
      move(isTerm ? State.SIGNALLED : State.FINISHING, reason);
      threads.after(0, this::tick);
    }
  }

  private boolean hasReached(State least) {
    synchronized (monitor) {
      update();
      return state.compareTo(least) >= 0;
    }
  }

  /** Applies what has happened. The program's threads also call it, because after a pause they may run before the timers do. */
  private void update() {
    synchronized (monitor) {
      if (state.compareTo(State.EXPIRING) < 0) lease = contender.lease.state;
      if (contender.isRemoved || contender.lease.isGone) move(State.LOST, Reason.REMOVED);
      if (contender.isRewritten) askToStop(Reason.STEP_DOWN);
      long now = now();
      if (now >= graceEnd) move(isTerm ? State.EXPIRING : State.LOST, asked);
      if (now >= lease.safeUntil()) move(State.LOST, state == State.EXPIRING ? asked : Reason.UNCONFIRMED);
      if (now >= lease.expiresAt()) move(State.RELEASED, Reason.UNCONFIRMED);
    }
  }

  /** Runs on the timer thread whenever the clock may have changed the state. */
  private void tick() {
    synchronized (monitor) {
      update();
      timer.cancel(false);
      if (state == State.RELEASED) {
        if (ending != Reason.RELEASED) threads.chore(this::leave);
        return;
      }
      long dueAt = state == State.LOST ? lease.expiresAt() : lease.safeUntil();
      if (state.compareTo(State.EXPIRING) < 0) dueAt = Math.min(dueAt, graceEnd);
      timer = threads.after(dueAt - now(), this::tick);
      if (isFollowing) return;
      isFollowing = true;
    }
    contender.follow();
  }

  private void move(State to, Reason reason) {
    while (state.compareTo(to) < 0) {
      state = State.values()[state.ordinal() + 1];
      switch (state) {
        case FINISHING -> stopping.complete(null);
        case SIGNALLED -> {
          alarm = reason;
          signal.complete(null);
        }
        case EXPIRING -> contender.lease.stopRenewing(contender);
        case LOST -> {
          ending = reason;
          if (reason != Reason.RELEASED) threads.log(() -> report.lost(reason));
        }
        default -> { }
      }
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
    if (ending != Reason.RELEASED) return ending;
    return contender.isRemoved ? Reason.REMOVED : null;
  }

  private void runAfter(CompletableFuture<Void> event, Runnable action) {
    requireNonNull(action, "action");
    event.thenRun(() -> threads.start(action::run));
  }
}
