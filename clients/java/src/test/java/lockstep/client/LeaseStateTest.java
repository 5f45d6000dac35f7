package lockstep.client;

import static lockstep.client.Clock.MILLISECOND;
import static lockstep.client.Clock.SECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class LeaseStateTest {
  /** In milliseconds after the request was sent. */
  private static String times(LeaseState lease) {
    return LongStream.of(lease.freshenAt(), lease.freshUntil(), lease.renewAt(), lease.safeUntil(), lease.expiresAt())
        .map(time -> (time - lease.sentAt()) / MILLISECOND).boxed().toList().toString();
  }

  @Test
  void theDefaultMarginIsAThirdOfTheTtl() {
    assertEquals("[500, 1000, 3750, 10000, 15000]", times(LeaseState.ungranted(15 * SECOND, 0).confirmed(1, 15, 7 * SECOND)));
  }

  @Test
  void aLargeMarginRenewsSooner() {
    assertEquals("[200, 400, 1500, 4000, 120000]", times(LeaseState.ungranted(120 * SECOND, 116 * SECOND).confirmed(1, 120, 0)));
  }

  @Test
  void theTtlIsTheOneThatTheClusterGranted() {
    assertEquals("[100, 200, 750, 2000, 3000]", times(LeaseState.ungranted(SECOND, 0).confirmed(1, 3, 0)));
  }

  @Test
  void onlyAConfirmationMakesALeaseSafe() {
    var ungranted = LeaseState.ungranted(24 * 24 * 3600 * SECOND, 0);
    assertTrue(ungranted.expiresAt() < 0);
    var granted = ungranted.confirmed(1, 15, SECOND);
    assertEquals(11 * SECOND, granted.refused(new RefusedException("no", false)).safeUntil());
  }
}
