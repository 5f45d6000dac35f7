import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** etcd's Lock service, through jetcd. Each turn has its own lease. */
public class JetcdWorker {
  static final ByteSequence NAME = ByteSequence.from("job", StandardCharsets.UTF_8);

  public static void main(String[] args) {
    String[] endpoints = ("http://" + System.getenv("ETCD").replace(",", ",http://")).split(",");
    Client etcd = Client.builder().endpoints(endpoints).build();
    Worker.start("Lock-service", (client) -> {
      while (true) {
        long lease = etcd.getLeaseClient().grant(Worker.LEASE_MS / 1000).get().getID();
        try {
          var locking = etcd.getLockClient().lock(NAME, lease);
          renewUntil(locking, etcd, lease);
          for (var key : etcd.getKVClient().get(locking.get().getKey()).get().getKvs()) {
            Worker.use(client, key.getCreateRevision());
          }
          etcd.getLockClient().unlock(locking.get().getKey()).get();
        } finally {
          etcd.getLeaseClient().revoke(lease);
        }
      }
    });
  }

  /** Renews once more after the grant, so that the turn begins with a whole lease. */
  static void renewUntil(Future<?> granted, Client etcd, long lease)
      throws ExecutionException, InterruptedException {
    for (boolean isGranted = false; !isGranted; ) {
      try {
        granted.get(Worker.LEASE_MS / 4, TimeUnit.MILLISECONDS);
        isGranted = true;
      } catch (TimeoutException stillWaiting) {
        // Time to renew.
      }
      etcd.getLeaseClient().keepAliveOnce(lease).get();
    }
  }
}
