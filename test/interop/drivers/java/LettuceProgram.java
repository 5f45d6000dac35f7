import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.RedisURI;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.SetArgs;

class LettuceProgram extends Program implements RedisConnectionStateListener {
  private static final RedisClient CLIENT = RedisClient.create();
  private static final String RELEASE =
      "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0";

  Step open(String recipe, String address, String name, int copy) {
    String uri = address.contains(",") ? "redis-sentinel://" + address + "#mymaster" : "redis://" + address;
    var connection = CLIENT.connect(RedisURI.create(uri));
    connection.addListener(this);
    var redis = connection.sync();
    return () -> {
      while (redis.set(name, id, SetArgs.Builder.nx().ex(30)) == null) Thread.sleep(100);
      hold("exclusive");
      boolean wasHeld = redis.eval(RELEASE, ScriptOutputType.BOOLEAN, new String[] {name}, id);
      if (!wasHeld) report("lost-hold", "the release found no lock");
    };
  }

  @Override
  public void onRedisDisconnected(RedisChannelHandler<?, ?> connection) {
    report("disconnect", "closed");
  }
}
