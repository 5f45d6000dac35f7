import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.Observers;
import io.grpc.netty.GrpcSslContexts;
import java.io.File;
import java.nio.charset.StandardCharsets;

/**
 * Holds a lock and prints a watch's events while the servers are replaced. Its certificate names
 * the user. Arguments: URLs, CA, certificate, key.
 */
public class JetcdMove {
  static ByteSequence bytes(String text) {
    return ByteSequence.from(text, StandardCharsets.UTF_8);
  }

  public static void main(String[] args) throws Exception {
    var tls = GrpcSslContexts.forClient().trustManager(new File(args[1]));
    tls.keyManager(new File(args[2]), new File(args[3]));
    Client client =
        Client.builder().endpoints(args[0].split(",")).authority("localhost").sslContext(tls.build()).build();
    long lease = client.getLeaseClient().grant(300).get().getID();
    client.getLeaseClient().keepAlive(lease, Observers.observer(answer -> {}));
    System.out.println("holds " + client.getLockClient().lock(bytes("/java"), lease).get().getKey());
    WatchOption all = WatchOption.builder().isPrefix(true).withRevision(1).build();
    client.getWatchClient().watch(bytes("/written/"), all, response -> {
      for (var event : response.getEvents()) System.out.println("event " + event.getKeyValue().getKey());
    });
    System.in.read();
  }
}
