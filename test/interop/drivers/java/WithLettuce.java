import io.lettuce.core.ReadFrom;
import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.RedisURI;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.SetArgs;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.api.sync.RedisClusterCommands;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;
import java.util.ArrayList;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

class WithLettuce extends Client implements RedisConnectionStateListener {
  static {
    // ZooKeeper brings the epoll transport of an older Netty than the one that Lettuce gets.
    System.setProperty("io.lettuce.core.epoll", "false");
  }

  private static final RedisClient CLIENT = RedisClient.create();
  private RedisClusterCommands<String, String> redis;
  private AutoCloseable closing;
  /** Unless it is a client of a cluster. */
  private StatefulRedisConnection<String, String> connection;

  void open(String recipe, String addresses) {
    String mode = modeOf(addresses);
    String target = String.join(",", nodesOf(addresses, "")) + (SILENT_LIMIT_MS > 0 ? "?timeout=" + SILENT_LIMIT_MS + "ms" : "");
    if (mode.equals("cluster")) {
      var nodes = Stream.of(nodesOf(addresses, "redis://")).map(RedisURI::create).toList();
      var client = RedisClusterClient.create(CLIENT.getResources(), nodes);
      redis = client.connect().sync();
      closing = client;
      return;
    }
    var uri = RedisURI.create(mode.isEmpty() ? "redis://" + target : "redis-sentinel://" + target + "#mymaster");
    if (mode.equals("replica")) {
      // As Spring does with read-from=replica.
      var replicated = MasterReplica.connect(CLIENT, StringCodec.UTF8, uri);
      replicated.setReadFrom(ReadFrom.REPLICA);
      connection = replicated;
    } else {
      connection = CLIENT.connect(uri);
      connection.addListener(this);
    }
    redis = connection.sync();
    closing = connection;
  }

  boolean acquire(String key, int ms) {
    return redis.set(key, owner, SetArgs.Builder.nx().px(ms)) != null;
  }

  boolean extend(String key, String ms) {
    return redis.<Boolean>eval(EXTEND, ScriptOutputType.BOOLEAN, new String[] {key}, owner, ms);
  }

  boolean release(String key) {
    return redis.<Boolean>eval(RELEASE, ScriptOutputType.BOOLEAN, new String[] {key}, owner);
  }

  void produce(String queue, int jobs, int bytes) {
    String payload = "x".repeat(bytes);
    var calls = new ArrayList<CompletableFuture<?>>();
    for (int n = 0; n < jobs; n++) {
      calls.add(connection.async().set(queue + ":" + n, payload).toCompletableFuture());
      calls.add(connection.async().rpush(queue, "" + n).toCompletableFuture());
    }
    CompletableFuture.allOf(calls.toArray(CompletableFuture[]::new)).join();
  }

  void read(String key) {
    redis.get(key);
  }

  void close() throws Exception {
    closing.close();
  }

  @Override
  public void onRedisDisconnected(RedisChannelHandler<?, ?> connection) {
    report("disconnect", "closed");
  }
}
