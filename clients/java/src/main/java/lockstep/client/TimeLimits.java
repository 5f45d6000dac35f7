package lockstep.client;

import static lockstep.client.Clock.MILLISECOND;
import static lockstep.client.Clock.SECOND;

/**
 * How long a request waits for one member. Too short a limit leaves a slow cluster for ever, and too
 * long a limit lets one silent member use up the request's time.
 *
 * <p>A request has its timeout in all, 10 s by default. Its first attempt gets one step: 2 s, or a
 * third of the timeout if that is less, so that three members can be tried. If the last answer was slow,
 * the first attempt gets twice that latency, up to two steps. Each silent attempt adds a step,
 * because the whole cluster may be slow. So with silent members, the attempts get 2 s, 4 s, and the 4 s
 * that are left. The last attempt gets at least a quarter of a step, or it could not succeed.
 *
 * <p>A write that must not be repeated has only one attempt, which gets all the time that is left.
 */
final class TimeLimits {
  static final long STEP = 2 * SECOND;
  /** Between the repetitions of something that has failed at once. */
  static final long PAUSE = 250 * MILLISECOND;

  /** For a new session: the pause before it, and the limits of the member's greeting and of the login. */
  record Opening(long backoff, long greeting, long login) {}

  final long giveUpAt;
  private final long step;
  private long patience;

  TimeLimits(long giveUpAt, long step, long latency) {
    this.giveUpAt = giveUpAt;
    this.step = step;
    this.patience = Math.min(Math.max(step, 2 * latency), 2 * step);
  }

  /** A renewal wants a shorter step than {@link #STEP} if its lease is short. */
  static long step(long wanted, long clientTimeout) {
    return Math.min(wanted, clientTimeout / 3);
  }

  /**
   * Each endpoint first gets one step, so that three silent ones do not hide a fourth. When all have
   * failed, they may be slow: connecting takes two answers, and a login also a password hash.
   */
  static Opening opening(long clientTimeout, int failuresInARow, int endpoints) {
    long step = step(STEP, clientTimeout), backoff = Math.min(10 * MILLISECOND * Math.min(failuresInARow, 5) * failuresInARow, PAUSE);
    return failuresInARow < endpoints ? new Opening(backoff, step, step) : new Opening(backoff, step * 5 / 2, step * 5);
  }

  long attempt(long now) {
    return Math.min(patience, Math.max(giveUpAt - now, step / 4));
  }

  long onlyAttempt(long now) {
    return Math.max(giveUpAt - now, STEP);
  }

  void noteSilence() {
    patience += step;
  }
}
