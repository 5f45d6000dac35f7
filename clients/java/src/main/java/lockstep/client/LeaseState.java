package lockstep.client;

import static lockstep.client.Clock.SECOND;

import java.util.concurrent.CompletableFuture;

/**
 * What the cluster has last confirmed. The cluster starts a TTL no earlier than the request was
 * sent, and never ends a lease early. So all times count from {@code sentAt}, not from the reply.
 *
 * @param margin is 0 for the default, a third of the TTL
 * @param refusal why the cluster has refused the last grant or renewal, or null
 * @param replaced completes when a newer state replaces this one, or when the lease is gone
 */
record LeaseState(long id, long ttl, long margin, long sentAt, RefusedException refusal, CompletableFuture<Void> replaced) {
  static LeaseState ungranted(long ttl, long margin) {
    return new LeaseState(0, ttl, margin, Clock.NEVER, null, new CompletableFuture<>());
  }

  LeaseState confirmed(long id, long ttlSeconds, long sentAt) {
    return new LeaseState(id, ttlSeconds * SECOND, margin, sentAt, null, new CompletableFuture<>());
  }

  LeaseState refused(RefusedException refusal) {
    return new LeaseState(id, ttl, margin, sentAt, refusal, new CompletableFuture<>());
  }

  /** How long a holder may work after a renewal. */
  long window() {
    return ttl - (margin == 0 ? ttl / 3 : margin);
  }

  /** With the default margin, that is after a quarter of the TTL. */
  long renewAt() {
    return sentAt + window() * 3 / 8;
  }

  /** A hold that starts by then has nine tenths of its window. */
  long freshUntil() {
    return sentAt + window() / 10;
  }

  /** A new contender renews from then on, so that in steady use no hold has to wait. */
  long freshenAt() {
    return sentAt + window() / 20;
  }

  long safeUntil() {
    return sentAt + window();
  }

  long expiresAt() {
    return sentAt + ttl;
  }
}
