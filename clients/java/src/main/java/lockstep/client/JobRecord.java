package lockstep.client;

import com.google.gson.JsonObject;
import java.util.stream.Stream;
import lockstep.client.JobOptions.Missed;

/**
 * A job's record, and what an instance does about it. It is immutable, and has no clock.
 * docs/internals/client.md has the format. Times are milliseconds since 1970.
 */
record JobRecord(JobOptions job, JsonObject json) {
  sealed interface Step {}

  record Wait(long until) implements Step {}

  record Store(JobRecord next) implements Step {}

  /** The pause is in nanoseconds. */
  record Start(long due, long pause) implements Step {}

  /** With Missed.NONE, a run may begin this late. */
  private static final long LATE_MAX = 60_000;
  /** Work that kills its process each time must not block the later runs. */
  private static final int INTERRUPTIONS_MAX = 10;
  private static final long BACKOFF_MAX = 600 * Clock.SECOND;

  static JobRecord missing(JobOptions job) {
    return new JobRecord(job, new JsonObject());
  }

  static JobRecord of(JobOptions job, Entry entry) {
    var json = Json.objectOf(entry.value());
    boolean isRunValid = !json.has("run")
        || json.get("run") instanceof JsonObject run && Stream.of("due", "attempt", "failures").map(run::get).allMatch(Json::isWhole);
    if (isRunValid && Json.isWhole(json.get("after")) && Json.isWhole(json.get("next"))) return new JobRecord(job, json);
    throw new RefusedException("\"" + entry.key() + "\" is no job's record. Delete it, or rename the job.", false);
  }

  /** No time up to this one gets a new run. */
  long after() {
    return json.get("after").getAsLong();
  }

  /** A number of the run that has begun and is not finished, or 0. */
  long ofRun(String field) {
    return json.has("run") ? json.getAsJsonObject("run").get(field).getAsLong() : 0;
  }

  boolean hasOwnSchedule() {
    return Json.text(json, "schedule").equals(job.schedule);
  }

  /** {@code isNew} until the record has had this instance's schedule. Until then, it replaces another. */
  Step step(long now, boolean isNew) {
    if (json.isEmpty()) return new Store(settled(now));
    if (json.get("run") instanceof JsonObject run) {
      if (Json.text(run, "outcome").equals("retrying")) {
        return new Start(ofRun("due"), (long) Math.min(job.backoff * Math.pow(2, Math.min(ofRun("failures") - 1, 20)), BACKOFF_MAX));
      }
      return ofRun("attempt") - ofRun("failures") < INTERRUPTIONS_MAX ? new Start(ofRun("due"), 0) : new Store(ended("abandoned", 0, now));
    }
    if (isNew && !hasOwnSchedule()) {
      // The new schedule has missed nothing while the old one was kept.
      return new Store(settled(Math.max(after(), Math.min(now, json.get("next").getAsLong() - 1))));
    }
    long first = job.next(after());
    if (first > now) return new Wait(first);
    long due = job.missed == Missed.ALL ? first : job.latestDue(first, now);
    return job.missed == Missed.NONE && now - due > LATE_MAX ? new Store(settled(due)) : new Start(due, 0);
  }

  JobRecord started(long due, String owner, long token, long now) {
    var run = new JsonObject();
    run.addProperty("due", due);
    run.addProperty("attempt", ofRun("attempt") + 1);
    run.addProperty("failures", ofRun("failures"));
    run.addProperty("outcome", "running");
    run.addProperty("owner", owner);
    run.addProperty("token", token);
    run.addProperty("startedAt", now);
    var next = settled(due);
    next.json.add("run", run);
    return next;
  }

  JobRecord returned(boolean hasFailed, long now) {
    if (!hasFailed) return ended("succeeded", 0, now);
    return ended(ofRun("failures") + 1 < job.attempts ? "retrying" : "failed", 1, now);
  }

  private JobRecord settled(long after) {
    var next = json.deepCopy();
    next.addProperty("schedule", job.schedule);
    next.addProperty("after", after);
    next.addProperty("next", job.next(after));
    return new JobRecord(job, next);
  }

  private JobRecord ended(String outcome, int newFailures, long now) {
    var next = json.deepCopy();
    var run = next.getAsJsonObject("run");
    run.addProperty("outcome", outcome);
    run.addProperty("failures", ofRun("failures") + newFailures);
    run.addProperty("endedAt", now);
    if (!outcome.equals("retrying")) next.add("last", next.remove("run"));
    return new JobRecord(job, next);
  }
}
