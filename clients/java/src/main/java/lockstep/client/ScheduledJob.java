package lockstep.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import com.google.gson.JsonObject;
import java.time.Instant;
import java.util.Arrays;
import lockstep.client.Offer.Order;
import lockstep.client.Recipe.Ending;
import lockstep.client.Recipe.Turn;

/** A scheduled job. For each order, the instance takes the job's lock, works and reports. */
final class ScheduledJob implements Threads.Task {
  /** After its report, an instance keeps its offer until the cluster has recorded that, but no longer than this. */
  private static final long RECORDED_WITHIN = 3 * Clock.SECOND;

  private final Recipe recipe;
  private final JobOptions job;
  private final JobWork work;
  private boolean hasBegun;

  ScheduledJob(Recipe recipe, JobOptions job, JobWork work) {
    this.recipe = recipe;
    this.job = requireNonNull(job, "job");
    this.work = requireNonNull(work, "work");
  }

  @Override
  public void run() throws InterruptedException {
    Offer.serve(recipe, job.fields, "run/to-", (offer, order, unwanted) -> {
      if (order.revision() == 0 || obey(offer, order)) unwanted.await(LockOptions.FOREVER);
    });
  }

  /** Returns false if the order is still to be obeyed. Work that has begun outlasts its offer. */
  private boolean obey(Offer offer, Order order) throws InterruptedException {
    var run = new JobRun(Instant.ofEpochMilli(order.fields().get("due").getAsLong()), order.fields().get("attempt").getAsInt());
    hasBegun = false;
    try (var unwanted = Signal.firstOf(order.outdated(), recipe.stop)) {
      recipe.withLock(unwanted, Claim.lock(recipe.name, recipe.options), turn -> attempt(offer, turn, run, order.revision()));
      if (!hasBegun) return false;
    } catch (RefusedException refusal) {
      if (hasBegun) throw refusal;
      end(order.revision(), run, 0, new Ending("failed", refusal));
    }
    order.outdated().await(RECORDED_WITHIN);
    return true;
  }

  private void attempt(Offer offer, Turn turn, JobRun run, long given) throws InterruptedException {
    if (offer.turn.isStopping() || turn.isStopping()) return;
    hasBegun = true;
    long token = turn.hold().token();
    long running = report(given, "running", token, "lock", turn.hold().key());
    if (running != 0) end(running, run, token, recipe.attempt(offer, turn, hold -> call(hold, run)));
  }

  private void call(Hold hold, JobRun run) throws Exception {
    ScopedValue.where(Holds.RUN, hold).call(() -> {
      work.run(hold, run);
      return null;
    });
  }

  private void end(long revision, JobRun run, long token, Ending ending) throws InterruptedException {
    var title = "attempt " + run.attempt() + " for " + run.due();
    if (ending.failure() != null) recipe.warn("failed in " + title, ending.failure());
    if (report(revision, ending.outcome(), token, "error", ending.summary()) == 0 && ending.isSuccess()) {
      recipe.warn("has succeeded in " + title + ", but that may not count", null);
    }
  }

  /** Returns the report's new revision, or 0 if it no longer has the expected one. {@code detail} may be null. */
  private long report(long expected, String outcome, long token, String field, String detail) throws InterruptedException {
    var fields = new JsonObject();
    fields.addProperty("outcome", outcome);
    fields.addProperty("token", token);
    var value = Json.with(fields, field, detail).toString().getBytes(UTF_8);
    var key = recipe.folder + "report";
    return recipe.persist(recipe.stop, () -> {
      try {
        return recipe.client.putIf(key, value, expected);
      } catch (ConflictException conflict) { // A put that got no answer may have written it.
        return recipe.client.entry(key).filter(found -> Arrays.equals(found.value(), value)).map(Entry::revision).orElse(0L);
      }
    });
  }
}
