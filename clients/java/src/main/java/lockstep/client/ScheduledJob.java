package lockstep.client;

import static java.lang.System.currentTimeMillis;
import static java.util.Objects.requireNonNull;

import java.time.Instant;
import lockstep.client.Recipe.Turn;

/** A scheduled job. Every instance sleeps by its own clock, and the record decides under the lock. */
final class ScheduledJob {
  /** The wall clock can jump and the record can change, so no sleep is longer. */
  private static final long SLEEP_MILLIS_MAX = 60_000;
  private static final long SKEW_MILLIS_MAX = 3_600_000;

  private final Recipe recipe;
  private final JobOptions job;
  private final JobWork work;
  private final String key;
  private boolean isNew = true;
  /** As last read or written. Each write expects it. */
  private long revision;

  ScheduledJob(Recipe recipe, JobOptions job, JobWork work) {
    this.recipe = recipe;
    this.job = requireNonNull(job, "job");
    this.work = requireNonNull(work, "work");
    this.key = recipe.name + ".job/record";
  }

  void run() throws InterruptedException {
    while (true) {
      var record = read(recipe.stop);
      if (record.step(currentTimeMillis(), isNew) instanceof JobRecord.Wait wait) {
        if (record.after() > currentTimeMillis() + SKEW_MILLIS_MAX) {
          recipe.warn("is recorded as done until " + Instant.ofEpochMilli(record.after())
              + ", so a clock is or was wrong. Once it is right, delete the key " + Report.quoted(key), null);
        }
        recipe.stop.sleep(Math.min(wait.until() - currentTimeMillis(), SLEEP_MILLIS_MAX) * Clock.MILLISECOND);
      } else {
        recipe.withLock(recipe.stop, recipe.name + ".job/run", recipe.options, this::act);
      }
    }
  }

  private void act(Turn turn) throws InterruptedException {
    var before = read(turn.stopping());
    var step = before.step(currentTimeMillis(), isNew);
    if (step instanceof JobRecord.Start start) turn.stopping().sleep(start.pause());
    if (turn.isStopping()) return;
    if (step instanceof JobRecord.Store store) write(turn.stopping(), store.next());
    if (step instanceof JobRecord.Start start) {
      var record = before.started(start.due(), recipe.options.owner, turn.hold().token(), currentTimeMillis());
      if (write(turn.stopping(), record) && !turn.isStopping()) attempt(turn, record);
    }
  }

  private void attempt(Turn turn, JobRecord record) throws InterruptedException {
    var run = new JobRun(Instant.ofEpochMilli(record.ofRun("due")), (int) record.ofRun("attempt"));
    var failure = recipe.call(turn.hold(), false, hold -> {
      work.run(hold, run);
      return null;
    });
    if (turn.hold().isLost() || failure != null && turn.isStopping()) return; // An interruption is no failure.
    if (failure != null) recipe.warn("failed in attempt " + run.attempt() + " for " + run.due(), failure);
    // The work was done under the hold. That stays true if an outage now ends the hold.
    write(recipe.stop, record.returned(failure != null, currentTimeMillis()));
  }

  private JobRecord read(Signal signal) throws InterruptedException {
    var entry = recipe.persistUntil(signal, () -> recipe.client.entry(key));
    revision = entry.map(Entry::revision).orElse(0L);
    return entry.map(found -> seen(JobRecord.of(job, found))).orElse(JobRecord.missing(job));
  }

  private JobRecord seen(JobRecord record) {
    if (record.hasOwnSchedule()) isNew = false;
    return record;
  }

  /** Returns false if someone else has changed the record. */
  private boolean write(Signal signal, JobRecord record) throws InterruptedException {
    var text = record.json().toString();
    boolean isWritten = recipe.persist(signal, () -> {
      try {
        revision = recipe.client.putIf(key, text, revision);
        return true;
      } catch (ConflictException conflict) {
        // An attempt that got no answer may have written it.
        var written = recipe.client.entry(key).filter(found -> found.text().equals(text));
        written.ifPresent(found -> revision = found.revision());
        return written.isPresent();
      }
    });
    if (isWritten) seen(record);
    return isWritten;
  }
}
