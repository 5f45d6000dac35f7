import io.lettuce.core.ReadFrom;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.SetArgs;
import io.lettuce.core.api.sync.RedisStringCommands;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;
import io.lettuce.core.resource.ClientResources;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.function.Consumer;
import org.redisson.Redisson;
import org.redisson.config.Config;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisCluster;
import redis.clients.jedis.JedisSentinelPool;
import redis.clients.jedis.params.SetParams;

/** Sentinel and Cluster clients with default settings. ../../failover/libraries.ts describes the calls. */
class Failover {
  private static final ClientResources LETTUCE_THREADS = ClientResources.create();

  private Consumer<String> lock, read;
  private Runnable close;

  void open(String library, String way, String[] addresses) {
    switch (library) {
      case "Jedis" -> jedis(way, List.of(addresses));
      case "Lettuce" -> lettuce(way, List.of(addresses));
      case "Redisson" -> redisson(way, List.of(addresses));
      default -> throw new IllegalArgumentException(library);
    }
  }

  void lock(String key) {
    lock.accept(key);
  }

  void read(String key) {
    read.accept(key);
  }

  void close() {
    close.run();
  }

  private void jedis(String way, List<String> addresses) {
    SetParams ifAbsent = new SetParams().nx().px(60_000);
    if (way.equals("cluster")) {
      var cluster = new JedisCluster(new LinkedHashSet<>(addresses.stream().map(HostAndPort::from).toList()));
      lock = (key) -> cluster.set(key, "owner", ifAbsent);
      close = cluster::close;
      return;
    }
    var pool = new JedisSentinelPool("mymaster", new LinkedHashSet<>(addresses));
    close = pool::close;
    lock = (key) -> {
      try (var jedis = pool.getResource()) {
        jedis.set(key, "owner", ifAbsent);
      }
    };
  }

  private void lettuce(String way, List<String> addresses) {
    RedisURI sentinels = RedisURI.create("redis-sentinel://" + String.join(",", addresses) + "#mymaster");
    RedisStringCommands<String, String> commands;
    if (way.equals("cluster")) {
      var nodes = addresses.stream().map((address) -> RedisURI.create("redis://" + address)).toList();
      var client = RedisClusterClient.create(LETTUCE_THREADS, nodes);
      commands = client.connect().sync();
      close = client::close;
    } else if (way.equals("replica")) {
      // As Spring does with read-from=replica.
      var connection = MasterReplica.connect(RedisClient.create(LETTUCE_THREADS), StringCodec.UTF8, sentinels);
      connection.setReadFrom(ReadFrom.REPLICA);
      commands = connection.sync();
      close = connection::close;
    } else {
      var client = RedisClient.create(LETTUCE_THREADS, sentinels);
      commands = client.connect().sync();
      close = client::close;
    }
    lock = (key) -> commands.set(key, "owner", SetArgs.Builder.nx().px(60_000));
    read = commands::get;
  }

  private void redisson(String way, List<String> addresses) {
    Config config = new Config().setNettyThreads(2);
    String[] urls = addresses.stream().map((address) -> "redis://" + address).toArray(String[]::new);
    if (way.equals("cluster")) config.useClusterServers().addNodeAddress(urls);
    else config.useSentinelServers().setMasterName("mymaster").addSentinelAddress(urls);
    var client = Redisson.create(config);
    close = client::shutdown;
    lock = (key) -> {
      // The acquire waits for replicas, and the read goes to one, if Redisson knows any.
      client.getLock(key).lock();
      client.getBucket(key + ":setting").get();
      client.getLock(key).unlock();
    };
  }
}
