import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import java.nio.charset.StandardCharsets;

/** Takes a lock and leads an election as the tenant `pay`. Arguments: endpoint, secret, name. */
public class JetcdTenant {
  static ByteSequence bytes(String text) {
    return ByteSequence.from(text, StandardCharsets.UTF_8);
  }

  public static void main(String[] args) {
    try {
      Client client =
          Client.builder().endpoints("http://" + args[0]).user(bytes("pay")).password(bytes(args[1])).build();
      long lease = client.getLeaseClient().grant(600).get().getID();
      client.getLeaseClient().keepAliveOnce(lease).get();
      ByteSequence key = client.getLockClient().lock(bytes(args[2]), lease).get().getKey();
      client.getLockClient().unlock(key).get();
      client.getElectionClient().campaign(bytes(args[2]), lease, bytes("me")).get();
      client.getLeaseClient().revoke(lease).get();
      System.exit(0);
    } catch (Exception error) {
      error.printStackTrace();
      System.exit(1);
    }
  }
}
