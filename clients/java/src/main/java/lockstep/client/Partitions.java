package lockstep.client;

import static lockstep.client.Clock.SECOND;
import static lockstep.client.Clock.now;

import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadFactory;
import lockstep.client.Recipe.Turn;

/** The partitions of one instance. The plan only says which to ask for: their locks exclude. */
final class Partitions {
  private static final long PAUSE_MAX = 30 * SECOND;

  final String prefix;
  private final Recipe recipe;
  private final ThreadFactory threads;
  private final PartitionWork work;
  /** The newest task of each partition, also if it is no longer wanted. */
  private final Map<Integer, Task> tasks = new HashMap<>();

  Partitions(Recipe recipe, ThreadFactory threads, PartitionWork work) {
    this.prefix = recipe.name + ".partition/";
    this.recipe = recipe;
    this.threads = threads;
    this.work = work;
  }

  /** Starts and stops only what differs. All of them stop with {@code membership}. */
  void keep(List<Integer> share, Turn membership) {
    var wanted = new HashSet<>(share);
    tasks.forEach((partition, task) -> {
      if (!wanted.contains(partition)) task.unwanted.fire();
    });
    for (int partition : share) {
      var before = tasks.get(partition);
      if (before != null && before.membership == membership && !before.unwanted.isFired()) continue;
      var task = new Task(partition, membership);
      var turn = before == null ? CompletableFuture.<Void>completedFuture(null) : before.ended;
      threads.newThread(() -> task.runAfter(turn)).start();
      tasks.put(partition, task);
    }
  }

  void awaitEnd() {
    for (var task : tasks.values()) task.ended.join();
  }

  private final class Task {
    final Signal unwanted = new Signal();
    final CompletableFuture<Void> ended = new CompletableFuture<>();
    final Turn membership;
    private final int partition;
    private boolean hasFailedSoon;

    Task(int partition, Turn membership) {
      this.partition = partition;
      this.membership = membership;
    }

    void runAfter(CompletableFuture<Void> before) {
      var forget = membership.stopping().listen(unwanted::fire);
      before.join();
      recipe.runUntil(unwanted, this::serve);
      forget.run();
      ended.complete(null);
    }

    private void serve() throws InterruptedException {
      for (long pause = SECOND; ; pause = Math.min(2 * pause, PAUSE_MAX)) {
        hasFailedSoon = false;
        recipe.withLock(unwanted, prefix + partition, recipe.options, this::attempt);
        if (!hasFailedSoon) pause = SECOND;
        unwanted.sleep(pause);
      }
    }

    private void attempt(Turn turn) {
      if (membership.isStopping() || turn.isStopping()) return;
      long startedAt = now();
      var failure = recipe.call(turn.hold(), true, hold -> {
        work.run(hold, partition);
        return null;
      });
      if (failure == null || turn.isStopping()) return;
      hasFailedSoon = now() - startedAt <= PAUSE_MAX;
      recipe.warn("failed in partition " + partition + ", and will try again", failure);
    }
  }
}
