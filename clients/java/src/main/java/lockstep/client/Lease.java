package lockstep.client;

import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static lockstep.client.Clock.SECOND;
import static lockstep.client.Clock.now;

import com.google.protobuf.ByteString;
import io.etcd.jetcd.api.LeaseGrantRequest;
import io.etcd.jetcd.api.LeaseGrpc;
import io.etcd.jetcd.api.LeaseKeepAliveRequest;
import io.etcd.jetcd.api.LeaseRevokeRequest;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;

/** One lease. A thread of its own grants it, renews it while a contender needs that, and revokes it. */
final class Lease {
  /**
   * What the cluster has last confirmed. The cluster starts a TTL no earlier than the request was
   * sent, and never ends a lease early. So all times count from {@code sentAt}, not from the reply.
   *
   * @param refusal why the cluster has refused the last grant or renewal, or null
   * @param replaced completes when a newer state replaces this one, or when the lease is gone
   */
  record State(long id, long ttl, long margin, long sentAt, String refusal, CompletableFuture<Void> replaced) {
    /** How long a holder may work after a renewal. */
    long window() {
      return ttl - (margin == 0 ? ttl / 3 : margin);
    }

    long safeUntil() {
      return sentAt + window();
    }

    long expiresAt() {
      return sentAt + ttl;
    }

    State confirmed(long id, long ttlSeconds, long sentAt) {
      return new State(id, ttlSeconds * SECOND, margin, sentAt, null, new CompletableFuture<>());
    }
  }

  private static final long IDLE_MAX = 5 * SECOND;
  /** The server recognizes contenders' numbers of up to nine digits. */
  private static final int NUMBER_MAX = 999_999_999;

  final CompletableFuture<Void> revoked = new CompletableFuture<>();
  volatile State state;
  /** The lease is known to be gone, or has no more contenders. */
  volatile boolean isGone;
  private final Requests requests;
  private final Connection connection;
  private final Semaphore wake = new Semaphore(0);
  /** The contenders that have not left, and those that need renewals. */
  private final Set<Contender> users = new HashSet<>(), renewers = new HashSet<>();
  private int number;
  private long usedAt;
  /** A retired lease takes no new contender, and is revoked after its last one. */
  private boolean isRetired, isRenewalDemanded;

  Lease(Requests requests, long ttl, long margin) {
    this.requests = requests;
    this.connection = requests.connection;
    this.state = new State(0, ttl, margin, Clock.NEVER, null, new CompletableFuture<>());
  }

  /** Returns the contender's number, which is never used twice, or 0 if it needs another lease. */
  synchronized int admit(Contender contender, int room) {
    boolean isStale = state.id() != 0 && now() >= state.safeUntil();
    if (isStale || users.size() >= room || number >= NUMBER_MAX) retire();
    if (isRetired) return 0;
    users.add(contender);
    renewers.add(contender);
    return ++number;
  }

  synchronized void stopRenewing(Contender contender) {
    renewers.remove(contender);
  }

  synchronized void free(Contender contender) {
    users.remove(contender);
    usedAt = now();
    if (isRetired) retire();
  }

  synchronized void retire() {
    isRetired = true;
    isGone |= users.isEmpty();
    if (isGone) wake.release();
  }

  void markGone() {
    List<Contender> all;
    synchronized (this) {
      isGone = true;
      retire();
      all = List.copyOf(users);
    }
    state.replaced().complete(null);
    for (var contender : all) contender.onChange.run();
  }

  /**
   * Returns whether a hold that is due then would have nine tenths of its window. It renews earlier
   * than that, so that in steady use no hold has to wait.
   */
  synchronized boolean freshen(long dueAt) {
    long age = dueAt - state.sentAt(), limit = state.window() / 10;
    if (age > limit / 2 && !isRenewalDemanded) {
      isRenewalDemanded = true;
      wake.release();
    }
    return age <= limit;
  }

  void run() throws InterruptedException {
    while (!isGone) {
      long dueIn = nextRenewalIn();
      if (dueIn <= 0) renew();
      else wake.tryAcquire(dueIn, NANOSECONDS);
    }
    revoke();
    revoked.complete(null);
  }

  /**
   * Deletes a key that was left behind, which would last as long as other holds renew the lease.
   * With {@code mayReturn}, an unanswered join may still put the key.
   */
  void sweep(ByteString key, boolean mayReturn) {
    connection.threads.chore(() -> {
      if (isGone) return;
      try {
        var deleted = requests.run(Requests.delete(key, false));
        if (!mayReturn) return;
        var changed = new CompletableFuture<Void>();
        var watch = requests.watch(deleted, key, () -> changed.complete(null));
        changed.runAfterEither(revoked, () -> {
          connection.threads.chore(watch::close);
          sweep(key, true);
        });
      } catch (LockstepException failure) {
        connection.threads.after(SECOND, () -> sweep(key, mayReturn));
      }
    });
  }

  /** Also retires an idle lease. With the default margin, it renews every quarter of the TTL. */
  private synchronized long nextRenewalIn() {
    if (users.isEmpty() && now() - usedAt >= IDLE_MAX) retire();
    if (isRenewalDemanded) return 0;
    long dueIn = state.sentAt() + state.window() * 3 / 8 - now();
    return renewers.isEmpty() && dueIn <= 0 ? IDLE_MAX / 5 : Math.min(dueIn, IDLE_MAX);
  }

  private void renew() throws InterruptedException {
    State last = state, next = last;
    var plan = connection.plan();
    plan.patience = Math.min(last.window() / 5, Connection.ATTEMPT);
    try {
      next = connection.call(plan, last.id() == 0 ? this::grant : this::keepAlive);
    } catch (RefusedException refused) {
      next = new State(last.id(), last.ttl(), last.margin(), last.sentAt(), refused.getMessage(), new CompletableFuture<>());
    } catch (LockstepException unanswered) {
      // The holders' timers decide when it is too late.
    }
    if (next.ttl() <= 0) {
      markGone();
      return;
    }
    boolean hasFailed = next.sentAt() == last.sentAt();
    synchronized (this) {
      isRenewalDemanded &= hasFailed && !renewers.isEmpty();
      state = next;
    }
    if (next != last) last.replaced().complete(null);
    if (hasFailed) NANOSECONDS.sleep(Connection.PAUSE);
  }

  private State grant(Session session, long limit) throws Failure, InterruptedException {
    long sentAt = now();
    var request = LeaseGrantRequest.newBuilder().setTTL(state.ttl() / SECOND).build();
    var reply = session.call(LeaseGrpc.getLeaseGrantMethod(), request, limit);
    return state.confirmed(reply.getID(), reply.getTTL(), sentAt);
  }

  /** Each renewal has its own stream, and so a deadline and the current login. */
  private State keepAlive(Session session, long limit) throws Failure, InterruptedException {
    long sentAt = now();
    var request = LeaseKeepAliveRequest.newBuilder().setID(state.id()).build();
    return state.confirmed(state.id(), session.call(LeaseGrpc.getLeaseKeepAliveMethod(), request, limit).getTTL(), sentAt);
  }

  /** Deletes the keys that are still there, and makes a late join fail. */
  private void revoke() throws InterruptedException {
    var request = LeaseRevokeRequest.newBuilder().setID(state.id()).build();
    for (boolean isDue = state.id() != 0; isDue; ) {
      try {
        connection.call(connection.plan(), (session, limit) -> session.call(LeaseGrpc.getLeaseRevokeMethod(), request, limit));
        return;
      } catch (LockstepException failure) {
        isDue = failure instanceof UnreachableException && now() < state.expiresAt();
      }
    }
  }
}
