package lockstep.client;

import java.util.Map;
import java.util.TreeMap;

/** What the client knows about the cluster: when it last answered, and what has failed since. */
final class Health {
  volatile long answeredAt = Clock.NEVER;
  /** How long the last answer took. */
  volatile long latency;
  volatile int failuresInARow;
  /** A caller was interrupted before its attempt could time out. */
  volatile boolean isSuspect;
  /** The last failure of each member. */
  private final Map<String, String> failures = new TreeMap<>();

  boolean isConnected() {
    return answeredAt != Clock.NEVER && failuresInARow == 0;
  }

  void noteAnswer(long sentAt, long now) {
    latency = now - sentAt;
    answeredAt = now;
    isSuspect = false;
    if (failuresInARow == 0) return;
    synchronized (this) {
      failuresInARow = 0;
      failures.clear();
    }
  }

  /** Returns whether this is the member's first failure since the last answer. */
  synchronized boolean noteFailure(String address, Failure failure) {
    boolean isFirst = !failures.containsKey(address);
    // A last attempt that ran out of time must not hide a cause such as a bad certificate.
    if (isFirst || !failure.says(Failure.SILENCE)) failures.put(address, failure.getMessage());
    failuresInARow++;
    return isFirst;
  }

  synchronized UnreachableException unreachable() {
    var message = new StringBuilder("The cluster did not answer in time. ");
    failures.forEach((address, why) -> message.append(address).append(": ").append(why).append(". "));
    return new UnreachableException(message + "Check the endpoints, the TLS settings and that a majority of the members is running.");
  }
}
