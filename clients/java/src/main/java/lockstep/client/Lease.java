package lockstep.client;

import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static lockstep.client.Clock.SECOND;
import static lockstep.client.Clock.now;

import com.google.protobuf.ByteString;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import lockstep.wire.LeaseGrantRequest;
import lockstep.wire.LeaseRequest;

/** One lease. A thread of its own grants it, renews it while a contender needs that, and revokes it. */
final class Lease {
  private static final long IDLE_MAX = 5 * SECOND;
  /** The server recognizes contenders' numbers of up to nine digits. */
  private static final int NUMBER_MAX = 999_999_999;

  final CompletableFuture<Void> revoked = new CompletableFuture<>();
  volatile LeaseState state;
  /** The lease is known to be gone, or has no more contenders. */
  volatile boolean isGone;
  private final Requests requests;
  private final Connection connection;
  private final Semaphore wake = new Semaphore(0);
  /** The contenders that have not left, and those that need renewals. */
  private final Set<Contender> users = new HashSet<>(), renewers = new HashSet<>();
  private int number, keys;
  private long usedAt;
  /** A retired lease takes no new contender, and is revoked after its last one. */
  private boolean isRetired, isRenewalDemanded;

  Lease(Requests requests, long ttl, long margin) {
    this.requests = requests;
    this.connection = requests.connection;
    this.state = LeaseState.ungranted(ttl, margin);
  }

  /** Returns the contender's number, which is never used twice, or 0 if it needs another lease. */
  synchronized int admit(Contender contender, int room) {
    int more = contender.claim.names().size();
    boolean isStale = state.id() != 0 && now() >= state.safeUntil();
    if (isStale || keys + more > room || number >= NUMBER_MAX) retire();
    if (isRetired) return 0;
    keys += more;
    users.add(contender);
    renewers.add(contender);
    return ++number;
  }

  synchronized void stopRenewing(Contender contender) {
    renewers.remove(contender);
  }

  synchronized void free(Contender contender) {
    if (users.remove(contender)) keys -= contender.claim.names().size();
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

  /** Returns whether a hold may start that is due then, and renews the lease if it is not fresh for long. */
  synchronized boolean freshen(long dueAt) {
    if (dueAt > state.freshenAt() && !isRenewalDemanded) {
      isRenewalDemanded = true;
      wake.release();
    }
    return dueAt <= state.freshUntil();
  }

  /** Returns false if no contender needs renewals. */
  synchronized boolean renewEarly() {
    if (isGone || renewers.isEmpty()) return false;
    isRenewalDemanded = true;
    wake.release();
    return true;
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
        var watch = requests.watch(deleted, List.of(key), () -> changed.complete(null));
        changed.runAfterEither(revoked, () -> {
          connection.threads.chore(watch::close);
          sweep(key, true);
        });
      } catch (LockstepException failure) {
        connection.threads.after(SECOND, () -> sweep(key, mayReturn));
      }
    });
  }

  /** Also retires an idle lease. */
  private synchronized long nextRenewalIn() {
    if (users.isEmpty() && now() - usedAt >= IDLE_MAX) retire();
    if (isRenewalDemanded) return 0;
    long dueIn = state.renewAt() - now();
    return renewers.isEmpty() && dueIn <= 0 ? IDLE_MAX / 5 : Math.min(dueIn, IDLE_MAX);
  }

  private void renew() throws InterruptedException {
    LeaseState last = state, next = last;
    var plan = connection.plan();
    plan.step = Math.min(last.window() / 5, TimeLimits.STEP);
    try {
      next = connection.call(plan, last.id() == 0 ? this::grant : this::keepAlive);
    } catch (RefusedException refused) {
      next = last.refused(refused);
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
    if (hasFailed) NANOSECONDS.sleep(TimeLimits.PAUSE);
  }

  private LeaseState grant(Session session, long limit) throws Failure, InterruptedException {
    long sentAt = now();
    var request = LeaseGrantRequest.newBuilder().setTtl(state.ttl() / SECOND).build();
    var reply = session.call(Methods.GRANT, request, limit);
    return state.confirmed(reply.getId(), reply.getTtl(), sentAt);
  }

  /** Each renewal has its own stream, and so a deadline and the current login. */
  private LeaseState keepAlive(Session session, long limit) throws Failure, InterruptedException {
    long sentAt = now();
    var request = LeaseRequest.newBuilder().setId(state.id()).build();
    return state.confirmed(state.id(), session.call(Methods.KEEP_ALIVE, request, limit).getTtl(), sentAt);
  }

  /**
   * Deletes the keys that are still there, and makes a late join fail. It outlasts any outage,
   * because a lease does not age while the cluster is down, and its keys would then block their locks.
   */
  private void revoke() throws InterruptedException {
    var request = LeaseRequest.newBuilder().setId(state.id()).build();
    for (boolean isDue = state.id() != 0; isDue; ) {
      try {
        connection.call(connection.plan(), (session, limit) -> session.call(Methods.REVOKE, request, limit));
        return;
      } catch (LockstepException failure) {
        isDue = failure instanceof UnreachableException;
      }
    }
  }
}
