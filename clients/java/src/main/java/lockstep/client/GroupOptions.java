package lockstep.client;

import static java.util.Objects.requireNonNull;

import com.google.gson.JsonObject;
import java.util.concurrent.ThreadFactory;

/** Describes shared work. They are immutable: each method returns a copy. */
public final class GroupOptions {
  /** A plan for this many has under 400 KB. */
  private static final int PARTITIONS_MAX = 65_536;

  /** Those of the offer. */
  final JsonObject fields;
  final ThreadFactory threads;

  private GroupOptions(JsonObject fields, ThreadFactory threads) {
    this.fields = fields;
    this.threads = threads;
  }

  /** Takes their number, which all instances must agree on. They are numbered from 0. */
  public static GroupOptions partitions(int count) {
    Arguments.require(count >= 1 && count <= PARTITIONS_MAX, "partitions must be from 1 to " + PARTITIONS_MAX + ", not " + count);
    return new GroupOptions(Json.with(new JsonObject(), "partitions", count),
        task -> new Thread(task, Thread.currentThread().getName() + "-partition"));
  }

  /** Sets what this instance publishes, such as its address. Default: empty. */
  public GroupOptions withValue(String value) {
    return new GroupOptions(Json.with(fields, "value", requireNonNull(value, "value").isEmpty() ? value : Arguments.text("value", value)), threads);
  }

  /** Sets a name that stays the same across restarts. With it, a restarted instance gets its partitions back. */
  public GroupOptions withInstance(String instance) {
    return new GroupOptions(Json.with(fields, "instance", Arguments.text("instance", instance)), threads);
  }

  /** Sets what makes each partition's thread, for example {@code Thread.ofVirtual().factory()}. Default: platform threads. */
  public GroupOptions withThreads(ThreadFactory threads) {
    return new GroupOptions(fields, requireNonNull(threads, "threads"));
  }
}
