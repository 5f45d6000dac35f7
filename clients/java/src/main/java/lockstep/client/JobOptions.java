package lockstep.client;

import static java.util.Objects.requireNonNull;

import com.google.gson.JsonObject;
import java.time.Duration;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.Locale;

/** When a job is due, and how it is repeated. They are immutable: each method returns a copy. */
public final class JobOptions {
  /** Which times still run that an outage or a long run has missed. With NONE, a run begins at most a minute late. */
  public enum Missed { LATEST, ALL, NONE }

  /** Those of the offer. */
  final JsonObject fields;

  private JobOptions(JsonObject before, String field, Object value) {
    this.fields = Json.with(before, field, value);
  }

  /** Takes an interval from 1 second to 366 days. Its multiples since 1970 are due. */
  public static JobOptions every(Duration interval) {
    Arguments.require(requireNonNull(interval, "interval").getSeconds() >= 1 && interval.compareTo(Duration.ofDays(366)) <= 0
        && interval.getNano() % Clock.MILLISECOND == 0, "interval must be whole milliseconds, from 1 second to 366 days, not " + interval);
    return new JobOptions(new JsonObject(), "every", interval.toMillis());
  }

  /**
   * Takes minute, hour, day, month and weekday, as in "30 2 * * mon-fri". Seconds may come first. The zone is a region
   * such as Europe/Berlin, or UTC. The cluster checks both when the job is scheduled.
   */
  public static JobOptions cron(String line, ZoneId zone) {
    var zoneName = requireNonNull(zone, "zone").equals(ZoneOffset.UTC) ? "UTC" : zone.getId();
    return new JobOptions(Json.with(new JsonObject(), "cron", Arguments.text("line", line)), "timeZone", zoneName);
  }

  /** Sets which missed times run. Default: the latest. */
  public JobOptions withMissed(Missed missed) {
    return new JobOptions(fields, "missed", requireNonNull(missed, "missed").name().toLowerCase(Locale.ROOT));
  }

  /** Sets how often the work may fail for one due time. Default: 5. */
  public JobOptions withAttempts(int attempts) {
    Arguments.require(attempts >= 1, "attempts must be 1 or more, not " + attempts);
    return new JobOptions(fields, "attempts", attempts);
  }

  /** Sets the pause after the first failure. It doubles, up to ten minutes. Default: 5 seconds. */
  public JobOptions withBackoff(Duration backoff) {
    return new JobOptions(fields, "backoff", Arguments.nanos("backoff", backoff, 0) / Clock.MILLISECOND);
  }

  /** Sets how long an attempt may last. It has then failed, and its work is asked to stop. Default: no limit. */
  public JobOptions withTimeLimit(Duration timeLimit) {
    return new JobOptions(fields, "timeLimit", Arguments.nanos("timeLimit", timeLimit, 1) / Clock.MILLISECOND);
  }
}
