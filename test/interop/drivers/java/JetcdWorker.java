import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** etcd's Lock service, through jetcd. Each turn has its own lease. */
class JetcdWorker extends Worker {
  static final ByteSequence NAME = ByteSequence.from("job", StandardCharsets.UTF_8);
  static final Client etcd =
      Client.builder().endpoints(("http://" + System.getenv("ETCD").replace(",", ",http://")).split(",")).build();

  void open(String client) throws Exception {
    while (true) {
      long lease = etcd.getLeaseClient().grant(LEASE_MS / 1000).get().getID();
      try {
        var locking = etcd.getLockClient().lock(NAME, lease);
        renewUntil(locking, lease);
        for (var key : etcd.getKVClient().get(locking.get().getKey()).get().getKvs()) use(client, key.getCreateRevision());
        etcd.getLockClient().unlock(locking.get().getKey()).get();
      } finally {
        etcd.getLeaseClient().revoke(lease);
      }
    }
  }

  /** Renews once more after the grant, so that the turn begins with a whole lease. */
  static void renewUntil(Future<?> granted, long lease) throws Exception {
    for (boolean isGranted = false; !isGranted; ) {
      try {
        granted.get(LEASE_MS / 4, TimeUnit.MILLISECONDS);
        isGranted = true;
      } catch (TimeoutException stillWaiting) {
        // Time to renew.
      }
      etcd.getLeaseClient().keepAliveOnce(lease).get();
    }
  }
}
