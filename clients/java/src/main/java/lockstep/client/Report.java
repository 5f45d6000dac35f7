package lockstep.client;

import static lockstep.client.Clock.now;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import lockstep.client.LockLostException.Reason;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import org.slf4j.spi.LoggingEventBuilder;

/**
 * The log records and spans of one wait and its hold. They contain no secret, no value and no text
 * of the program's exceptions. Messages repeat the main facts, because many layouts omit key-value pairs.
 */
final class Report {
  private static final Logger LOG = LoggerFactory.getLogger("lockstep");
  /** A longer wait is logged at INFO. */
  private static final long SLOW_WAIT = Clock.SECOND;
  private static final Set<String> FAILURES = Set.of("lost", "failed", "release-failed");

  private final Tracer tracer;
  private final String name;
  private final boolean isTerm, isTry;
  private final AtomicBoolean isLossReported = new AtomicBoolean();
  private Tracer.Span span;
  private long token, since;

  /** {@code tracer} may be null. */
  Report(Tracer tracer, String name, boolean isTerm, boolean isTry) {
    this.tracer = tracer;
    this.name = name;
    this.isTerm = isTerm;
    this.isTry = isTry;
  }

  static void connected(String endpoint) {
    event(Level.INFO, "connect").addKeyValue("endpoint", endpoint).log("Connected to {}", endpoint);
  }

  static void failedOver(String endpoint, String why) {
    event(Level.WARN, "failover").addKeyValue("endpoint", endpoint).addKeyValue("reason", why)
        .log("Trying the next member, because {} failed: {}", endpoint, why);
  }

  static void cannotCampaign(String name, UnreachableException outage) {
    event(Level.ERROR, "wait").addKeyValue("name", name).addKeyValue("kind", "election").addKeyValue("outcome", "failed")
        .log("Cannot campaign for {}, and will keep trying. {}", quoted(name), outage.getMessage());
  }

  static void configFailed(String prefix, String what, Exception failure, long revision) {
    event(Level.WARN, "config").addKeyValue("name", prefix).addKeyValue("revision", revision)
        .log("For the configuration {}, {} threw {} at revision {}", quoted(prefix), what, failure.getClass().getName(), revision);
  }

  void waiting() {
    start("lockstep.wait");
    log(Level.DEBUG, "wait", "Waiting for {}", null, null);
  }

  void gaveUp(Throwable failure) {
    var outcome = "failed";
    if (failure instanceof LockBusyException) outcome = isTry ? "busy" : "timeout";
    else if (failure instanceof ClientClosedException || failure instanceof InterruptedException) outcome = "cancelled";
    endWait("wait", "Stopped waiting for {} after {} ms: " + outcome, outcome);
  }

  void granted(long token) {
    this.token = token;
    endWait("grant", "Got {} after {} ms, with token {}", "granted");
    start("lockstep.hold");
  }

  Runnable enterSpan() {
    return span == null ? () -> {} : span.enter(!isTerm);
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
    log(now() - since >= SLOW_WAIT ? Level.INFO : Level.DEBUG, event, message, outcome, null);
    end(outcome, null);
  }

  private void log(Level level, String event, String message, String outcome, Reason reason) {
    if (!LOG.isEnabledForLevel(level)) return;
    var record = event(level, event);
    facts(outcome, reason).forEach(record::addKeyValue);
    record.log(message, quoted(name), (now() - since) / Clock.MILLISECOND, token);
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
    facts.put("name", name);
    facts.put("kind", isTerm ? "election" : "lock");
    if (token != 0) facts.put("token", Long.toString(token));
    if (outcome != null) facts.put("outcome", outcome);
    if (reason != null) facts.put("reason", reason.toString());
    return facts;
  }

  private static LoggingEventBuilder event(Level level, String event) {
    return LOG.atLevel(level).addKeyValue("event", event);
  }

  /** A name may come from the program's users, and must not forge a line of the log. */
  private static String quoted(String name) {
    return '"' + name.replaceAll("[\\p{Cc}\\u2028\\u2029]", "?") + '"';
  }
}
