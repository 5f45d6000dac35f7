package lockstep.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;
import static lockstep.client.Clock.SECOND;
import static lockstep.client.Clock.now;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import lockstep.client.Offer.Order;
import lockstep.client.Recipe.Ending;

/** The partitions of one instance. An order only says which to ask for: their locks exclude. */
final class SharedWork implements Threads.Task {
  /** A partition's failures in a row. They are forgotten at {@code until}, if the work is running again. */
  private record Streak(int length, String error, long until) {}

  /** Work that has outlasted its hold. From {@code at} on it counts as failing, so that the partition moves. */
  private record Hang(int partition, long at) {}

  private static final long REPORT_EVERY = 250 * Clock.MILLISECOND;
  /** Work that has lasted this long no longer counts as failing. No pause before a restart is longer. */
  private static final long HEALTHY_AFTER = 30 * SECOND;

  private final Recipe recipe;
  private final GroupOptions group;
  private final PartitionWork work;
  /** The newest task of each partition, also if it is no longer wanted. */
  private final Map<Integer, Task> tasks = new HashMap<>();
  private final Map<Task, Streak> streaks = new ConcurrentHashMap<>();
  private final Map<Hold, Hang> hangs = new ConcurrentHashMap<>();
  private String reported;
  private long reportAt;

  SharedWork(Recipe recipe, GroupOptions group, PartitionWork work) {
    this.recipe = recipe;
    this.group = requireNonNull(group, "group");
    this.work = requireNonNull(work, "work");
  }

  /** Ends only after all work has. */
  @Override
  public void run() {
    var fields = Json.with(Json.with(group.fields, "ttl", recipe.options.ttl / Clock.MILLISECOND), "reports", true);
    recipe.runUntil(recipe.stop, () -> Offer.serve(recipe, fields, "to-", this::obey));
    for (var task : tasks.values()) task.ended.join();
  }

  private void obey(Offer offer, Order order, Signal unwanted) throws InterruptedException {
    Set<Integer> share = order.revision() == 0 ? Set.of()
        : order.fields().getAsJsonArray("partitions").asList().stream().map(JsonElement::getAsInt).collect(Collectors.toSet());
    for (var task : tasks.values()) if (!share.contains(task.partition)) task.unwanted.fire();
    for (int partition : share) {
      var before = tasks.get(partition);
      if (before != null && before.offer == offer && !before.unwanted.isFired()) continue;
      var task = new Task(partition, offer);
      var turn = before == null ? CompletableFuture.<Void>completedFuture(null) : before.ended;
      group.threads.newThread(() -> task.runAfter(turn)).start();
      tasks.put(partition, task);
    }
    for (; !unwanted.await(reportAt - now()); reportAt = now() + REPORT_EVERY) {
      if (order.revision() != 0) recipe.persist(unwanted, () -> report(offer, order));
    }
  }

  /** Sends a request only if the answer or the failures have changed. */
  private Void report(Offer offer, Order order) throws InterruptedException {
    JsonObject fields = new JsonObject(), counts = new JsonObject();
    fields.add("answer", order.fields().get("ask"));
    fields.add("failures", counts);
    streaks.forEach((task, streak) -> {
      if (task.unwanted.isFired() || now() >= streak.until()) return;
      counts.addProperty(Integer.toString(task.partition), Math.min(streak.length(), 2));
      fields.addProperty("error", streak.error());
    });
    for (var hang : hangs.values()) {
      if (tasks.get(hang.partition()).unwanted.isFired() || now() < hang.at()) continue;
      counts.addProperty(Integer.toString(hang.partition()), 2);
      fields.addProperty("error", "The work goes on, although its hold has ended");
    }
    var news = offer.id + " " + fields.get("answer") + counts;
    if (news.equals(reported)) return null;
    reported = null; // The commit may be applied without an answer.
    var write = Write.put(recipe.folder + "reports/" + offer.id, fields.toString().getBytes(UTF_8));
    offer.turn.stopping().interrupting(() -> offer.turn.hold().commit(write));
    reported = news;
    return null;
  }

  private final class Task {
    final Signal unwanted;
    final CompletableFuture<Void> ended = new CompletableFuture<>();
    final Offer offer;
    final int partition;

    Task(int partition, Offer offer) {
      this.partition = partition;
      this.offer = offer;
      this.unwanted = Signal.firstOf(offer.turn.stopping());
    }

    void runAfter(CompletableFuture<Void> before) {
      before.join();
      recipe.runUntil(unwanted, this::serve);
      unwanted.close();
      streaks.remove(this);
      ended.complete(null);
    }

    private void serve() throws InterruptedException {
      while (true) {
        try {
          recipe.withLock(unwanted, Claim.lock(recipe.name + ".partition/" + partition, recipe.options), turn -> {
            streaks.computeIfPresent(this, (_, last) -> new Streak(last.length(), last.error(), now() + HEALTHY_AFTER));
            note(recipe.attempt(offer, turn, this::runWork));
          });
        } catch (RefusedException refusal) {
          note(new Ending("failed", refusal));
        }
        unwanted.sleep(streaks.get(this) instanceof Streak streak ? Math.min(SECOND << Math.min(streak.length() - 1, 5), HEALTHY_AFTER) : SECOND);
      }
    }

    private void runWork(Hold hold) throws Exception {
      var returned = new CompletableFuture<Void>();
      hold.onSignal(() -> {
        hangs.put(hold, new Hang(partition, now() + recipe.options.ttl));
        returned.thenRun(() -> hangs.remove(hold));
      });
      try {
        work.run(hold, partition);
      } finally {
        returned.complete(null);
      }
    }

    private void note(Ending ending) {
      var last = streaks.computeIfPresent(this, (_, streak) -> ending.isSuccess() || now() >= streak.until() ? null : streak);
      if (ending.failure() == null) return;
      streaks.put(this, new Streak(last == null ? 1 : last.length() + 1, ending.summary(), Long.MAX_VALUE));
      recipe.warn("failed in partition " + partition + ", and will try again", ending.failure());
    }
  }
}
