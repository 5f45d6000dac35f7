package lockstep.client;

import java.util.function.Consumer;
import lockstep.client.LockLostException.Reason;

/** The state of one hold, as a function of events and times. It has no clock, and its caller synchronizes. */
final class HoldStates {
  /** A hold only moves down this list. */
  enum State {
    HELD,
    FINISHING,
    SIGNALLED,
    /** Renewals have stopped. */
    EXPIRING,
    /** Commits fail. The key is kept, because the work may still run. */
    LOST,
    RELEASED
  }

  /** Why the holder was asked to stop, why it was signalled, and why the hold has ended. */
  volatile Reason asked, alarm, ending;
  private final boolean isTerm;
  private final long grace;
  private final Consumer<State> onEnter;
  private State state = State.HELD;
  private long graceEnd = Long.MAX_VALUE;
  /** It stays as it is once renewals have stopped, although other holds may renew the lease. */
  private LeaseState lease;

  /** {@code onEnter} gets every state, also those that the hold passes at once. */
  HoldStates(boolean isTerm, long grace, Consumer<State> onEnter) {
    this.isTerm = isTerm;
    this.grace = grace;
    this.onEnter = onEnter;
  }

  boolean hasReached(State least) {
    return state.compareTo(least) >= 0;
  }

  /** Work under a lock has an end of its own, but a leader works until it is told to stop. Returns false if it is too late. */
  boolean askToStop(Reason reason, long now) {
    if (state != State.HELD) return false;
    asked = reason;
    graceEnd = now + grace;
    move(isTerm ? State.SIGNALLED : State.FINISHING, reason);
    return true;
  }

  void advance(long now, LeaseState newest) {
    if (lease == null || !hasReached(State.EXPIRING)) lease = newest;
    if (now >= graceEnd) move(isTerm ? State.EXPIRING : State.LOST, asked);
    if (now >= lease.safeUntil()) move(State.LOST, state == State.EXPIRING ? asked : Reason.UNCONFIRMED);
    if (now >= lease.expiresAt()) move(State.RELEASED, Reason.UNCONFIRMED);
  }

  /** When the clock will next change the state, unless a renewal comes first. */
  long dueAt() {
    if (hasReached(State.LOST)) return lease.expiresAt();
    return hasReached(State.EXPIRING) ? lease.safeUntil() : Math.min(lease.safeUntil(), graceEnd);
  }

  void move(State to, Reason reason) {
    while (!hasReached(to)) {
      state = State.values()[state.ordinal() + 1];
      if (state == State.SIGNALLED) alarm = reason;
      if (state == State.LOST) ending = reason;
      onEnter.accept(state);
    }
  }
}
