import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.async.RedisAsyncCommands;
import java.util.ArrayList;
import java.util.concurrent.CompletableFuture;

/** A producer with default settings. ../../redis-producers.test.ts describes the calls. */
class LettuceProducer {
  private static final RedisClient CLIENT = RedisClient.create();

  private RedisAsyncCommands<String, String> commands;

  void open(int port) {
    commands = CLIENT.connect(RedisURI.create("127.0.0.1", port)).async();
  }

  boolean produce(String queue, int jobs, int bytes) {
    String payload = "x".repeat(bytes);
    var calls = new ArrayList<CompletableFuture<?>>();
    for (int n = 0; n < jobs; n++) {
      calls.add(commands.set(queue + ":" + n, payload).toCompletableFuture());
      calls.add(commands.rpush(queue, "" + n).toCompletableFuture());
    }
    return CompletableFuture.allOf(calls.toArray(CompletableFuture[]::new))
        .handle((unused, failure) -> failure == null)
        .join();
  }
}
