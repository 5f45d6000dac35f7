package lockstep.client;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.concurrent.Semaphore;
import lockstep.client.Recipe.Turn;

/** Holds a lock of its own, follows the group's plan, and replaces a plan that does not name exactly the live instances. */
final class GroupInstance {
  /** Each instance leaves a new plan to those before it for this long, so mostly one writes it. */
  private static final long PLAN_TURN = 200 * Clock.MILLISECOND;

  private final Recipe recipe;
  private final String prefix;
  private final int count;
  private final LockOptions terms;
  private final Partitions partitions;

  GroupInstance(Recipe recipe, GroupOptions group, PartitionWork work) {
    this.recipe = recipe;
    this.prefix = GroupView.prefixOf(recipe.name);
    this.count = requireNonNull(group, "group").partitions;
    this.terms = recipe.options.withOwner(new GroupView.Member(count, recipe.options.owner, group.value).text());
    this.partitions = new Partitions(recipe, group.threads, requireNonNull(work, "work"));
  }

  /** Ends only after all work has. Each term has a new id, so that a plan from before a loss gives it nothing. */
  void run() {
    var random = new SecureRandom();
    recipe.runUntil(recipe.stop, () -> {
      while (true) {
        var id = HexFormat.of().toHexDigits(random.nextLong());
        recipe.withLock(recipe.stop, prefix + GroupView.INSTANCES + id, terms, membership -> follow(id, membership));
      }
    });
    partitions.awaitEnd();
  }

  private void follow(String id, Turn membership) throws InterruptedException {
    var stopping = membership.stopping();
    var changed = new Semaphore(0);
    try (var keys = recipe.persistUntil(stopping, () -> recipe.client.config(prefix, all -> all))) {
      keys.onChange(all -> changed.release());
      while (true) {
        changed.drainPermits();
        var view = GroupView.of(prefix, keys.value());
        checkCount(view.count());
        partitions.keep(view.plan().shareOf(id), membership);
        var ids = view.idsWith(count);
        long wait = view.plan().isCurrent(count, ids) ? LockOptions.FOREVER : ids.indexOf(id) * PLAN_TURN;
        for (; !isReleasedWithin(wait, changed, stopping); wait = Clock.SECOND) recipe.persistUntil(stopping, this::replan);
      }
    }
  }

  private static boolean isReleasedWithin(long wait, Semaphore changed, Signal stopping) throws InterruptedException {
    return stopping.interrupting(() -> changed.tryAcquire(wait, NANOSECONDS));
  }

  private void checkCount(int theirs) {
    if (theirs == 0 || theirs == count) return;
    throw new RefusedException("The group \"" + recipe.name + "\" has live instances with " + theirs + " partitions, not " + count
        + ". Use the same number. To change it, first stop all of them.", false);
  }

  /** Returns whether it has written a plan. */
  private boolean replan() throws InterruptedException {
    var key = prefix + GroupView.PLAN;
    var entries = recipe.client.list(prefix);
    long revision = entries.stream().filter(entry -> entry.key().equals(key)).mapToLong(Entry::revision).findAny().orElse(0);
    var view = GroupView.of(prefix, entries);
    var ids = view.idsWith(count);
    if (view.count() != count || view.plan().isCurrent(count, ids)) return false;
    // Partition 6 of 64 has the data of 70 of 128, so all work on the old ones must have ended.
    if (revision != 0 && view.plan().partitions() != count && !recipe.client.list(partitions.prefix).isEmpty()) return false;
    try {
      recipe.client.putIf(key, view.plan().balanced(count, ids).text(), revision);
      return true;
    } catch (ConflictException conflict) {
      return false;
    }
  }
}
