package lockstep.client;

import static lockstep.client.Clock.now;

import java.util.List;

/** Repeats a request at one member after another, within its {@link TimeLimits}. */
final class Connection {
  /** The secret, the user and the password may be null. */
  record Settings(List<Endpoint> endpoints, String secret, String user, String password, long timeout, long grace) {}

  /** How a request is repeated. */
  static final class Plan {
    long timeout, step = TimeLimits.STEP;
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
  final Health health = new Health();
  final Sessions sessions;

  Connection(Settings settings) {
    this.settings = settings;
    this.sessions = new Sessions(settings, health, threads);
  }

  Plan plan() {
    var plan = new Plan();
    plan.timeout = settings.timeout();
    return plan;
  }

  <R> R call(Plan plan, Attempt<R> attempt) throws InterruptedException {
    var limits = new TimeLimits(now() + plan.timeout, TimeLimits.step(plan.step, settings.timeout()), health.latency);
    while (true) {
      var member = sessions.take(limits.giveUpAt);
      if (plan.onceIf != null) plan.onceIf.run();
      try {
        long sentAt = now();
        var reply = attempt.send(member, plan.onceIf == null ? limits.attempt(sentAt) : limits.onlyAttempt(sentAt));
        health.noteAnswer(sentAt, now());
        return reply;
      } catch (InterruptedException interrupt) {
        health.isSuspect = true;
        plan.onUnanswered.run();
        if (plan.onceIf == null) throw interrupt;
        Thread.currentThread().interrupt();
        throw new UnknownOutcomeException("the thread was interrupted");
      } catch (Failure failure) {
        boolean mayHelpToRepeat = failure.isTransient() || sessions.canLogInAgain(failure);
        if (mayHelpToRepeat) sessions.fail(member, failure);
        if (failure.mayTakeEffect()) {
          plan.onUnanswered.run();
          if (plan.onceIf != null) throw new UnknownOutcomeException(member.address + ": " + failure.getMessage());
        }
        if (!mayHelpToRepeat) throw failure.refusal();
        if (failure.says(Failure.SILENCE)) limits.noteSilence();
      }
    }
  }
}
