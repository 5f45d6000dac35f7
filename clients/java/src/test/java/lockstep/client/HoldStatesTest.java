package lockstep.client;

import static lockstep.client.Clock.SECOND;
import static lockstep.client.HoldStates.State.EXPIRING;
import static lockstep.client.HoldStates.State.FINISHING;
import static lockstep.client.HoldStates.State.LOST;
import static lockstep.client.HoldStates.State.RELEASED;
import static lockstep.client.HoldStates.State.SIGNALLED;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.util.ArrayList;
import java.util.List;
import lockstep.client.HoldStates.State;
import lockstep.client.LockLostException.Reason;
import org.junit.jupiter.api.Test;

/** The TTL is 15 s, and the grace 5 s. The lease was granted at 0. */
class HoldStatesTest {
  private final List<State> entered = new ArrayList<>();
  private final HoldStates lock = new HoldStates(false, 5 * SECOND, entered::add), term = new HoldStates(true, 5 * SECOND, entered::add);
  private LeaseState lease = LeaseState.ungranted(15 * SECOND, 0).confirmed(1, 15, 0);

  /** The hold enters these states at that second, and not before. Its timer is set for then. */
  private void expectAt(HoldStates hold, long second, State... states) {
    entered.clear();
    hold.advance(second * SECOND - 1, lease);
    assertEquals(List.of(), entered);
    assertEquals(second * SECOND, hold.dueAt());
    hold.advance(second * SECOND, lease);
    assertEquals(List.of(states), entered);
  }

  private void renewAt(long second) {
    lease = lease.confirmed(1, 15, second * SECOND);
  }

  @Test
  void isLostAMarginBeforeItCanExpire() {
    renewAt(9);
    expectAt(lock, 19, FINISHING, SIGNALLED, EXPIRING, LOST);
    renewAt(20); // Too late.
    expectAt(lock, 24, RELEASED);
    assertEquals(Reason.UNCONFIRMED, lock.ending);
  }

  @Test
  void passesAllStatesAfterALongPause() {
    term.advance(3600 * SECOND, lease);
    assertEquals(List.of(FINISHING, SIGNALLED, EXPIRING, LOST, RELEASED), entered);
    assertEquals(Reason.UNCONFIRMED, term.alarm);
  }

  @Test
  void aLockIsLostWhenItsGraceEnds() {
    lock.askToStop(Reason.CLOSED, SECOND);
    assertEquals(List.of(FINISHING), entered);
    assertFalse(lock.askToStop(Reason.STEP_DOWN, 2 * SECOND));
    expectAt(lock, 6, SIGNALLED, EXPIRING, LOST);
    assertEquals(Reason.CLOSED, lock.ending);
  }

  @Test
  void theMarginEndsAGrace() {
    lock.askToStop(Reason.CLOSED, 8 * SECOND);
    expectAt(lock, 10, SIGNALLED, EXPIRING, LOST);
    assertEquals(Reason.UNCONFIRMED, lock.ending);
  }

  @Test
  void aTermExpiresAfterItsGraceAlthoughOtherHoldsRenewItsLease() {
    term.askToStop(Reason.STEP_DOWN, SECOND);
    assertEquals(List.of(FINISHING, SIGNALLED), entered);
    expectAt(term, 6, EXPIRING);
    renewAt(7);
    expectAt(term, 10, LOST);
    expectAt(term, 15, RELEASED);
    assertEquals(Reason.STEP_DOWN, term.ending);
  }

  @Test
  void aReleaseKeepsTheReasonOfAnEarlierLoss() {
    lock.move(LOST, Reason.REMOVED);
    lock.move(RELEASED, Reason.RELEASED);
    assertEquals(Reason.REMOVED, lock.ending);
  }
}
