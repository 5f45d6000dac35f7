package lockstep.client;

import static lockstep.client.Clock.now;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicBoolean;
import lockstep.client.LockLostException.Reason;
import org.slf4j.event.Level;

/**
 * The log records and spans of one wait and its hold. They contain no secret, no value and no text
 * of the program's exceptions. Messages repeat the main facts, because many layouts omit key-value pairs.
 */
final class Report {
  /** A longer wait is logged at INFO. An offer's is not, because a program may make thousands at its start. */
  private static final long SLOW_WAIT = Clock.SECOND;
  private static final Set<String> FAILURES = Set.of("lost", "failed", "release-failed");

  private final Tracer tracer;
  private final Claim claim;
  private final AtomicBoolean isLossReported = new AtomicBoolean();
  private Tracer.Span span;
  private long token, since;

  /** {@code tracer} may be null. */
  Report(Tracer tracer, Claim claim) {
    this.tracer = tracer;
    this.claim = claim;
  }

  static void connected(String endpoint) {
    Log.write(Level.INFO, "connect", Map.of("endpoint", endpoint), "Connected to {}", endpoint);
  }

  static void failedOver(String endpoint, String why) {
    Log.write(Level.WARN, "failover", new TreeMap<>(Map.of("endpoint", endpoint, "reason", why)),
        "Trying the next member, because {} failed: {}", endpoint, why);
  }

  static void cannotCampaign(String name, LockstepException failure) {
    Log.write(Level.ERROR, "wait", new TreeMap<>(Map.of("name", name, "kind", "election", "outcome", "failed")),
        "Cannot campaign for {}, and will keep trying. {}", quoted(name), failure.getMessage());
  }

  static void configFailed(String prefix, String what, Throwable failure, long revision) {
    Log.write(Level.WARN, "config", new TreeMap<>(Map.of("name", prefix, "revision", revision)),
        "For the configuration {}, {} threw {} at revision {}", quoted(prefix), what, failure.getClass().getName(), revision);
  }

  /** No caller gets the exception of a recipe's work, so this record has it. {@code cause} may be null. */
  static void ofRecipe(Level level, String kind, String name, String text, Throwable cause) {
    Log.write(level, kind, Map.of("name", name), "The {} {} {}", kind, quoted(name), text, cause);
  }

  void waiting() {
    start("lockstep.wait");
    log(Level.DEBUG, "wait", "Waiting for {}", null, null);
  }

  void gaveUp(Throwable failure) {
    var outcome = "failed";
    if (failure instanceof LockBusyException) outcome = claim.options().wait == 0 ? "busy" : "timeout";
    else if (failure instanceof ClientClosedException || failure instanceof InterruptedException) outcome = "cancelled";
    endWait("wait", "Stopped waiting for {} after {} ms: " + outcome, outcome);
  }

  void granted(long token) {
    this.token = token;
    endWait("grant", "Got {} after {} ms, with token {}", "granted");
    start("lockstep.hold");
  }

  Runnable enterSpan() {
    return span == null ? () -> {} : span.enter(!claim.isTerm());
  }

  void lost(Reason reason) {
    if (isLossReported.getAndSet(true)) return;
    log(Level.WARN, "loss", "Lost {} after {} ms, with token {}: " + reason.explanation, null, reason);
  }

  void ended(Reason loss, boolean isReleased) {
    var outcome = loss != null ? "lost" : isReleased ? "released" : "release-failed";
    if (loss != null) lost(loss);
    else if (isReleased) log(Level.DEBUG, "release", "Released {} after {} ms, with token {}", outcome, null);
    else log(Level.WARN, "release", "Could not release {} after {} ms, with token {}. Trying until its lease ends.", outcome, null);
    end(outcome, loss);
  }

  private void endWait(String event, String message, String outcome) {
    log(now() - since >= SLOW_WAIT && !claim.isOffer() ? Level.INFO : Level.DEBUG, event, message, outcome, null);
    end(outcome, null);
  }

  private void log(Level level, String event, String message, String outcome, Reason reason) {
    if (!Log.isEnabled(level)) return;
    Log.write(level, event, facts(outcome, reason), message, quoted(claim.title()), (now() - since) / Clock.MILLISECOND, token);
  }

  private void start(String spanName) {
    since = now();
    if (tracer != null) span = tracer.start(spanName, facts(null, null));
  }

  private void end(String outcome, Reason reason) {
    if (span != null) span.end(FAILURES.contains(outcome), facts(outcome, reason));
  }

  private Map<String, String> facts(String outcome, Reason reason) {
    var facts = new LinkedHashMap<String, String>();
    facts.put("name", claim.title());
    facts.put("kind", claim.kind());
    if (token != 0) facts.put("token", Long.toString(token));
    if (outcome != null) facts.put("outcome", outcome);
    if (reason != null) facts.put("reason", reason.toString());
    return facts;
  }

  /** A name may come from the program's users, and must not forge a line of the log. */
  static String quoted(String name) {
    return '"' + name.replaceAll("[\\p{Cc}\\u2028\\u2029]", "?") + '"';
  }
}
