package lockstep.client;

import static lockstep.client.Clock.SECOND;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class TimeLimitsTest {
  /** The attempts of a request that no member answers, in seconds. */
  private static List<Double> attempts(double timeout, double latency) {
    long nanos = (long) (timeout * SECOND);
    var limits = new TimeLimits(nanos, TimeLimits.step(TimeLimits.STEP, nanos), (long) (latency * SECOND));
    var all = new ArrayList<Double>();
    for (long now = 0; now < nanos; limits.noteSilence()) {
      all.add((double) limits.attempt(now) / SECOND);
      now += limits.attempt(now);
    }
    return all;
  }

  @Test
  void eachSilentAttemptAddsAStep() {
    assertEquals(List.of(2.0, 4.0, 4.0), attempts(10, 0));
    assertEquals(List.of(1.0, 2.0), attempts(3, 0));
    assertEquals(List.of(2.0, 4.0, 0.5), attempts(6.1, 0));
  }

  @Test
  void aSlowAnswerLengthensTheFirstAttempt() {
    assertEquals(List.of(3.0, 5.0, 2.0), attempts(10, 1.5));
    assertEquals(List.of(4.0, 6.0), attempts(10, 9));
  }

  @Test
  void threeSilentEndpointsLeaveTimeForAFourth() {
    long spent = 0;
    for (int failures = 0; failures < 4; failures++) {
      var opening = TimeLimits.opening(10 * SECOND, failures, 4);
      spent += opening.backoff() + Math.max(opening.greeting(), opening.login());
    }
    assertTrue(spent < 10 * SECOND);
  }
}
