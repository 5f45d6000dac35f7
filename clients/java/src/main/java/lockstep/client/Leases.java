package lockstep.client;

import static lockstep.client.Clock.SECOND;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Lets contenders with the same TTL and margin share a lease. */
final class Leases {
  /** The number makes the contender's key unique. It is 0 if the lease is not shared. */
  record Slot(Lease lease, int number) {}

  private record Terms(long ttl, long margin) {}

  private final Requests requests;
  private final Map<Terms, Lease> newest = new HashMap<>();
  private final Set<Lease> running = ConcurrentHashMap.newKeySet();

  Leases(Requests requests) {
    this.requests = requests;
  }

  synchronized Slot take(Contender contender, LockOptions options, int room) {
    var terms = new Terms((options.ttl + SECOND - 1) / SECOND * SECOND, options.margin);
    var lease = newest.get(terms);
    int number = lease == null ? 0 : lease.admit(contender, room);
    if (number == 0) {
      lease = new Lease(requests, terms.ttl(), terms.margin());
      number = lease.admit(contender, Claim.NAMES_MAX);
      if (room == 0) lease.retire();
      start(terms, lease);
    }
    return new Slot(lease, room == 0 ? 0 : number);
  }

  /** Renews some lease early. Returns false if none is being renewed. */
  boolean renewAny() {
    return running.stream().anyMatch(Lease::renewEarly);
  }

  /** Gives the revocations a moment. A lease that is not revoked expires. */
  void close() throws InterruptedException {
    var all = List.copyOf(running);
    all.forEach(Lease::retire);
    long until = Clock.now() + SECOND;
    for (var lease : all) Clock.await(lease.revoked, until);
  }

  private void start(Terms terms, Lease lease) {
    newest.put(terms, lease);
    running.add(lease);
    requests.connection.threads.start(() -> {
      lease.run();
      running.remove(lease);
      synchronized (this) {
        newest.remove(terms, lease);
      }
    });
  }
}
