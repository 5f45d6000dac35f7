import java.util.LinkedHashSet;
import java.util.List;
import java.util.function.Predicate;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.JedisCluster;
import redis.clients.jedis.JedisSentinelPool;
import redis.clients.jedis.commands.JedisCommands;
import redis.clients.jedis.params.SetParams;

class WithJedis extends Client {
  /** A single connection, a cluster's client, or Sentinel's pool. */
  private AutoCloseable client;

  void open(String recipe, String addresses) {
    var nodes = List.of(nodesOf(addresses, ""));
    client = switch (modeOf(addresses)) {
      case "cluster" -> new JedisCluster(new LinkedHashSet<>(nodes.stream().map(HostAndPort::from).toList()));
      case "sentinel" -> new JedisSentinelPool("mymaster", new LinkedHashSet<>(nodes));
      default -> new Jedis(HostAndPort.from(addresses));
    };
  }

  private boolean call(Predicate<JedisCommands> command) {
    if (!(client instanceof JedisSentinelPool pool)) return command.test((JedisCommands) client);
    try (var jedis = pool.getResource()) {
      return command.test(jedis);
    }
  }

  boolean acquire(String key, int ms) {
    return call(jedis -> jedis.set(key, owner, SetParams.setParams().nx().px(ms)) != null);
  }

  boolean extend(String key, String ms) {
    return call(jedis -> jedis.eval(EXTEND, List.of(key), List.of(owner, ms)).equals(1L));
  }

  boolean release(String key) {
    return call(jedis -> jedis.eval(RELEASE, List.of(key), List.of(owner)).equals(1L));
  }

  void close() throws Exception {
    client.close();
  }
}
