import io.netty.bootstrap.Bootstrap;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOutboundHandlerAdapter;
import io.netty.channel.ChannelPromise;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import org.redisson.client.NettyHook;
import org.redisson.client.protocol.CommandData;
import org.redisson.client.protocol.CommandsData;

/**
 * Writes each request about a matching key to standard error, and then its outcome. That includes
 * the watchdog's renewals, which the program never sees.
 */
class RedissonTrace extends ChannelOutboundHandlerAdapter implements NettyHook {
  private final String key;

  RedissonTrace(String key) {
    this.key = key;
  }

  public void afterBoostrapInitialization(Bootstrap bootstrap) {}

  public void afterChannelInitialization(Channel channel) {
    channel.pipeline().addLast(new RedissonTrace(key));
  }

  @Override
  public void write(ChannelHandlerContext context, Object message, ChannelPromise promise) {
    if (message instanceof CommandData<?, ?> command) trace(context.channel(), command);
    if (message instanceof CommandsData batch) batch.getCommands().forEach(each -> trace(context.channel(), each));
    context.write(message, promise);
  }

  private void trace(Channel channel, CommandData<?, ?> command) {
    List<String> words = Arrays.stream(command.getParams()).map(String::valueOf).toList();
    if (words.stream().noneMatch(word -> word.contains(key))) return;
    String name = command.getCommand().getName();
    // A script's hash code is enough to tell a renewal from an acquire.
    String first = name.equals("EVAL") ? Integer.toHexString(words.get(0).hashCode()) : words.get(0);
    String id = channel.localAddress() + ">" + channel.remoteAddress() + " #" + System.identityHashCode(command);
    print(id + " sends " + name + " " + first + " " + String.join(" ", words.subList(1, words.size())));
    command.getPromise().whenComplete((reply, error) -> print(id + (error == null ? " gets " + reply : " fails: " + error)));
  }

  private static void print(String text) {
    System.err.println(Instant.now() + " " + text);
  }
}
