import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import java.nio.charset.StandardCharsets;

/** etcd's Lock and Election services, through jetcd. */
class JetcdLocks {
  static ByteSequence bytes(String text) {
    return ByteSequence.from(text, StandardCharsets.UTF_8);
  }

  static final Client etcd = connect();

  static Client connect() {
    var builder = Client.builder().endpoints("http://" + System.getenv("ETCD"));
    String[] login = System.getenv().getOrDefault("ETCDCTL_USER", "").split(":");
    if (login.length == 2) builder.user(bytes(login[0])).password(bytes(login[1]));
    return builder.build();
  }

  Hold open(String recipe, String text) throws Exception {
    ByteSequence name = bytes(text);
    long lease = etcd.getLeaseClient().grant(Driver.LEASE_MS / 1000).get().getID();
    Hold.Action renew = () -> etcd.getLeaseClient().keepAliveOnce(lease).get();
    if (recipe.equals("Lock")) {
      var key = etcd.getLockClient().lock(name, lease).get().getKey();
      return new Hold(() -> etcd.getLockClient().unlock(key).get(), renew);
    }
    var leader = etcd.getElectionClient().campaign(name, lease, name).get().getLeader();
    return new Hold(() -> etcd.getElectionClient().resign(leader).get(), renew);
  }
}
