import io.netty.channel.*;
import java.net.SocketAddress;
import java.util.List;
import org.redisson.Redisson;
import org.redisson.api.RScript;
import org.redisson.client.DefaultNettyHook;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;

public class WithRedis {
  static class AnyMember extends DefaultNettyHook {
    public void afterChannelInitialization(Channel channel) {
      channel.pipeline().addFirst(new ChannelOutboundHandlerAdapter() {
        public void connect(ChannelHandlerContext context, SocketAddress to, SocketAddress from, ChannelPromise done) throws Exception {
          context.connect(Stock.anyOf("PING\r\n", "127.0.0.1:6379", "127.0.0.1:26379", "127.0.0.1:36379"), from, done);
        }
      });
    }
  }

  public static void main(String[] args) throws Exception {
    var config = new Config().setLockWatchdogTimeout(10_000).setNettyHook(new AnyMember());
    config.useSingleServer().setAddress("redis://127.0.0.1:6379").setConnectionMinimumIdleSize(1)
        .setPingConnectionInterval(1000); // Only an unanswered ping closes a silent connection.
    var client = Redisson.create(config);
    var lock = client.getLock("stock");
    try {
      Stock.retry(() -> { lock.lock(); return null; });
      String owner = client.getId() + ":" + Thread.currentThread().getId();
      Long token = Stock.retry(() -> client.getScript(StringCodec.INSTANCE).eval(RScript.Mode.READ_WRITE,
          "return redis.call('FENCE', KEYS[1], ARGV[1])", RScript.ReturnType.LONG, List.of("stock"), owner));
      Stock.sell(token == null ? 0 : token, lock::isHeldByCurrentThread);
    } finally {
      try {
        if (lock.isHeldByCurrentThread()) lock.unlock();
      } finally {
        client.shutdown();
      }
    }
  }
}
