package lockstep.client;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.function.LongUnaryOperator;

/** When a job is due, and how it is repeated. They are immutable: each method returns a copy. */
public final class JobOptions {
  /** Which times still run that an outage or a long run has missed. With NONE, a run begins at most a minute late. */
  public enum Missed { LATEST, ALL, NONE }

  /** Equal schedules have the same text in every client. */
  final String schedule;
  final Missed missed;
  final int attempts;
  /** In nanoseconds. */
  final long backoff;
  private final LongUnaryOperator next;

  private JobOptions(String schedule, LongUnaryOperator next) {
    this(schedule, next, Missed.LATEST, 5, 5 * Clock.SECOND);
  }

  private JobOptions(String schedule, LongUnaryOperator next, Missed missed, int attempts, long backoff) {
    this.schedule = schedule;
    this.next = next;
    this.missed = missed;
    this.attempts = attempts;
    this.backoff = backoff;
  }

  /** Takes an interval from 1 second to 366 days. Its multiples since 1970 are due. */
  public static JobOptions every(Duration interval) {
    Arguments.require(requireNonNull(interval, "interval").getSeconds() >= 1 && interval.compareTo(Duration.ofDays(366)) <= 0
        && interval.getNano() % Clock.MILLISECOND == 0, "interval must be whole milliseconds, from 1 second to 366 days, not " + interval);
    long millis = interval.toMillis();
    return new JobOptions("every " + millis + " ms", after -> (Math.floorDiv(after, millis) + 1) * millis);
  }

  /** Takes minute, hour, day, month and weekday, as in "30 2 * * mon-fri". The zone is a region such as Europe/Berlin, or UTC. */
  public static JobOptions cron(String line, ZoneId zone) {
    var zoneName = requireNonNull(zone, "zone").equals(ZoneOffset.UTC) ? "UTC" : zone.getId();
    Arguments.require(zoneName.equals("UTC") || zoneName.contains("/"), "zone must be like Europe/Berlin or UTC, not " + zoneName);
    var cron = new CronLine(requireNonNull(line, "line"));
    return new JobOptions(cron.text + " " + zoneName, after -> cron.next(zone, after));
  }

  /** Sets which missed times run. Default: the latest. */
  public JobOptions withMissed(Missed missed) {
    return new JobOptions(schedule, next, requireNonNull(missed, "missed"), attempts, backoff);
  }

  /** Sets how often the work may fail for one due time. Default: 5. */
  public JobOptions withAttempts(int attempts) {
    Arguments.require(attempts >= 1, "attempts must be 1 or more, not " + attempts);
    return new JobOptions(schedule, next, missed, attempts, backoff);
  }

  /** Sets the pause after the first failure. It doubles, up to ten minutes. Default: 5 seconds. */
  public JobOptions withBackoff(Duration backoff) {
    return new JobOptions(schedule, next, missed, attempts, Arguments.nanos("backoff", backoff, 0));
  }

  /** Returns the first due time after a time, both in milliseconds since 1970. */
  long next(long after) {
    return next.applyAsLong(after);
  }

  /** Returns the last due time from {@code due} to {@code end}, by bisection: an outage may have missed millions. */
  long latestDue(long due, long end) {
    while (next(due) <= end) {
      long middle = Math.floorDiv(due + end, 2), later = next(middle);
      if (later <= end) due = later;
      else end = middle;
    }
    return due;
  }
}
