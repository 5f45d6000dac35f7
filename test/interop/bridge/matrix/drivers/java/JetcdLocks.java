import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import java.nio.charset.StandardCharsets;

/** etcd's Lock and Election services, through jetcd. */
public class JetcdLocks {
  public static void main(String[] args) {
    Client etcd = Client.builder().endpoints("http://" + System.getenv("ETCD")).build();
    Driver.serve((recipe, text) -> {
      ByteSequence name = ByteSequence.from(text, StandardCharsets.UTF_8);
      long lease = etcd.getLeaseClient().grant(Driver.LEASE_MS / 1000).get().getID();
      Driver.Action renew = () -> etcd.getLeaseClient().keepAliveOnce(lease).get();
      if (recipe.equals("Lock")) {
        var key = etcd.getLockClient().lock(name, lease).get().getKey();
        return new Driver.Hold(() -> etcd.getLockClient().unlock(key).get(), renew);
      }
      var leader = etcd.getElectionClient().campaign(name, lease, name).get().getLeader();
      return new Driver.Hold(() -> etcd.getElectionClient().resign(leader).get(), renew);
    });
  }
}
